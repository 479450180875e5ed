// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/kernel/thread.h"

#include <sys/mman.h>

#include <algorithm>
#include <cerrno>

#include "routing/base/check.h"
#include "tests/sim/simulator/kernel/process.h"
#include "tests/sim/simulator/network/host.h"

namespace posthaste::sim {

namespace {

constexpr std::size_t kStackBytes = 1 << 20;
constexpr std::size_t kGuardBytes = 64 << 10;
constexpr std::size_t kStaggerBytes = 4096 + 768;
constexpr unsigned kPollsInOneTurn = 32;

std::vector<void*> unused_stacks;

void* take_stack() {
    if (unused_stacks.empty()) {
        void* const made =
            mmap(nullptr, kStackBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        CHECK(made != MAP_FAILED && mprotect(made, kGuardBytes, PROT_NONE) == 0);
        return made;
    }
    void* const used = unused_stacks.back();
    unused_stacks.pop_back();
    return used;
}

// Gives Boost a stack that the Thread owns.
struct LentStack {
    void* lowest;

    [[nodiscard]] boost::context::stack_context allocate() const {
        boost::context::stack_context stack;
        // Staggers the tops of the stacks, which would otherwise compete for the same cache sets.
        static std::size_t count = 0;
        stack.size = kStackBytes - ++count % 32 * kStaggerBytes;
        stack.sp = static_cast<char*>(lowest) + stack.size;
        return stack;
    }

    void deallocate(boost::context::stack_context& /*stack*/) const noexcept {}
};

}  // namespace

void Waiters::join() {
    if (std::ranges::count(threads_, Thread::running) == 0) {
        threads_.push_back(Thread::running);
    }
}

void Waiters::leave() {
    std::erase(threads_, Thread::running);
}

void Waiters::wake_all() {
    std::ranges::for_each(threads_, &Thread::wake);
    threads_.clear();
}

Thread::Thread(Process& process, std::function<void()> body)
    : process_(process), stack_(take_stack()) {
    auto run = [this, body = std::move(body)](boost::context::fiber&& scheduler) {
        other_ = std::move(scheduler);
        body();
        has_ended_ = true;
        return std::move(other_);
    };
    other_ = boost::context::fiber(std::allocator_arg, LentStack{stack_}, std::move(run));
    wake();
}

void Thread::resume() {
    if (process_.is_paused()) {
        return;
    }
    if (const Host& host = process_.host();
        host.cpu_period != 0 && now() % host.cpu_period >= host.cpu_quota) {
        timer_.set(now() - now() % host.cpu_period + host.cpu_period);
        return;
    }
    running = this;
    polls_ = 0;
    other_ = std::move(other_).resume();
    running = nullptr;
    if (has_ended_) {
        release();
    }
}

void Thread::release() {
    timer_.set(kNever);
    unused_stacks.push_back(stack_);
    joiners_.wake_all();
}

void Thread::wait(Time until) {
    const int own_errno = errno;
    if (before_wait) {
        before_wait();
    }
    timer_.set(until);
    other_ = std::move(other_).resume();
    errno = own_errno;
}

void Thread::wait_for_whole(Time span) {
    for (const Time end = now() + span; now() < end;) {
        wait(end);
    }
}

void Thread::join(Thread& other) {
    while (!other.has_ended_) {
        other.joiners_.join();
        wait(kNever);
    }
}

void Thread::note_poll() {
    if (this == &process_.main_thread()) {
        wait_for_whole(process_.host().poll_delay);
    }
    if (++polls_ >= kPollsInOneTurn) {
        wait_for_whole(200 * kMicrosecond);
    }
}

void Thread::wake() {
    if (!has_ended_ && this != running) {
        timer_.set_at_latest(now() + (is_spare ? process_.host().spare_thread_delay : 0) +
                             dice().between(2 * kMicrosecond, 30 * kMicrosecond));
    }
}

void Thread::kill() {
    if (std::exchange(has_ended_, true)) {
        return;
    }
    if (this == running) {
        wait(kNever);
    }
    release();
}

}  // namespace posthaste::sim
