// SPDX-License-Identifier: BSD-3-Clause
// StoreFile: the SQLite file (WAL, synchronous=FULL). Only this process has it open.
//
// One thread at a time; every call may wait for the disk. After write() has succeeded, the
// changes survive kill -9 and a loss of power. open() converts a file of version 1, completely
// or not at all. It refuses a file that it cannot read, that has a later version or that belongs
// to another program, and does not write to it. check() finds other damage. Every error is one
// sentence that names the file.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/store/disk_state.h"
#include "controlplane/store/stored.h"

struct sqlite3_file;

namespace posthaste::controlplane {

inline constexpr std::uint32_t kStoreApplication = 0x50485354;  // "PHST", SQLite's application_id
inline constexpr std::uint32_t kStoreSchema = 2;                // SQLite's user_version

class StoreFile {
  public:
    // Creates the file if it is missing. The directory must exist. `steps` grows while SQLite
    // works; null: it is not needed.
    [[nodiscard]] static std::expected<std::unique_ptr<StoreFile>, OpenError> open(
        const std::string& path, std::atomic<std::uint64_t>* steps = nullptr);
    // Opens a file on a disk that cannot be written. Only last_counter(), check() and read_agents()
    // are allowed.
    [[nodiscard]] static std::expected<std::unique_ptr<StoreFile>, OpenError> open_to_read(
        const std::string& path, std::atomic<std::uint64_t>* steps = nullptr);
    ~StoreFile();
    StoreFile(const StoreFile&) = delete;
    StoreFile& operator=(const StoreFile&) = delete;

    // The names under which routers of the cluster have run with this file, the most used first.
    [[nodiscard]] std::vector<std::string> nodes_of(std::string_view cluster);
    // An absent note is empty.
    [[nodiscard]] StoredNotes notes();
    // The generation counter of this router's latest run, from this file; 0: there was none.
    [[nodiscard]] std::expected<std::uint64_t, std::string> last_counter(std::string_view cluster,
                                                                         std::string_view node);
    // Increments the generation counter and returns it. It is higher than in any earlier run.
    [[nodiscard]] std::expected<std::uint64_t, std::string> next_counter(std::string_view cluster,
                                                                         std::string_view node);
    // Reads the whole file and checks it for damage. Not allowed between the first and the last
    // read_agents().
    [[nodiscard]] std::expected<void, std::string> check() const;
    // The next agents, sorted by id, at most `count_max`. An empty result ends the list. No
    // other call is allowed in between.
    [[nodiscard]] std::expected<std::vector<StoredAgent>, std::string> read_agents(
        std::size_t count_max);
    // Writes all changes, or none if there is an error.
    [[nodiscard]] std::expected<void, std::string> write(std::span<const StoreChange> changes);

    // Brings all changes into the main file, and returns its size. Until thaw(), changes go only to
    // the WAL, so that the main file is a consistent database.
    [[nodiscard]] std::expected<std::uint64_t, std::string> freeze();
    [[nodiscard]] std::expected<std::string, std::string> read_frozen(std::uint64_t offset,
                                                                      std::size_t bytes);
    void thaw();

    // Number of invalid rows since open(). read_agents() skips them and does not delete them.
    [[nodiscard]] std::uint64_t unreadable() const noexcept { return unreadable_; }

    // Size on disk, including SQLite's -wal file.
    [[nodiscard]] std::uint64_t bytes() const;

  private:
    struct Handles;
    struct Row;

    StoreFile(std::string path, std::unique_ptr<Handles> handles);
    [[nodiscard]] std::expected<void, std::string> prepare(std::span<const Row> rows);
    [[nodiscard]] std::expected<void, std::string> prepare_reading();
    [[nodiscard]] std::expected<void, std::string> prepare_writing();
    [[nodiscard]] std::string error(std::string_view doing) const;
    [[nodiscard]] sqlite3_file* main_file() const;
    void plan_checkpoints();
    [[nodiscard]] bool apply(const StoreChange& change);
    [[nodiscard]] bool put(const StoredAgent& agent);
    [[nodiscard]] bool put(const StoredNote& note);
    [[nodiscard]] bool remove(const routing::AgentId& agent);
    [[nodiscard]] bool put_owner(const StoredAgent& agent);
    [[nodiscard]] bool remove_owner(const routing::AgentId& agent);
    [[nodiscard]] bool put_secret(const StoredAgent& agent);
    [[nodiscard]] bool remove_secret(const routing::AgentId& agent);
    [[nodiscard]] bool put_subscriber(const StoredAgent& agent);
    [[nodiscard]] bool remove_subscriber(const routing::AgentId& agent);
    [[nodiscard]] bool remove_session(const routing::AgentId& agent);

    std::string path_;
    std::unique_ptr<Handles> handles_;
    bool agents_read_ = false;  // read_agents() has returned the last one
    bool any_sessions_ = true;  // the table of sessions may have rows
    bool any_owners_ = false;
    bool any_secrets_ = false;
    bool any_subscribers_ = false;
    bool frozen_ = false;
    std::uint64_t unreadable_ = 0;
};

}  // namespace posthaste::controlplane
