// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/store/buffered_wal.h"

#include <sqlite3.h>

#include <array>
#include <cstddef>
#include <cstring>
#include <new>
#include <utility>

namespace posthaste::controlplane {

namespace {

// Less than two memory pages. Linux caches a larger write in a large folio (fgf_set_order), and
// then counts the whole folio as written whenever a commit changes a part of it.
constexpr int kWalBufferBytes = 8'000;

// SQLite allocates this, followed by the file object of the default VFS (sqlite.org/vfs.html).
struct BufferedFile : sqlite3_file {
    sqlite3_file* inner;
    sqlite3_int64 offset;  // of the buffer in the file
    int used;
    std::array<std::byte, kWalBufferBytes> buffer;

    // A failure discards the buffer. It holds only part of a transaction, which then fails too.
    int flush() {
        const int bytes = std::exchange(used, 0);
        return bytes == 0 ? SQLITE_OK
                          : inner->pMethods->xWrite(inner, buffer.data(), bytes, offset);
    }
};

BufferedFile& buffered(sqlite3_file* file) {
    return *static_cast<BufferedFile*>(file);
}

template <auto Method, typename... Arguments>
int forward(sqlite3_file* file, Arguments... arguments) {
    sqlite3_file* const inner = buffered(file).inner;
    return (inner->pMethods->*Method)(inner, arguments...);
}

template <auto Method, typename... Arguments>
int flush_and_forward(sqlite3_file* file, Arguments... arguments) {
    const int code = buffered(file).flush();
    return code != SQLITE_OK ? code : forward<Method>(file, arguments...);
}

int read_wal(sqlite3_file* file, void* data, int bytes, sqlite3_int64 offset) {
    const BufferedFile& wal = buffered(file);
    const bool overlaps = offset < wal.offset + wal.used && offset + bytes > wal.offset;
    return overlaps ? flush_and_forward<&sqlite3_io_methods::xRead>(file, data, bytes, offset)
                    : forward<&sqlite3_io_methods::xRead>(file, data, bytes, offset);
}

int write_wal(sqlite3_file* file, const void* data, int bytes, sqlite3_int64 offset) {
    if (bytes > kWalBufferBytes) {
        return flush_and_forward<&sqlite3_io_methods::xWrite>(file, data, bytes, offset);
    }
    BufferedFile& wal = buffered(file);
    if (offset != wal.offset + wal.used || bytes > kWalBufferBytes - wal.used) {
        if (const int code = wal.flush(); code != SQLITE_OK) {
            return code;
        }
        wal.offset = offset;
    }
    std::memcpy(wal.buffer.data() + wal.used, data, static_cast<std::size_t>(bytes));
    wal.used += bytes;
    return SQLITE_OK;
}

// Version 1 suffices: SQLite maps only the main file into memory. Closing needs no flush, because
// each commit has been synced.
constexpr sqlite3_io_methods make_wal_methods() {
    sqlite3_io_methods methods{};
    methods.iVersion = 1;
    methods.xClose = forward<&sqlite3_io_methods::xClose>;
    methods.xRead = read_wal;
    methods.xWrite = write_wal;
    methods.xTruncate = flush_and_forward<&sqlite3_io_methods::xTruncate>;
    methods.xSync = flush_and_forward<&sqlite3_io_methods::xSync>;
    methods.xFileSize = flush_and_forward<&sqlite3_io_methods::xFileSize>;
    methods.xLock = forward<&sqlite3_io_methods::xLock>;
    methods.xUnlock = forward<&sqlite3_io_methods::xUnlock>;
    methods.xCheckReservedLock = forward<&sqlite3_io_methods::xCheckReservedLock>;
    methods.xFileControl = forward<&sqlite3_io_methods::xFileControl>;
    methods.xSectorSize = forward<&sqlite3_io_methods::xSectorSize>;
    methods.xDeviceCharacteristics = forward<&sqlite3_io_methods::xDeviceCharacteristics>;
    return methods;
}

constexpr sqlite3_io_methods kWalMethods = make_wal_methods();

sqlite3_vfs& default_vfs() {
    static sqlite3_vfs* const vfs = sqlite3_vfs_find(nullptr);
    return *vfs;
}

// Otherwise SQLite pads a commit, and writes part of the padding after the sync (walFrames).
bool ends_commits_with_sync(sqlite3_filename wal_name) {
    sqlite3_file* const main_file = sqlite3_database_file_object(wal_name);
    return (main_file->pMethods->xDeviceCharacteristics(main_file) &
            SQLITE_IOCAP_POWERSAFE_OVERWRITE) != 0;
}

int open_buffered(
    sqlite3_vfs* /*vfs*/, sqlite3_filename name, sqlite3_file* file, int flags, int* opened) {
    sqlite3_vfs& vfs = default_vfs();
    if ((flags & SQLITE_OPEN_WAL) == 0 || !ends_commits_with_sync(name)) {
        return vfs.xOpen(&vfs, name, file, flags, opened);
    }
    auto* const wal = new (file) BufferedFile{};
    wal->inner = static_cast<sqlite3_file*>(static_cast<void*>(wal + 1));
    const int code = vfs.xOpen(&vfs, name, wal->inner, flags, opened);
    // SQLite closes a file that has methods, even after a failure.
    wal->pMethods = wal->inner->pMethods == nullptr ? nullptr : &kWalMethods;
    return code;
}

}  // namespace

const char* buffered_wal_vfs() {
    static sqlite3_vfs vfs = [] {
        sqlite3_vfs copy = default_vfs();
        copy.pNext = nullptr;
        copy.zName = "posthaste-buffered-wal";
        copy.szOsFile += static_cast<int>(sizeof(BufferedFile));
        copy.xOpen = open_buffered;
        return copy;
    }();
    static const int registered = sqlite3_vfs_register(&vfs, 0);
    return registered == SQLITE_OK ? vfs.zName : default_vfs().zName;
}

}  // namespace posthaste::controlplane
