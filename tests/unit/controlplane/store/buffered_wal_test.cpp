// SPDX-License-Identifier: BSD-3-Clause
// Merged writes save system calls, and a commit that succeeds is still complete in the files.
#include "controlplane/store/buffered_wal.h"

#include <gtest/gtest.h>
#include <sqlite3.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <string>
#include <vector>

#include "controlplane/store/database.h"
#include "tests/support/scratch_directory.h"
#include "tests/unit/controlplane/store/stored_agents.h"

namespace posthaste::controlplane {

namespace {

// Counts SQLite's write calls, and can fail one of them as a full disk does.
class buffered_wal : public testing::Test {
  protected:
    void SetUp() override {
        writes_ = failing_write_ = 0;
        set_pwrite(reinterpret_cast<sqlite3_syscall_ptr>(counted_pwrite));
    }

    void TearDown() override { set_pwrite(nullptr); }

    static bool run(const Database& database, const std::string& sql) {
        return sqlite3_exec(database.get(), sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK;
    }

    // Its cache is so small that a transaction writes pages early, reads them back and rewrites
    // them.
    Database create(const std::string& name, const std::string& uri_query = "") {
        sqlite3* handle = nullptr;
        sqlite3_open_v2(("file:" + (folder_ / name) + uri_query).c_str(),
                        &handle,
                        SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI,
                        buffered_wal_vfs());
        Database database(handle);
        EXPECT_TRUE(run(database,
                        "PRAGMA locking_mode = EXCLUSIVE; PRAGMA page_size = 1024;"
                        "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;"
                        "PRAGMA cache_size = 10;"
                        "CREATE TABLE t(id INTEGER PRIMARY KEY, value BLOB)"));
        return database;
    }

    // Inserts rows in scattered order, in one transaction.
    static bool insert(const Database& database, int first, int last) {
        return run(database,
                   "WITH RECURSIVE n(i) AS (VALUES(" + std::to_string(first) +
                       ") UNION ALL SELECT i + 1 FROM n WHERE i < " + std::to_string(last) +
                       ") INSERT INTO t SELECT i * 37 % 1009, zeroblob(200) FROM n");
    }

    // The number of rows that a process would find after kill -9.
    std::string rows_after_crash(const std::string& name) {
        const support::ScratchDirectory copy;
        for (const std::string& file : {name, name + "-wal"}) {
            std::filesystem::copy_file(folder_ / file, copy / file);
        }
        sqlite3* handle = nullptr;
        sqlite3_open((copy / name).c_str(), &handle);
        const Database database(handle);
        EXPECT_EQ(ask(handle, "PRAGMA integrity_check"), "ok");
        return ask(handle, "SELECT count(*) FROM t").value_or("none");
    }

    static inline unsigned writes_ = 0;
    static inline unsigned failing_write_ = 0;  // counted from 1; 0: none
    support::ScratchDirectory folder_;

  private:
    static ssize_t counted_pwrite(int fd, const void* data, std::size_t bytes, off_t offset) {
        if (++writes_ == failing_write_) {
            errno = ENOSPC;
            return -1;
        }
        return pwrite(fd, data, bytes, offset);
    }

    // Which of the two calls SQLite uses depends on how it was built.
    static void set_pwrite(sqlite3_syscall_ptr call) {
        sqlite3_vfs* const vfs = sqlite3_vfs_find(nullptr);
        for (const char* const name : {"pwrite", "pwrite64"}) {
            ASSERT_EQ(vfs->xSetSystemCall(vfs, name, call), SQLITE_OK);
        }
    }
};

TEST_F(buffered_wal, a_store_writes_a_commit_in_calls_of_almost_8_kb) {
    const auto file = StoreFile::open(folder_ / "store.db");
    ASSERT_TRUE(file.has_value());
    std::vector<StoreChange> changes;
    for (unsigned number = 0; number < 5'000; ++number) {
        changes.emplace_back(stored_agent(number));
    }
    writes_ = 0;
    ASSERT_TRUE((*file)->write(changes).has_value());
    ASSERT_GT(writes_, 0U);
    const auto bytes_per_call = std::filesystem::file_size(folder_ / "store.db-wal") / writes_;
    EXPECT_GT(bytes_per_call, 7'000U);
    EXPECT_LT(bytes_per_call, 8'192U);
}

TEST_F(buffered_wal, a_transaction_larger_than_the_cache_survives_a_crash) {
    const Database database = create("large");
    ASSERT_TRUE(insert(database, 1, 1'000));
    EXPECT_EQ(rows_after_crash("large"), "1000");
}

TEST_F(buffered_wal, any_failed_write_fails_its_commit_and_no_other) {
    // Without powersafe overwrite, SQLite pads its commits.
    for (const std::string query : {"", "?psow=0"}) {
        for (unsigned failing = 1;; ++failing) {
            SCOPED_TRACE(query + " write " + std::to_string(failing));
            const std::string name = std::to_string(failing) + (query.empty() ? "" : "-padded");
            const Database database = create(name, query);
            ASSERT_TRUE(insert(database, 1, 4));
            failing_write_ = writes_ + failing;
            const bool inserted = insert(database, 5, 40);
            const bool has_failed = writes_ >= failing_write_;
            failing_write_ = 0;
            ASSERT_EQ(inserted, !has_failed);
            if (inserted) {
                ASSERT_GT(failing, 1U);
                break;
            }
            ASSERT_TRUE(insert(database, 41, 42));
            ASSERT_EQ(rows_after_crash(name), "6");
        }
    }
}

}  // namespace

}  // namespace posthaste::controlplane
