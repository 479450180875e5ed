// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/store/database.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "controlplane/store/buffered_wal.h"
#include "controlplane/store/store_file.h"

namespace posthaste::controlplane {

namespace {

constexpr std::int64_t kApplication = kStoreApplication;
constexpr std::int64_t kSchema = kStoreSchema;

constexpr std::string_view kCreate =
    "BEGIN IMMEDIATE;"
    "CREATE TABLE agent(id BLOB NOT NULL PRIMARY KEY, port TEXT NOT NULL, ip BLOB NOT NULL,"
    " mac BLOB NOT NULL, udp_port INTEGER NOT NULL, state INTEGER NOT NULL,"
    " lease_ms INTEGER NOT NULL, name TEXT NOT NULL, offers BLOB NOT NULL,"
    " epoch INTEGER NOT NULL DEFAULT 0, multi INTEGER NOT NULL DEFAULT 0) STRICT, WITHOUT ROWID;"
    "CREATE TABLE life(cluster TEXT NOT NULL, node TEXT NOT NULL, counter INTEGER NOT NULL,"
    " PRIMARY KEY(cluster, node)) STRICT, WITHOUT ROWID;"
    "PRAGMA application_id = 1346917204;"
    "PRAGMA user_version = 2;"
    "COMMIT";

// How often agents have moved between routers, and when their sessions began. A table of its own,
// so that earlier releases can use the file. They do not write it; the UDP port tells whether a row
// is of the present session. Some releases kept only the moves, in a table `moved`, which they
// create anew if it is missing.
constexpr std::string_view kAddSessions =
    "BEGIN IMMEDIATE;"
    "CREATE TABLE session(id BLOB NOT NULL PRIMARY KEY, moves INTEGER NOT NULL,"
    " since INTEGER NOT NULL, udp_port INTEGER NOT NULL) STRICT, WITHOUT ROWID;";
constexpr std::string_view kTakeMoves =
    "INSERT INTO session SELECT id, moves, 0, udp_port FROM moved";
constexpr std::string_view kCountSessions =
    "SELECT count(*) FROM sqlite_master WHERE name = 'session'";
constexpr std::string_view kHasMoves =
    "SELECT 1 FROM pragma_table_info('moved') WHERE name = 'udp_port'";
constexpr std::string_view kSessionsInMemory =
    "CREATE TEMP TABLE session(id BLOB, moves INTEGER, since INTEGER, udp_port INTEGER)";
constexpr std::string_view kEndMoves = "DROP TABLE IF EXISTS moved; COMMIT";

// Like `session`, earlier releases ignore these: the keys and tenants of agents, the ids of the
// secrets that they have registered with, and the agents whose offers include subscriptions.
struct AddedTable {
    std::string_view name;
    std::string_view columns;  // between the id and the UDP port
};

constexpr std::array kAddedTables{
    AddedTable{"owner", " fingerprint BLOB NOT NULL, tenant INTEGER NOT NULL,"},
    AddedTable{"secret", " secret INTEGER NOT NULL,"},
    AddedTable{"subscriber", ""}};

// The statements that add those that the file lacks. `create` is how each begins.
std::string adding_tables(sqlite3* database, const std::string& create) {
    std::string sql;
    for (const auto& [name, columns] : kAddedTables) {
        const std::string count =
            "SELECT count(*) FROM sqlite_master WHERE name = '" + std::string(name) + "'";
        if (ask(database, count) == "0") {
            sql += create + std::string(name) + "(id BLOB NOT NULL PRIMARY KEY," +
                   std::string(columns) + " udp_port INTEGER NOT NULL) STRICT, WITHOUT ROWID;";
        }
    }
    return sql;
}

// Version 1 had no sessions: agents had no epoch and were attached to one router. Its table
// about other routers was never read.
constexpr std::string_view kFromVersion1 =
    "BEGIN IMMEDIATE;"
    "ALTER TABLE agent ADD COLUMN epoch INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE agent ADD COLUMN multi INTEGER NOT NULL DEFAULT 0;"
    "DROP TABLE IF EXISTS position;"
    "PRAGMA user_version = 2;"
    "COMMIT";

constexpr std::string_view kViewVersion1 =
    "CREATE TEMP VIEW agent AS SELECT *, 0 AS epoch, 0 AS multi FROM main.agent";

bool run(sqlite3* database, std::string_view sql) {
    return sqlite3_exec(database, std::string(sql).c_str(), nullptr, nullptr, nullptr) == SQLITE_OK;
}

constexpr int kStepsOfSqlite = 10'000;  // virtual machine instructions for each of `steps`

// The error of a failed call.
OpenError failure(const std::string& path, sqlite3* database) {
    if (auto error = disk_error(path)) {
        return *error;
    }
    constexpr std::array kOfDisk = {EIO, ENOSPC, EDQUOT};
    const int code = sqlite3_errcode(database);
    return {no_access(path, database),
            code == SQLITE_IOERR || code == SQLITE_FULL ||
                (code == SQLITE_CANTOPEN &&
                 std::ranges::find(kOfDisk, sqlite3_system_errno(database)) != kOfDisk.end())};
}

enum class Found : std::uint8_t { nothing, version_1, current };

// Checks that the file belongs to this program, and finds its version.
std::expected<Found, OpenError> check_owner(const std::string& path, sqlite3* database) {
    const auto application = ask(database, "PRAGMA application_id");
    // A later statement that succeeds would clear the error.
    const auto tables =
        application ? ask(database, "SELECT count(*) FROM sqlite_master") : std::nullopt;
    const auto schema = tables ? ask(database, "PRAGMA user_version") : std::nullopt;
    if (!application || !tables || !schema) {
        return std::unexpected(failure(path, database));
    }
    if (*application == "0" && *tables == "0") {
        return Found::nothing;
    }
    if (*application != std::to_string(kApplication)) {
        return std::unexpected(
            OpenError{"store " + path +
                      ": the SQLite file belongs to another program; set another path in [store]"});
    }
    if (*schema == "1") {
        return Found::version_1;
    }
    if (*schema != std::to_string(kSchema)) {
        return std::unexpected(
            OpenError{"store " + path + ": its version is " + *schema + ", this router's " +
                      std::to_string(kSchema) +
                      "; use the router version that wrote it, or move the file away"});
    }
    return Found::current;
}

// A file system of SQLite that opens nothing for writing, and locks nothing. SQLite's own would try
// to create the WAL, and wait for a disk that hangs. A missing WAL is an empty one.
const char* reading_system() {
    static sqlite3_vfs* const own = sqlite3_vfs_find("unix-none");
    static sqlite3_vfs reading = [] {
        sqlite3_vfs made = *own;
        made.pNext = nullptr;
        made.zName = "posthaste-reading";
        made.xOpen = [](sqlite3_vfs* system,
                        sqlite3_filename name,
                        sqlite3_file* file,
                        int flags,
                        int* opened) {
            // The flags of a WAL also make SQLite set its owner, which is a write.
            constexpr int kWriting = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_WAL;
            const bool wal = (flags & SQLITE_OPEN_WAL) != 0;
            return own->xOpen(
                system,
                wal && access(name, R_OK) != 0 ? "/dev/null" : name,
                file,
                (flags & ~kWriting) | SQLITE_OPEN_READONLY | (wal ? SQLITE_OPEN_SUPER_JOURNAL : 0),
                opened);
        };
        return made;
    }();
    static const int registered = sqlite3_vfs_register(&reading, 0);
    return registered == SQLITE_OK ? reading.zName : own->zName;
}

int count_step(void* steps) {
    static_cast<std::atomic<std::uint64_t>*>(steps)->fetch_add(1, std::memory_order_relaxed);
    return 0;
}

std::expected<Database, OpenError> open_handle(const std::string& path,
                                               int flags,
                                               const char* system,
                                               std::atomic<std::uint64_t>* steps) {
    sqlite3* opened = nullptr;
    const int code = sqlite3_open_v2(path.c_str(), &opened, flags | SQLITE_OPEN_NOMUTEX, system);
    Database database(opened);
    if (opened == nullptr) {
        return std::unexpected(OpenError{"store " + path + ": no memory for SQLite"});
    }
    if (code != SQLITE_OK) {
        return std::unexpected(failure(path, opened));
    }
    if (steps != nullptr) {
        sqlite3_progress_handler(opened, kStepsOfSqlite, count_step, steps);
    }
    // In this mode SQLite needs no shared memory for the WAL.
    if (!run(opened, "PRAGMA locking_mode = EXCLUSIVE")) {
        return std::unexpected(failure(path, opened));
    }
    return database;
}

}  // namespace

std::optional<std::string> ask(sqlite3* database, std::string_view sql) {
    Statement question;
    if (question.prepare(database, sql) != SQLITE_OK || question.step() != SQLITE_ROW) {
        return std::nullopt;
    }
    return std::string(question.text(0));
}

std::string reason(sqlite3* database) {
    std::string text = sqlite3_errmsg(database);
    const int code = sqlite3_errcode(database);
    const int number = code == SQLITE_IOERR || code == SQLITE_CANTOPEN || code == SQLITE_FULL
                           ? sqlite3_system_errno(database)
                           : 0;
    if (number != 0) {
        text += std::string(" (") + std::strerror(number) + ")";
    }
    return text;
}

std::string no_access(const std::string& path, sqlite3* database) {
    switch (sqlite3_errcode(database)) {
        case SQLITE_BUSY:
            return "store " + path +
                   ": another process uses the file; stop that process, or set another path in "
                   "[store]";
        case SQLITE_NOTADB:
        case SQLITE_CORRUPT:
            return "store " + path + ": " + reason(database) +
                   "; move the file away to start without its agents, or restore a good copy";
        default:
            return "store " + path + ": " + reason(database) +
                   "; [store] path must be a file this "
                   "user may write, in a directory this user may write";
    }
}

std::expected<void, std::string> check_soundness(const std::string& path, sqlite3* database) {
    const auto verdict = ask(database, "PRAGMA quick_check(1)");
    if (!verdict) {
        return std::unexpected(no_access(path, database));
    }
    if (*verdict != "ok") {
        return std::unexpected(
            "store " + path + " is damaged: " + *verdict +
            "; move the file away to start without its agents, or restore a good copy");
    }
    return {};
}

std::expected<Database, OpenError> open_database(const std::string& path,
                                                 std::atomic<std::uint64_t>* steps) {
    // Before the file is opened for writing: if the disk hangs, that would wait for it.
    if (auto error = disk_error(path)) {
        return std::unexpected(*error);
    }
    auto database =
        open_handle(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, buffered_wal_vfs(), steps);
    if (!database) {
        return database;
    }
    sqlite3* const opened = database->get();
    if (sqlite3_db_readonly(opened, "main") != 0) {
        OpenError error = failure(path, opened);
        return std::unexpected(
            error.disk ? error
                       : OpenError{"store " + path + ": this user has no write permission"});
    }
    const auto found = check_owner(path, opened);
    if (!found) {
        return std::unexpected(found.error());
    }
    if (*found == Found::version_1) {
        if (auto sound = check_soundness(path, opened); !sound) {
            return std::unexpected(OpenError{sound.error()});
        }
    }
    // A change puts a page of up to four tables into the WAL, so a new file gets small pages. The
    // page cache has 16 MiB.
    if ((*found == Found::nothing && !run(opened, "PRAGMA page_size = 1024")) ||
        ask(opened, "PRAGMA journal_mode = WAL") != "wal" ||
        !run(opened, "PRAGMA synchronous = FULL") || !run(opened, "PRAGMA cache_size = -16384") ||
        !run(opened, "PRAGMA journal_size_limit = 67108864") ||
        (*found == Found::nothing && !run(opened, kCreate))) {
        return std::unexpected(failure(path, opened));
    }
    if (*found == Found::version_1 && !run(opened, kFromVersion1)) {
        return std::unexpected(OpenError{"store " + path +
                                             ": cannot upgrade the file from version 1 to " +
                                             std::to_string(kSchema) + ": " + reason(opened),
                                         failure(path, opened).disk});
    }
    const bool lacks_sessions = ask(opened, kCountSessions) == "0";
    const std::string additions = adding_tables(opened, "CREATE TABLE ");
    if (lacks_sessions || !additions.empty()) {
        if (auto sound = check_soundness(path, opened); !sound) {
            return std::unexpected(OpenError{sound.error()});
        }
    }
    const bool has_moves = ask(opened, kHasMoves).has_value();
    if ((lacks_sessions && (!run(opened, kAddSessions) || (has_moves && !run(opened, kTakeMoves)) ||
                            !run(opened, kEndMoves))) ||
        !run(opened, additions)) {
        return std::unexpected(failure(path, opened));
    }
    return database;
}

// SQLite reads a WAL on a read-only disk only if it may lock the file, which needs permission to
// write, or if it does not lock at all (reading_system()). Columns and tables that an older file
// lacks are made in memory.
std::expected<Database, OpenError> open_to_read(const std::string& path,
                                                std::atomic<std::uint64_t>* steps) {
    auto database = open_handle(path, SQLITE_OPEN_READONLY, reading_system(), steps);
    if (!database) {
        return database;
    }
    sqlite3* const opened = database->get();
    const auto found = check_owner(path, opened);
    if (!found) {
        return std::unexpected(found.error());
    }
    if (*found == Found::nothing) {
        return std::unexpected(OpenError{"store " + path + ": the file is empty", true});
    }
    const bool has_moves = ask(opened, kHasMoves).has_value();
    if (!run(opened, "PRAGMA temp_store = MEMORY") ||
        (*found == Found::version_1 && !run(opened, kViewVersion1)) ||
        !run(opened, adding_tables(opened, "CREATE TEMP TABLE ")) ||
        (ask(opened, kCountSessions) == "0" &&
         (!run(opened, kSessionsInMemory) || (has_moves && !run(opened, kTakeMoves))))) {
        return std::unexpected(failure(path, opened));
    }
    return database;
}

}  // namespace posthaste::controlplane
