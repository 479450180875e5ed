/* SPDX-License-Identifier: BSD-3-Clause */
/* A thread of the application that waits in a call reads the socket meanwhile: see alarm.c. */
#include <errno.h>
#include <sched.h>

#include "host/agent/agent.h"

/* A busy-wait in which nothing arrived suspends busy-waiting for this many times its duration. */
enum { SPIN_PAUSE = 16 };

/* After a request of an agent without offers, the agent's thread may leave the socket alone for
 * this many times the request's wait, at most kQuiet, so that a loop of requests seldom has to
 * reset its timer. */
enum { GRACE_WAITS = 8 };

static const uint64_t kSpinPauseMax = 1000 * MS;
/* After a request by an agent without offers, the agent's thread leaves the socket to the calling
 * thread for at least this long. The time is this long because a timer is cheap to set if it
 * expires after the kernel's next tick. */
static const uint64_t kLongGrace = 5 * MS;
/* After this long without a datagram, a waiting application thread leaves the socket to the agent's
 * thread and sleeps on a semaphore. */
static const uint64_t kQuiet = 100 * MS;
/* Longest single poll of an interruptible call. Between polls, the installed signal handlers are
 * checked again. */
static const uint64_t kSlice = 20 * MS;

/* If more threads of the process than this wait for replies, those with slow requests call
 * sched_yield() so that providers can run. This cuts p99 latency; see begin_call(). */
enum { MANY_CALLERS = 32 };

static const uint64_t kSlowCall = 10 * MS;
static atomic_uint waiting_callers; /* threads of the process that poll a socket for a reply */

/* State of an application thread while it waits in a call and reads the socket. */
struct reader {
    ph_agent* agent;
    unsigned handlers;
    /* The thread blocks signals except while it polls. Otherwise a handler could run between two
     * polls, unnoticed, and the waiting call would not return PH_INTERRUPTED. */
    bool masked;
    sigset_t mask; /* the application's signal mask, to restore */
    int cancel_state;
    struct system_wait wait;
    uint64_t now, heard_at;
    uint64_t wasted; /* duration of the last spin if nothing arrived, else 0 */
    bool yields;     /* call sched_yield() once before the first sleep */
};

/* Decides whether this caller yields the CPU before it sleeps. A provider needs far more CPU time
 * than each of its callers, but the scheduler gives all threads equal shares. On an overloaded host
 * the provider thus waits in the run queue while the callers of other providers run repeatedly. A
 * caller that yields lets the provider run first. A yield can also lose a time slice to an
 * unrelated process, so callers do not yield if they are few or their calls are fast. */
static void begin_call(struct reader* reader) {
    const ph_agent* const agent = reader->agent;
    const bool is_fast = agent->polling.call_was_fast && agent->core->deliveries.busy_timeout == 0;
    reader->yields = ++waiting_callers > MANY_CALLERS && !is_fast;
}

static void end_reading(struct reader* reader) {
    struct polling* const polling = &reader->agent->polling;
    const bool only_asks =
        polling->reader->topic == FOR_REPLY && reader->agent->core->offers.wanted.count == 0;
    if (polling->reader->topic == FOR_REPLY) {
        --waiting_callers;
        polling->call_was_fast = polling->last_wait < kSlowCall;
    }
    polling->reader = NULL;
    polling->callers_read = allows_grace(reader->agent);
    const uint64_t waits = polling->last_wait < kQuiet ? GRACE_WAITS * polling->last_wait : 0;
    polling->grace_until =
        reader->now + (only_asks ? max_u64(kLongGrace, min_u64(waits, kQuiet)) : GRACE_US);
    alarm_update(reader->agent, reader->now);
}

/* Blocks signals between polls if the process has handlers and none has SA_RESTART. Returns false
 * if there are handlers with and without SA_RESTART. The thread must then wait on its semaphore,
 * because a poll fails with EINTR for both kinds. */
static bool prepare_signals(struct reader* reader) {
    reader->handlers = signal_handlers(reader->now);
    if (reader->handlers == INTERRUPTING && !reader->masked) {
        sigset_t all;
        sigfillset(&all);
        reader->masked = pthread_sigmask(SIG_BLOCK, &all, &reader->mask) == 0;
    }
    return reader->handlers != (INTERRUPTING | RESTARTING);
}

static void cancelled(void* argument) {
    struct reader* const reader = argument;
    pthread_mutex_lock(&reader->agent->lock);
    end_reading(reader);
    pthread_mutex_unlock(&reader->agent->lock);
}

/* Returns like ppoll(). */
static int poll_for(struct reader* reader, uint64_t time) {
    reader->wait.time = time_of(time);
    return system_wait(&reader->wait, reader->masked ? &reader->mask : NULL);
}

/* Busy-waits for up to `time`, yielding to other threads, because waking a sleeping CPU takes
 * longer than the RTT within one machine. Returns like ppoll(). */
