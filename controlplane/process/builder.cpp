// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/process/builder.h"

#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <utility>

#include "controlplane/process/thread_cpus.h"

namespace posthaste::controlplane {

namespace {

// Gives this thread its name, priority and CPUs. If the system refuses, jobs or other programs are
// only slower.
void settle_thread(const BuilderOptions& options) {
    pthread_setname_np(pthread_self(), options.name);
    const sched_param parameters{};
    pthread_setschedparam(pthread_self(), SCHED_BATCH, &parameters);
    // On Linux this affects only this thread.
    setpriority(PRIO_PROCESS, static_cast<id_t>(gettid()), options.nice);
    run_on_cpus(options.cpus);
}

}  // namespace

Builder::Builder(BuilderOptions options) : options_(std::move(options)) {
    while (threads_.size() < options_.threads) {
        threads_.emplace_back([this](const std::stop_token& stop) { run(stop); });
    }
}

Builder::~Builder() {
    for (std::jthread& thread : threads_) {
        thread.request_stop();
    }
    threads_.clear();
}

bool Builder::submit(Job job) {
    if (pending_ == options_.jobs_max) {
        return false;
    }
    ++pending_;
    {
        const std::lock_guard lock(mutex_);
        waiting_.push_back(std::move(job));
    }
    wake_.notify_one();
    return true;
}

unsigned Builder::collect() {
    if (pending_ == 0) {
        return 0;  // this runs in every cycle, so avoid the lock
    }
    std::deque<Completion> completed;
    {
        const std::lock_guard lock(mutex_);
        completed.swap(completed_);
    }
    pending_ -= completed.size();
    for (const Completion& completion : completed) {
        if (completion) {
            completion();
        }
    }
    return static_cast<unsigned>(completed.size());
}

void Builder::run(const std::stop_token& stop) {
    settle_thread(options_);
    std::unique_lock lock(mutex_);
    while (wake_.wait(lock, stop, [this] { return !waiting_.empty(); }) && !stop.stop_requested()) {
        Job job = std::move(waiting_.front());
        waiting_.pop_front();
        lock.unlock();
        Completion completion = job();
        job = nullptr;  // destroy the job's data here, not under the lock
        lock.lock();
        completed_.push_back(std::move(completion));
    }
}

}  // namespace posthaste::controlplane
