// SPDX-License-Identifier: BSD-3-Clause
// A SQLite VFS that merges consecutive writes to the WAL. SQLite itself makes two system calls for
// each page, which take a third of the store thread's time with small pages.
//
// The buffer is written at the latest on a sync, which also reports a failure. The connection must
// therefore use `synchronous = FULL`, which syncs each commit, and `locking_mode = EXCLUSIVE`.
#pragma once

namespace posthaste::controlplane {

// Registers the VFS on the first call, and returns its name for sqlite3_open_v2().
[[nodiscard]] const char* buffered_wal_vfs();

}  // namespace posthaste::controlplane
