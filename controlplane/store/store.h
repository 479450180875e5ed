// SPDX-License-Identifier: BSD-3-Clause
// Store: the control thread's access to the saved agents. It never waits for the disk, but in
// open(), load() and close(), and there only while the disk answers.
//
// The control thread queues changes, at most kQueueMax. StoreThread collects them for at most
// `commit_ms`, writes them in one transaction and then raises durable(). While the disk fails, it
// keeps the changes and tries again. If the disk is missing, read-only or hangs at the start, the
// file is opened as soon as it can be. Only the control thread calls this class.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "controlplane/store/store_thread.h"

namespace posthaste::controlplane {

struct StoreCounts {
    std::uint64_t written = 0;  // changes
    std::uint64_t commits = 0;
    std::uint64_t errors = 0;  // transactions that failed
    std::uint64_t queued = 0;  // changes not yet on the disk
    std::uint64_t durable = 0;
    std::uint64_t file_bytes = 0;
    std::uint64_t commit_us_max = 0;  // the longest transaction since the last call
};

class Store {
  public:
    static constexpr std::size_t kQueueMax = StoreThread::kQueueMax;
    static constexpr std::size_t kLoadBatch = StoreThread::kLoadBatch;

    // Opens the file. It is not modified before load() has found it sound. An error needs a person:
    // the file is damaged, belongs to another program, or may not be written by this user.
    [[nodiscard]] static std::expected<std::unique_ptr<Store>, std::string> open(
        const StoreOptions& options);
    ~Store();
    Store(const Store&) = delete;
    Store& operator=(const Store&) = delete;

    using Take = std::function<void(std::span<StoredAgent>)>;

    // Call it once, before the first put(). Passes all agents to `take` in batches, on this
    // thread, while another one reads ahead, checks the file for damage and increments the
    // generation counter. After an error the file is unchanged. If the file cannot be read now, its
    // agents follow in take_late().
    [[nodiscard]] std::expected<void, std::string> load(const Take& take);

    // Call it before load(), which then passes no agents and does not check the file.
    void skip_agents() { thread_->skip_agents(); }

    // Some of the agents that could not be read before load() returned.
    [[nodiscard]] std::vector<StoredAgent> take_late() { return thread_->take_late(); }

    // The generation counter of this run, higher than in any earlier run that could write the file;
    // 1 if it cannot be read now. Do not send it to others before load() has returned.
    [[nodiscard]] std::uint64_t generation_counter() const noexcept { return counter_; }

    // See StoreOptions::keeps_node.
    [[nodiscard]] const std::string& node() const noexcept { return thread_->node(); }

    // The file's notes at the start. nullopt: the file could not be read yet.
    [[nodiscard]] std::optional<StoredNotes> notes() const { return thread_->notes(); }

    // Whether put() would accept a change.
    [[nodiscard]] bool has_room() const { return thread_->has_room(); }

    // Queues a change and returns its number. Numbers are 1, 2, 3, ..., and changes become
    // durable in this order. 0: there is no room, and nothing was queued.
    std::uint64_t put(StoreChange change);

    // The highest number that is on disk, with all changes before it.
    [[nodiscard]] std::uint64_t durable() const noexcept {
        return thread_->durable.load(std::memory_order_acquire);
    }

    // An eventfd, signalled when durable() has risen or the disk began or stopped to fail. Watch
    // it edge-triggered, since it is never read.
    [[nodiscard]] int event_fd() const noexcept { return thread_->event_fd(); }

    // The reason why changes cannot be written now; empty: they can.
    [[nodiscard]] std::string failure() const { return thread_->failure(); }

    [[nodiscard]] bool failing() const noexcept { return trouble() != 0; }

    // 0: changes can be written. Another number for each new failure().
    [[nodiscard]] std::uint32_t trouble() const noexcept { return thread_->trouble(); }

    // See StoreCopy. Null: another copy is still in use.
    [[nodiscard]] std::shared_ptr<StoreCopy> begin_copy() { return thread_->begin_copy(); }

    [[nodiscard]] StoreCounts counts();

    [[nodiscard]] std::uint64_t unreadable() const noexcept { return thread_->unreadable; }

    // Drops the changes that are not being written yet. Only close() may follow.
    void drop_queued() { thread_->drop_queued(); }

    // Writes the queued changes, unless the disk fails. No put() is allowed after it. False: the
    // disk does not answer. Then the kernel keeps the process, with the file and its lock, until it
    // does.
    bool close();

  private:
    explicit Store(std::shared_ptr<StoreThread> thread) : thread_(std::move(thread)) {}

    std::shared_ptr<StoreThread> thread_;
    std::uint64_t counter_ = 1;
    std::uint64_t last_ = 0;  // the last number given
    bool closed_ = false;
};

}  // namespace posthaste::controlplane
