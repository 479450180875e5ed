// SPDX-License-Identifier: BSD-3-Clause
// StoreThread: opens, reads and writes the file of a Store on a thread of its own.
//
// The disk may hang, and the thread with it. So the control thread waits for it only with a limit,
// and the object belongs to both: a thread that hangs keeps it until the process has ended.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/files/descriptor.h"
#include "controlplane/process/thread_cpus.h"
#include "controlplane/store/store_copy.h"
#include "controlplane/store/store_file.h"

namespace posthaste::controlplane {

struct StoreOptions {
    std::string path;
    std::uint32_t commit_ms = 2;
    std::string cluster;  // with `node`: the router whose generations are counted
    std::string node;
    // If set, and the file has not run under `node`: chooses among the names under which it has.
    std::function<bool(const std::string& node)> keeps_node{};
    HelperCpus cpus{};  // without a spare one, the thread stays on those of its creator
};

class StoreThread : public std::enable_shared_from_this<StoreThread> {
  public:
    static constexpr std::size_t kQueueMax = 16'384;
    static constexpr std::size_t kLoadBatch = 4'096;  // agents
    static constexpr std::size_t kLateBatch = 256;    // the same, while workers run

    [[nodiscard]] static std::shared_ptr<StoreThread> start(const StoreOptions& options);
    explicit StoreThread(const StoreOptions& options);
    StoreThread(const StoreThread&) = delete;
    StoreThread& operator=(const StoreThread&) = delete;

    // The control thread calls these. Three of them wait, until the disk has not answered for a
    // while:

    // An error: a person must change something before the file can be used.
    [[nodiscard]] std::expected<void, std::string> await_open();

    [[nodiscard]] const std::string& node() const noexcept { return node_; }

    // The next agents of the file. Empty: these were all, or the others follow in take_late().
    [[nodiscard]] std::expected<std::vector<StoredAgent>, std::string> next_agents();
    // Writes the queued changes, unless the disk fails. False: the thread hangs.
    [[nodiscard]] bool end();

    // Agents that could be read only after the start; at most kLateBatch.
    [[nodiscard]] std::vector<StoredAgent> take_late();
    void skip_agents();
    void drop_queued();
    [[nodiscard]] bool has_room() const;
    [[nodiscard]] std::uint64_t put(StoreChange change);
    [[nodiscard]] std::string failure() const;
    [[nodiscard]] std::optional<StoredNotes> notes() const;
    // Begins a copy of the file. Null: another one is still in use.
    [[nodiscard]] std::shared_ptr<StoreCopy> begin_copy();

    // 0: the file can be written, and all its agents have been taken. Otherwise the number of the
    // present failure().
    [[nodiscard]] std::uint32_t trouble() const noexcept;

    [[nodiscard]] int event_fd() const noexcept { return event_.get(); }

    // Written by the thread.
    std::atomic<std::uint64_t> counter{1};
    std::atomic<std::uint64_t> durable{0};
    std::atomic<std::uint64_t> commits{0};
    std::atomic<std::uint64_t> errors{0};
    std::atomic<std::uint64_t> file_bytes{0};
    std::atomic<std::uint64_t> commit_us_max{0};
    std::atomic<std::uint64_t> unreadable{0};

  private:
    using Lock = std::unique_lock<std::mutex>;
    static constexpr std::uint32_t kHangs = UINT32_MAX;  // as trouble()
    enum class Access : std::uint8_t { none, read, write };

    template <typename Done>
    [[nodiscard]] bool await(Lock& lock, std::chrono::milliseconds silence, const Done& done);

    void run();
    void open(Lock& lock);
    void choose_node();
    [[nodiscard]] bool make_ready(Lock& lock);
    [[nodiscard]] std::expected<void, std::string> read_agents(Lock& lock);
    void write_changes(Lock& lock);
    [[nodiscard]] bool write(Lock& lock);
    void advance_copy(Lock& lock);
    [[nodiscard]] bool hangs() const noexcept;
    [[nodiscard]] std::string silence() const;
    // Both need the lock.
    void refuse(const std::string& why);
    void note(const std::string& failure);

    const StoreOptions options_;
    std::string node_ = options_.node;  // it stays once await_open() has returned
    const Descriptor event_;

    // The thread's own.
    std::unique_ptr<StoreFile> file_;
    Access access_ = Access::none;
    bool read_ = false;  // all agents of the file have been read
    std::vector<StoreChange> batch_;

    std::atomic<std::uint64_t> steps_{0};                          // grows while the disk answers
    std::atomic<std::chrono::steady_clock::rep> writes_since_{0};  // 0: it does not write
    std::atomic<std::uint32_t> trouble_{0};
    std::atomic<std::uint32_t> last_trouble_{0};
    std::atomic<bool> has_late_{false};

    mutable std::mutex mutex_;  // of all that follows
    std::condition_variable wake_;
    std::condition_variable changed_;
    std::vector<StoreChange> queue_;
    std::uint64_t last_ = 0;  // the last number given
    std::deque<std::vector<StoredAgent>> agents_;
    std::shared_ptr<StoreCopy> copy_;
    std::optional<StoredNotes> notes_;  // as they were in the file
    std::string failure_;
    std::string refusal_;  // ends the start
    bool opened_ = false;  // it has been tried
    bool wanted_ = false;  // the agents are to be read
    bool skips_ = false;   // the control thread has them already
    bool loaded_ = false;  // it has been tried
    bool late_ = false;    // the start no longer waits for agents
    bool stop_ = false;
    bool ended_ = false;
};

}  // namespace posthaste::controlplane
