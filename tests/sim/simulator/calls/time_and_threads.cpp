// SPDX-License-Identifier: BSD-3-Clause
// The C library's functions for clocks, threads, signals and random numbers, in their simulated
// forms. The program's definitions take the place of the library's, also for other libraries.
#include <dlfcn.h>
#include <linux/futex.h>
#include <openssl/rand.h>
#include <pthread.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdarg>
#include <cstring>
#include <unordered_map>

#include "tests/sim/simulator/calls/descriptors.h"
#include "tests/sim/simulator/kernel/process.h"
#include "tests/sim/simulator/kernel/real_call.h"
#include "tests/sim/simulator/network/host.h"

using namespace posthaste::sim;

namespace {

constexpr int kCpus = 4;

Time time_of(const timespec& time) {
    return static_cast<Time>(time.tv_sec) * kSecond + static_cast<Time>(time.tv_nsec);
}

// How far a clock of the running process is ahead of the simulation's time, modulo 2^64.
Time offset_of(clockid_t clock) {
    if (Thread::running == nullptr) {
        return clock == CLOCK_REALTIME ? kWallAhead : 0;
    }
    const Host& host = Process::running().host();
    return clock == CLOCK_REALTIME   ? kWallAhead + host.wall_error
           : clock == CLOCK_BOOTTIME ? 0
                                     : -host.suspended_time;
}

// Those of a condition variable or a futex.
Waiters& waiters_at(const void* address) {
    static std::unordered_map<const void*, Waiters> all;
    return all[address];
}

// Returns 0 or ETIMEDOUT.
int wait_at(const void* address, clockid_t clock, const timespec* deadline) {
    const Time until = deadline == nullptr ? kNever : time_of(*deadline) - offset_of(clock);
    waiters_at(address).join();
    Thread::running->wait(until);
    waiters_at(address).leave();  // the address may be used again
    return now() < until ? 0 : ETIMEDOUT;
}

int wait_on(pthread_cond_t* condition,
            pthread_mutex_t* mutex,
            clockid_t clock,
            const timespec* deadline) {
    pthread_mutex_unlock(mutex);
    const int result = wait_at(condition, clock, deadline);
    pthread_mutex_lock(mutex);
    return result;
}

// As std::future uses it.
long futex(const int* word, int operation, int expected, const timespec* deadline) {
    if ((operation & FUTEX_CMD_MASK) == FUTEX_WAKE) {
        waiters_at(word).wake_all();
        return 0;
    }
    const clockid_t clock =
        (operation & FUTEX_CLOCK_REALTIME) != 0 ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    return with_errno(*word == expected ? -wait_at(word, clock, deadline) : -EAGAIN);
}

}  // namespace

