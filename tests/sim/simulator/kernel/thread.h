// SPDX-License-Identifier: BSD-3-Clause
// Thread: a thread of a simulated process. It is a fiber, which runs until it waits.
//
// The object is never freed, so a list of waiters may keep a thread that has ended.
#pragma once

#include <boost/context/fiber.hpp>
#include <functional>
#include <vector>

#include "tests/sim/simulator/kernel/clock.h"

namespace posthaste::sim {

class Process;
class Thread;

// Threads that wait for something. Each must check its condition again when it wakes.
class Waiters {
  public:
    // Adds the running thread until leave() or wake_all().
    void join();
    void leave();
    void wake_all();

  private:
    std::vector<Thread*> threads_;
};

class Thread {
  public:
    // Null in the simulator's own code, and in the real threads of EAL.
    static constinit inline thread_local Thread* running = nullptr;

    Thread(Process& process, std::function<void()> body);
    ~Thread() = delete;

    [[nodiscard]] Process& process() const noexcept { return process_; }

    // These are for the running thread. wait() returns after wake(), too.
    void wait(Time until);
    void wait_for_whole(Time span);
    void join(Thread& other);
    // It has polled without waiting. After many such polls the other threads get their turn.
    void note_poll();

    // It runs a few microseconds later.
    void wake();
    // Ends it without unwinding its stack. It does not return to the running thread.
    void kill();

    bool is_spare = false;        // pthread_create() has made it
    bool polls = false;           // it is woken by each descriptor that it has found empty
    bool is_interrupted = false;  // its epoll_wait() returns as at its timeout
    Time least_timeout = 0;       // of its epoll_wait(), like the timer slack of Linux
    std::function<void()> before_wait;

  private:
    void resume();
    void release();

    Process& process_;
    Timer timer_{[this] { resume(); }};
    void* stack_;
    boost::context::fiber other_;  // the scheduler while it runs, and else the thread itself
    Waiters joiners_;
    unsigned polls_ = 0;
    bool has_ended_ = false;
};

}  // namespace posthaste::sim