static int spin(struct reader* reader, uint64_t time) {
    int count = 0;
    uint64_t spent = 0;
    while (spent < time && (count = poll_for(reader, 0)) == 0) {
        sched_yield();
        spent = now_us() - reader->now;
    }
    reader->wasted = spent >= time ? spent : 0;
    return count;
}

/* Polls for up to `time` without the lock, busy-waiting for the first `awake` microseconds. This is
 * the only place where a reader can be cancelled. Returns false if a signal interrupted the
 * wait. */
static bool poll_unlocked(struct reader* reader, uint64_t time, uint64_t awake) {
    volatile bool signalled = false;
    pthread_mutex_unlock(&reader->agent->lock);
    pthread_cleanup_push(cancelled, reader);
    allow_cancel(reader->cancel_state);
    if (reader->yields) {
        reader->yields = false;
        sched_yield();
    }
    int count = spin(reader, awake);
    count = count != 0 ? count : poll_for(reader, time - min_u64(time, reader->wasted));
    signalled = count < 0 && errno == EINTR;
    hold_cancel();
    pthread_cleanup_pop(0);
    pthread_mutex_lock(&reader->agent->lock);
    return !signalled;
}

/* Sleeps until a datagram arrives or a timer is due, but at most `longest` microseconds, and then
 * runs the core. Returns false if a signal interrupted the sleep. */
static bool sleep_and_work(struct reader* reader, uint64_t longest) {
    ph_agent* const agent = reader->agent;
    struct polling* const polling = &agent->polling;
    const unsigned index = agent->transport.joined;
    struct pollfd* const ready = reader->wait.ready;
    ready[0] = (struct pollfd){.fd = transport_fd(&agent->transport), .events = POLLIN};
    ready[1] = (struct pollfd){.fd = agent->transport.poller.reader.fd, .events = POLLIN};
    polling->callers_read = true;
    polling->reader_until = max_u64(reader->now, min_u64(polling->due_at, reader->now + longest));
    alarm_set(agent, reader->now + ALARM_NEAR_US + 2 * polling->last_wait);
    polling->reader_sleeps = true;
    const uint64_t time = polling->reader_until - reader->now;
    const bool spins = polling->last_wait < polling->spin && reader->now >= polling->spin_at;
    const bool uninterrupted =
        poll_unlocked(reader, time, spins ? min_u64(polling->spin, time) : 0);
    if (reader->wasted != 0) {
        polling->spin_at = reader->now + min_u64(SPIN_PAUSE * reader->wasted, kSpinPauseMax);
    }
    polling->reader_sleeps = false;
    if (ready[1].revents != 0) {
        wakeup_clear(&agent->transport.poller.reader);
    }
    if (ready[0].revents != 0) {
        reader->now = reader->heard_at = transport_read_channel(&agent->transport, index);
    } else {
        reader->now = now_us();
    }
    agent_work_without_alarm(agent, reader->now);
    return uninterrupted;
}

bool read_until_woken(struct waiter* waiter) {
    ph_agent* const agent = waiter->agent;
    struct polling* const polling = &agent->polling;
    const bool heeds_signals = agent->interruptible && !waiter->ignores_signals;
    const uint64_t begun = now_us();
    struct reader reader;
    reader.agent = agent;
    reader.masked = reader.yields = false;
    reader.now = reader.heard_at = begun;
    bool uninterrupted = true;
    reader.cancel_state = hold_cancel();
    assert(polling->reader == NULL);
    polling->reader = waiter;
    if (waiter->topic == FOR_REPLY) {
        begin_call(&reader);
    }
    if (waiter->has_work) {
        polling->callers_read = true;
        polling->reader_until = begun;
        polling->due_at = NEVER; /* until agent_work_without_alarm() computes it */
        alarm_set(agent, begun + ALARM_NEAR_US + 2 * polling->last_wait);
        agent_work_without_alarm(agent, begun);
        reader.now = now_us();
    }
    const uint64_t waits_from = reader.now;
    while (uninterrupted && waiter->listed && reader.now < reader.heard_at + kQuiet &&
           (!heeds_signals || prepare_signals(&reader))) {
        uninterrupted = sleep_and_work(&reader, heeds_signals ? kSlice : kQuiet) ||
                        !heeds_signals || !signal_interrupts(reader.handlers);
    }
    polling->last_wait = reader.now - waits_from;
    end_reading(&reader);
    /* Unblock signals without the lock, since a pending handler runs at once. */
    if (reader.masked) {
        pthread_mutex_unlock(&agent->lock);
        pthread_sigmask(SIG_SETMASK, &reader.mask, NULL);
        pthread_mutex_lock(&agent->lock);
    }
    allow_cancel(reader.cancel_state);
    return uninterrupted;
}
