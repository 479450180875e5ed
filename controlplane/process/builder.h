// SPDX-License-Identifier: BSD-3-Clause
// Builder: a thread for jobs that take too long for the control thread.
//
// The control thread must finish a cycle in a millisecond. Compiling regular expressions takes
// milliseconds to minutes. A job works on copies and runs on the builder thread, one at a time,
// in order. It returns a completion, which runs on the control thread and applies the result to
// the router. The thread runs on the control thread's CPU, never on a worker's, at low priority.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace posthaste::controlplane {

struct BuilderOptions {
    std::size_t jobs_max = 0;
    const char* name = "builder";
    int nice = 10;
    std::size_t threads = 1;
    std::vector<unsigned> cpus{};  // empty: those of the control thread
};

class Builder {
  public:
    using Completion = std::function<void()>;
    using Job = std::function<Completion()>;

    // Limit for submitted jobs whose completions have not run.
    static constexpr std::size_t kJobsMax = 16;

    // Call it on the control thread, after EAL has set its CPU: the new thread inherits CPU and
    // signal mask.
    explicit Builder(std::size_t jobs_max = kJobsMax) : Builder(BuilderOptions{jobs_max}) {}

    explicit Builder(BuilderOptions options);
    // Waits for the running job. Waiting jobs are discarded, and no completion runs any more.
    ~Builder();
    Builder(const Builder&) = delete;
    Builder& operator=(const Builder&) = delete;

    // Control thread. False: there are already jobs_max jobs, and this one was not accepted.
    [[nodiscard]] bool submit(Job job);
    // Control thread. Runs the completions of finished jobs, in order, and returns their number.
    // A completion may submit jobs. Never waits for a job.
    unsigned collect();

    // Submitted jobs whose completions have not run. Control thread.
    [[nodiscard]] std::size_t pending() const noexcept { return pending_; }

    [[nodiscard]] std::size_t threads() const noexcept { return threads_.size(); }

  private:
    void run(const std::stop_token& stop);

    const BuilderOptions options_;
    std::size_t pending_ = 0;  // control thread only
    std::mutex mutex_;
    std::condition_variable_any wake_;
    std::deque<Job> waiting_;           // under mutex_
    std::deque<Completion> completed_;  // under mutex_
    std::vector<std::jthread> threads_;
};

}  // namespace posthaste::controlplane
