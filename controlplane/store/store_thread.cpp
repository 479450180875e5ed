// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/store/store_thread.h"

#include <pthread.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <thread>
#include <utility>

namespace posthaste::controlplane {

namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr milliseconds kRetry{200};       // after the disk failed
constexpr milliseconds kReopen{1'000};    // while the file cannot be opened for writing
constexpr milliseconds kRecheck{10'000};  // of a damaged file, which is read as a whole
constexpr milliseconds kSilenceAtStart{10'000};
constexpr milliseconds kSilence{3'000};  // then the disk counts as hanging
constexpr std::size_t kBatchesAhead = 64;
constexpr std::size_t kHalfFull = StoreThread::kQueueMax / 2;

// Moves the thread to other CPUs for the lifetime of the object. If the system refuses, the thread
// is only slower.
class BorrowedCpus {
  public:
    explicit BorrowedCpus(const std::vector<unsigned>& cpus)
        : known_(pthread_getaffinity_np(pthread_self(), sizeof before_, &before_) == 0) {
        if (known_) {
            run_on_cpus(cpus);
        }
    }

    ~BorrowedCpus() {
        if (known_) {
            pthread_setaffinity_np(pthread_self(), sizeof before_, &before_);
        }
    }

    BorrowedCpus(const BorrowedCpus&) = delete;
    BorrowedCpus& operator=(const BorrowedCpus&) = delete;

  private:
    cpu_set_t before_{};
    bool known_ = false;
};

}  // namespace

std::shared_ptr<StoreThread> StoreThread::start(const StoreOptions& options) {
    auto made = std::make_shared<StoreThread>(options);
    std::thread([made] { made->run(); }).detach();
    return made;
}

StoreThread::StoreThread(const StoreOptions& options)
    : options_(options), event_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {}

// False: neither is it done, nor has the disk answered for so long.
template <typename Done>
bool StoreThread::await(Lock& lock, milliseconds silence, const Done& done) {
    for (std::uint64_t seen = steps_.load();;) {
        if (changed_.wait_for(lock, silence, done)) {
            return true;
        }
        if (const std::uint64_t now = steps_.load(); now != std::exchange(seen, now)) {
            continue;
        }
        return false;
    }
}

std::expected<void, std::string> StoreThread::await_open() {
    Lock lock(mutex_);
    if (!await(lock, kSilenceAtStart, [this] { return opened_; })) {
        late_ = true;
        note(silence());
        return {};
    }
    return refusal_.empty() ? std::expected<void, std::string>() : std::unexpected(refusal_);
}

std::expected<std::vector<StoredAgent>, std::string> StoreThread::next_agents() {
    Lock lock(mutex_);
    wanted_ = true;
    wake_.notify_all();
    const auto has_news = [this] { return !agents_.empty() || loaded_ || !refusal_.empty(); };
    if (late_) {
        return {};
    }
    if (!await(lock, kSilenceAtStart, has_news)) {
        late_ = true;
        note(silence());
        return {};
    }
    if (!refusal_.empty()) {
        return std::unexpected(refusal_);
    }
    if (agents_.empty()) {
        late_ = true;
        return {};
    }
    std::vector<StoredAgent> next = std::move(agents_.front());
    agents_.pop_front();
    changed_.notify_all();
    return next;
}

std::vector<StoredAgent> StoreThread::take_late() {
    if (!has_late_.load(std::memory_order_acquire)) {
        return {};
    }
    const Lock lock(mutex_);
    std::vector<StoredAgent> next;
    if (!agents_.empty()) {
        next = std::move(agents_.front());
        agents_.pop_front();
    }
    has_late_.store(!agents_.empty(), std::memory_order_release);
    changed_.notify_all();
    return next;
}

void StoreThread::skip_agents() {
    const Lock lock(mutex_);
    skips_ = true;
}

void StoreThread::drop_queued() {
    const Lock lock(mutex_);
    queue_.clear();
}

bool StoreThread::has_room() const {
    const Lock lock(mutex_);
    return queue_.size() < kQueueMax;
}

std::uint64_t StoreThread::put(StoreChange change) {
    const Lock lock(mutex_);
    if (queue_.size() >= kQueueMax) {
        return 0;
    }
    queue_.push_back(std::move(change));
    if (queue_.size() == 1 || queue_.size() == kHalfFull) {
        wake_.notify_all();
    }
    return ++last_;
}

std::shared_ptr<StoreCopy> StoreThread::begin_copy() {
    const Lock lock(mutex_);
    if (copy_ != nullptr && !copy_->is_ended()) {
        return nullptr;
    }
    copy_ = std::make_shared<StoreCopy>([thread = weak_from_this()] {
        if (const auto alive = thread.lock()) {
            const Lock held(alive->mutex_);
            alive->wake_.notify_all();
        }
    });
    wake_.notify_all();
    return copy_;
}

bool StoreThread::end() {
    Lock lock(mutex_);
    stop_ = true;
    wake_.notify_all();
    changed_.notify_all();
    return await(lock, kSilence, [this] { return ended_; });
}

std::string StoreThread::failure() const {
    const Lock lock(mutex_);
    return failure_.empty() && hangs() ? silence() : failure_;
}

std::optional<StoredNotes> StoreThread::notes() const {
    const Lock lock(mutex_);
    return notes_;
}

std::string StoreThread::silence() const {
    return "store " + options_.path + ": the disk is not responding";
}

bool StoreThread::hangs() const noexcept {
    const Clock::rep since = writes_since_.load(std::memory_order_relaxed);
    return since != 0 && Clock::now().time_since_epoch() - Clock::duration(since) > kSilence;
}

std::uint32_t StoreThread::trouble() const noexcept {
    if (const std::uint32_t trouble = trouble_.load(std::memory_order_relaxed); trouble != 0) {
        return trouble;
    }
    if (has_late_.load(std::memory_order_acquire)) {
        return last_trouble_.load(std::memory_order_relaxed);
    }
    return hangs() ? kHangs : 0;
}

void StoreThread::run() {
    pthread_setname_np(pthread_self(), "store");
    run_on_cpus(options_.cpus.spare);
    Lock lock(mutex_);
    open(lock);
    opened_ = true;
    changed_.notify_all();
    // The file stays as it is until its agents are asked for.
    wake_.wait(lock, [this] { return stop_ || wanted_ || !queue_.empty(); });
    bool ready = false;
    while (!(stop_ && queue_.empty()) && refusal_.empty()) {
        if (loaded_ && !(access_ == Access::write && read_)) {
            open(lock);
        }
        ready = make_ready(lock);
        loaded_ = true;
        changed_.notify_all();
        if (ready || stop_) {
            break;
        }
        const milliseconds pause = access_ != Access::write ? kReopen : read_ ? kRetry : kRecheck;
        wake_.wait_for(lock, pause, [this] { return stop_; });
    }
    if (ready) {
        write_changes(lock);
    }
    lock.unlock();
    file_.reset();
    lock.lock();
    ended_ = true;
    changed_.notify_all();
}

// Tries to open the file for writing, or else for reading.
void StoreThread::open(Lock& lock) {
    lock.unlock();
    file_.reset();
    access_ = Access::none;
    auto opened = StoreFile::open(options_.path, &steps_);
    OpenError error;
    if (opened) {
        access_ = Access::write;
    } else {
        error = opened.error();
        if (error.disk && !read_) {
            opened = StoreFile::open_to_read(options_.path, &steps_);
            access_ = opened ? Access::read : Access::none;
            if (!opened && !opened.error().disk) {
                error = opened.error();
            }
        }
    }
    if (opened) {
        file_ = std::move(*opened);
        choose_node();
        const auto last = file_->last_counter(options_.cluster, node_);
        if (last) {
            counter = *last + 1;
            file_bytes = file_->bytes();
        } else {
            error = {last.error()};
            file_.reset();
            access_ = Access::none;
        }
    }
    auto notes = file_ == nullptr ? std::nullopt : std::optional(file_->notes());
    lock.lock();
    if (notes) {
        notes_ = std::move(notes);
    }
    if (!error.text.empty()) {
        note(error.text);
        if (!error.disk) {
            refuse(error.text);
        }
    }
}

void StoreThread::choose_node() {
    if (!options_.keeps_node) {
        return;
    }
    const std::vector<std::string> nodes = file_->nodes_of(options_.cluster);
    const auto kept = std::ranges::find_if(nodes, options_.keeps_node);
    const Lock lock(mutex_);
    if (!opened_ && !late_ && kept != nodes.end() && std::ranges::count(nodes, node_) == 0) {
        node_ = *kept;
    }
}

// An error that waiting does not mend ends the start, but not a router that runs.
void StoreThread::refuse(const std::string& why) {
    if (!late_) {
        refusal_ = why;
    }
}

// True: changes can be written. With load(), the agents have been read before, and this run is
// counted.
bool StoreThread::make_ready(Lock& lock) {
    read_ = read_ || skips_;
    if (file_ != nullptr && wanted_ && !read_) {
        if (const auto done = read_agents(lock); !done) {
            note(done.error());
            refuse(done.error());
            return false;
        }
    }
    if (access_ != Access::write) {
        return false;
    }
    if (wanted_) {
        lock.unlock();
        const auto counted = file_->next_counter(options_.cluster, node_);
        lock.lock();
        if (!counted) {
            // The router forwards all the same: others can tell runs with the same counter apart.
            note(counted.error());
            return false;
        }
    }
    if (trouble_ != 0) {
        note({});
        static_cast<void>(eventfd_write(event_.get(), 1));
    }
    return true;
}

std::expected<void, std::string> StoreThread::read_agents(Lock& lock) {
    // No worker runs until late_ is set, so a worker's CPU can read in parallel with the control
    // thread.
    auto borrowed = late_ ? nullptr : std::make_unique<BorrowedCpus>(options_.cpus.startup);
    const auto check = [this, &lock] {
        lock.unlock();
        auto sound = file_->check();
        lock.lock();
        return sound;
    };
    // Agents cannot be taken back from a router that runs.
    if (auto sound = late_ ? check() : std::expected<void, std::string>(); !sound) {
        return sound;
    }
    for (;;) {
        const std::size_t count_max = late_ ? kLateBatch : kLoadBatch;
        lock.unlock();
        auto batch = file_->read_agents(count_max);
        unreadable = file_->unreadable();
        ++steps_;
        lock.lock();
        if (late_) {
            borrowed.reset();
        }
        if (!batch) {
            return std::unexpected(batch.error());
        }
        if (batch->empty()) {
            break;
        }
        changed_.wait(lock, [this] { return stop_ || agents_.size() < kBatchesAhead; });
        if (stop_) {
            return std::unexpected(std::string("stopped"));
        }
        agents_.push_back(std::move(*batch));
        changed_.notify_all();
        if (late_) {
            has_late_.store(true, std::memory_order_release);
            static_cast<void>(eventfd_write(event_.get(), 1));
        }
    }
    // The check takes half as long as the reading. The control thread has batches to take
    // meanwhile.
    auto sound = late_ ? std::expected<void, std::string>() : check();
    read_ = sound.has_value();
    return sound;
}

void StoreThread::write_changes(Lock& lock) {
    for (;;) {
        advance_copy(lock);
        if (batch_.empty()) {
            // Wait for further changes, then take all of them. A batch that the disk refused is
            // written again unchanged, before any later change.
            wake_.wait(lock, [this] {
                return stop_ || !queue_.empty() || (copy_ != nullptr && copy_->has_work());
            });
            if (!stop_ && queue_.empty()) {
                continue;
            }
            wake_.wait_for(lock, milliseconds(options_.commit_ms), [this] {
                return stop_ || queue_.size() >= kHalfFull;
            });
            batch_.swap(queue_);
        }
        if (batch_.empty()) {
            return;  // told to stop, and all changes are written
        }
        if (!write(lock) && wake_.wait_for(lock, kRetry, [this] { return stop_; })) {
            return;
        }
    }
}

void StoreThread::advance_copy(Lock& lock) {
    const std::shared_ptr<StoreCopy> copy = copy_;
    if (copy == nullptr) {
        return;
    }
    lock.unlock();
    const bool goes_on = copy->advance(*file_);
    lock.lock();
    if (!goes_on && copy_ == copy) {
        copy_.reset();
    }
}

// True: the batch is on disk, and batch_ is empty.
bool StoreThread::write(Lock& lock) {
    lock.unlock();
    const auto began = Clock::now();
    writes_since_.store(began.time_since_epoch().count(), std::memory_order_relaxed);
    const auto done = file_->write(batch_);
    writes_since_.store(0, std::memory_order_relaxed);
    const auto took =
        std::chrono::duration_cast<std::chrono::microseconds>(Clock::now() - began).count();
    lock.lock();
    note(done ? std::string() : done.error());
    commit_us_max = std::max(commit_us_max.load(), static_cast<std::uint64_t>(took));
    ++steps_;
    if (done) {
        ++commits;
        file_bytes = file_->bytes();
        durable.fetch_add(batch_.size(), std::memory_order_release);
        batch_.clear();
    } else {
        ++errors;
    }
    // This fails only if the counter would overflow. The reader is awake then.
    static_cast<void>(eventfd_write(event_.get(), 1));
    return done.has_value();
}

// Keeps the outcome of the last attempt. Empty: it succeeded.
void StoreThread::note(const std::string& failure) {
    if (failure.empty()) {
        trouble_ = 0;
    } else if (trouble_ == 0 || failure != failure_) {
        trouble_ = ++last_trouble_;
    }
    failure_ = failure;
}

}  // namespace posthaste::controlplane