extern "C" {

// --- time: a thread takes no processor time ---

int clock_gettime(clockid_t clock, timespec* time) noexcept {
    const Time value = clock == CLOCK_THREAD_CPUTIME_ID ? 0 : now() + offset_of(clock);
    *time = {static_cast<time_t>(value / kSecond), static_cast<long>(value % kSecond)};
    return 0;
}

int gettimeofday(timeval* time, void* /*zone*/) noexcept {
    *time = wall_time_of(now() + offset_of(CLOCK_REALTIME) - kWallAhead);
    return 0;
}

int nanosleep(const timespec* span, timespec* /*left*/) {
    if (Thread::running != nullptr) {
        Thread::running->wait_for_whole(time_of(*span));
    }
    return 0;
}

// --- threads ---

int pthread_create(pthread_t* thread,
                   const pthread_attr_t* attributes,
                   void* (*body)(void*),
                   void* argument) noexcept {
    if (Thread::running == nullptr) {
        return reinterpret_cast<decltype(&pthread_create)>(dlsym(RTLD_NEXT, "pthread_create"))(
            thread, attributes, body, argument);
    }
    Thread& made = Process::running().start_thread([=] { body(argument); });
    made.is_spare = true;
    *thread = reinterpret_cast<pthread_t>(&made);
    return 0;
}

int pthread_join(pthread_t thread, void** /*result*/) {
    Thread::running->join(*reinterpret_cast<Thread*>(thread));
    return 0;
}

int pthread_detach(pthread_t /*thread*/) noexcept {
    return 0;
}

// A mutex is taken only if its holder waits for something else, which is rare.
int pthread_mutex_lock(pthread_mutex_t* mutex) noexcept {
    while (pthread_mutex_trylock(mutex) != 0) {
        Thread::running == nullptr ? static_cast<void>(sched_yield())
                                   : Thread::running->wait(now() + kMillisecond);
    }
    return 0;
}

int pthread_cond_wait(pthread_cond_t* condition, pthread_mutex_t* mutex) {
    return wait_on(condition, mutex, CLOCK_MONOTONIC, nullptr);
}

int pthread_cond_clockwait(pthread_cond_t* condition,
                           pthread_mutex_t* mutex,
                           clockid_t clock,
                           const timespec* deadline) {
    return wait_on(condition, mutex, clock, deadline);
}

int pthread_cond_broadcast(pthread_cond_t* condition) noexcept {
    waiters_at(condition).wake_all();
    return 0;
}

int pthread_cond_signal(pthread_cond_t* condition) noexcept {
    return pthread_cond_broadcast(condition);
}

// The router has its own setsockopt(), which comes here.
long syscall(long number, ...) noexcept {
    std::array<long, 6> word{};
    va_list arguments;
    va_start(arguments, number);
    for (long& each : word) {
        each = va_arg(arguments, long);
    }
    va_end(arguments);
    const auto small = [&word](std::size_t at) { return static_cast<int>(word[at]); };
    if (number == SYS_futex && Thread::running != nullptr) {
        return futex(reinterpret_cast<int*>(word[0]),
                     small(1),
                     small(2),
                     reinterpret_cast<timespec*>(word[3]));
    }
    if (number == SYS_setsockopt && is_simulated(small(0))) {
        file_of<Socket>(small(0)).options[{small(1), small(2)}] = *reinterpret_cast<int*>(word[3]);
        return 0;
    }
    return real_call<long>(number, word[0], word[1], word[2], word[3], word[4], word[5]);
}

// --- processors: each host has the same, and the simulator keeps its own ---

int sched_getaffinity(pid_t /*pid*/, std::size_t bytes, cpu_set_t* cpus) noexcept {
    std::memset(cpus, 0, bytes);
    for (int cpu = 0; cpu < kCpus; ++cpu) {
        CPU_SET(cpu, cpus);
    }
    return 0;
}

int pthread_setaffinity_np(pthread_t /*thread*/,
                           std::size_t /*bytes*/,
                           const cpu_set_t* /*cpus*/) noexcept {
    return 0;
}

int pthread_setschedparam(pthread_t /*thread*/,
                          int /*policy*/,
                          const sched_param* /*values*/) noexcept {
    return 0;
}

int pthread_setname_np(pthread_t /*thread*/, const char* /*name*/) noexcept {
    return 0;
}

int setpriority(__priority_which_t /*which*/, id_t /*who*/, int /*nice*/) noexcept {
    return 0;
}

// --- processes and signals ---

pid_t getpid() noexcept {
    return Thread::running == nullptr ? real_call(SYS_getpid) : Process::running().pid();
}

// Routers poll their memory limits. Those of the real process do not apply to them.
int getrlimit64(__rlimit_resource_t resource, rlimit64* limit) noexcept {
    *limit = {RLIM_INFINITY, RLIM_INFINITY};
    return Thread::running != nullptr && (resource == RLIMIT_AS || resource == RLIMIT_DATA)
               ? 0
               : real_call(SYS_prlimit64, 0, static_cast<int>(resource), 0L, limit);
}

long __real_sysconf(int name);

// Simulated descriptors have high numbers, which the C client would take for a shortage.
long __wrap_sysconf(int name) {
    return Thread::running != nullptr && name == _SC_OPEN_MAX ? 16 * Process::kFirstDescriptor
                                                              : __real_sysconf(name);
}

// A socket router would turn off transparent hugepages for the whole simulator.
int prctl(int option, ...) noexcept {
    std::array<long, 4> word{};
    va_list arguments;
    va_start(arguments, option);
    for (long& each : word) {
        each = va_arg(arguments, long);
    }
    va_end(arguments);
    return option == PR_SET_THP_DISABLE
               ? 0
               : real_call(SYS_prctl, option, word[0], word[1], word[2], word[3]);
}

void _Exit(int status) noexcept {
    if (Thread::running != nullptr) {
        Process::running().exit(status);
    }
    _exit(status);
}

int pthread_sigmask(int /*how*/, const sigset_t* /*set*/, sigset_t* before) noexcept {
    return before == nullptr ? 0 : sigemptyset(before);
}

int signalfd(int /*fd*/, const sigset_t* /*set*/, int /*flags*/) noexcept {
    return Process::running().open_signals();
}

int sigpending(sigset_t* set) noexcept {
    sigemptyset(set);
    for (const int number : Process::running().pending_signals()) {
        sigaddset(set, number);
    }
    return 0;
}

// --- random numbers ---

ssize_t getrandom(void* to, std::size_t bytes, unsigned /*flags*/) {
    std::generate_n(static_cast<std::uint8_t*>(to), bytes, [] {
        return static_cast<std::uint8_t>(dice().word());
    });
    return static_cast<ssize_t>(bytes);
}

int getentropy(void* to, std::size_t bytes) {
    return getrandom(to, bytes, 0) < 0 ? -1 : 0;
}

// OpenSSL would mix addresses into the seed.
int RAND_priv_bytes(unsigned char* to, int bytes) {
    return getentropy(to, static_cast<std::size_t>(bytes)) == 0 ? 1 : 0;
}

}  // extern "C"
