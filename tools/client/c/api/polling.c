/* SPDX-License-Identifier: BSD-3-Clause */
/* Who watches the socket and the time: the agent's thread, or a thread of the program that waits.
 *
 * A caller that waits borrows the socket, so what it waits for wakes no other thread. When its call
 * returns, the socket stays lent for a moment, because most programs soon wait again. The alarm of
 * the agent's thread ends the loan if they do not. Changing the alarm or the thread's set of
 * descriptors does not wake the thread. */
#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>

#include "api/agent.h"

enum { NO_SOCKET = 2 }; /* in the data of an event, where a socket has its index */

enum {
    SPIN_US = 60,    /* at most, and only if the previous wait was shorter */
    SPIN_PAUSE = 16, /* times what a spin has wasted, until the next one */
};

static const uint64_t kSpinPauseMax = 1000 * MS;
static const uint64_t kLoan = 1 * MS; /* after a caller has last read the socket */
/* For an agent that expects nothing but answers. An alarm behind the kernel's next tick is cheap.
 */
static const uint64_t kLongLoan = 5 * MS;
/* A caller that is this late is held up, perhaps in a signal handler. The thread stands in. */
static const uint64_t kAbsent = 50 * MS;
static const uint64_t kSoon = 100;       /* a needless alarm is put off when it is this near */
static const uint64_t kQuiet = 100 * MS; /* without a datagram; then a caller stops reading */
static const uint64_t kSlice = 20 * MS; /* then it looks whether the signal handlers have changed */

static bool control(
    const struct polling* polling, int change, int fd, uint32_t events, unsigned data) {
    return epoll_ctl(polling->set, change, fd, &(struct epoll_event){events, {.u32 = data}}) == 0;
}

static bool watch_socket(void* context, unsigned index) {
    ph_agent* const agent = context;
    agent->polling.events[index] = EPOLLIN;
    return control(
        &agent->polling, EPOLL_CTL_ADD, agent->transport.channel[index].fd, EPOLLIN, index);
}

static void unwatch_socket(void* context, unsigned index) {
    ph_agent* const agent = context;
    control(&agent->polling, EPOLL_CTL_DEL, agent->transport.channel[index].fd, 0, index);
}

static void socket_changed(void* agent) {
    polling_rouse(agent); /* the caller may be polling the previous socket */
}

static void lookup_done(void* context) {
    const ph_agent* const agent = context;
    signal_fd(agent->wake);
}

bool polling_open(ph_agent* agent, const char* routers, uint16_t port) {
    const struct transport_owner owner = {
        unwatch_socket, watch_socket, socket_changed, lookup_done, agent};
    struct polling* const polling = &agent->polling;
    polling->set = epoll_create1(EPOLL_CLOEXEC);
    polling->alarm = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    agent->wake = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    polling->spin = setting("POSTHASTE_SPIN_US", 0, SPIN_US);
    polling->last_wait = SPIN_US;
    polling->alarm_at = polling->due_at = polling->stage_at = NEVER;
    return polling->set >= 0 && polling->alarm >= 0 && agent->wake >= 0 &&
           control(polling, EPOLL_CTL_ADD, polling->alarm, EPOLLIN | EPOLLET, NO_SOCKET) &&
           control(polling, EPOLL_CTL_ADD, agent->wake, EPOLLIN | EPOLLET, NO_SOCKET) &&
           transport_open(&agent->transport, agent->core, routers, port, &owner) &&
           watch_socket(agent, 0) && watch_socket(agent, 1);
}

void polling_close(ph_agent* agent) {
    close_fd(&agent->polling.set);
    close_fd(&agent->polling.alarm);
    close_fd(&agent->wake);
}

/* --- the agent's thread --- */

void polling_sockets(ph_agent* agent) {
    struct polling* const polling = &agent->polling;
    for (unsigned i = 0; i < 2; ++i) {
        const bool joined = i == agent->transport.joined;
        const uint32_t events = (joined && polling->lent ? 0U : (uint32_t)EPOLLIN) |
                                (joined && agent->transport.awaits_room ? (uint32_t)EPOLLOUT : 0U);
        if (events != polling->events[i]) {
            polling->events[i] = events;
            control(polling, EPOLL_CTL_MOD, agent->transport.channel[i].fd, events, i);
        }
    }
}

/* An alarm that is too early does no harm. It is put off only if it would ring before `horizon`. */
static void arrange(ph_agent* agent, uint64_t horizon) {
    struct polling* const polling = &agent->polling;
    uint64_t at = polling->stage_at;
    if (polling->reader == NULL) {
        at = earlier(at, earlier(polling->due_at, polling->lent ? polling->lent_until : NEVER));
    } else if (polling->due_at < polling->reader_until) {
        at = earlier(at, polling->due_at);
    } else {
        at = earlier(at, later(polling->reader_until, kAbsent));
    }
    if (at < polling->alarm_at || (at > polling->alarm_at && polling->alarm_at < horizon)) {
        const struct itimerspec when = {.it_value = time_of(at != NEVER ? latest(at, 1) : 0)};
        polling->alarm_at = at;
        timerfd_settime(polling->alarm, TFD_TIMER_ABSTIME, &when, NULL);
    }
    polling_sockets(agent);
}

void polling_plan(ph_agent* agent, uint64_t now) {
    arrange(agent, now + kSoon);
}

void wake_at(ph_agent* agent, uint64_t at) {
    agent->polling.due_at = earlier(agent->polling.due_at, at);
    arrange(agent, 0);
}

static void read_ready(ph_agent* agent, const struct epoll_event* event, int count) {
    for (int i = 0; i < count; ++i) {
        if (event[i].data.u32 != NO_SOCKET && (event[i].events & ~(uint32_t)EPOLLOUT) != 0) {
            transport_read_channel(&agent->transport, event[i].data.u32);
        }
    }
}

void polling_sleep(ph_agent* agent) {
    struct polling* const polling = &agent->polling;
    struct epoll_event event[4];
    pthread_mutex_unlock(&agent->lock);
    int count;
    do { /* after SIGSTOP, what has come is read before a timer takes it for lost */
        count = epoll_wait(polling->set, event, sizeof event / sizeof *event, -1);
    } while (count < 0 && errno == EINTR);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    polling->alarm_at = polling->alarm_at > now ? polling->alarm_at : NEVER;
    if (polling->lent && polling->reader == NULL) {
        polling->lent = now < polling->lent_until;
        transport_read(&agent->transport);
    } else if (polling->lent && now >= later(polling->reader_until, kAbsent)) {
        polling->lent = false;
        polling->reader_until = NEVER;
        transport_read(&agent->transport);
    }
    read_ready(agent, event, count);
}

void polling_read(ph_agent* agent) {
    struct epoll_event event[4];
    read_ready(
        agent, event, epoll_wait(agent->polling.set, event, sizeof event / sizeof *event, 0));
}

/* --- the program's threads --- */

/* Whether nobody else needs a datagram at once. */
static bool may_keep(const ph_agent* agent) {
    return agent->polling.sleepers == 0 && agent->ready < 0;
}

void polling_recall(ph_agent* agent) {
    agent->polling.lent &= agent->polling.reader != NULL;
    arrange(agent, 0);
}

uint64_t read_in_passing(ph_agent* agent) {
    struct polling* const polling = &agent->polling;
    if (polling->reader != NULL || !may_keep(agent)) {
        return now_us();
    }
    polling->lent = true;
    const int before = hold_cancel();
    const uint64_t now = transport_read(&agent->transport);
    allow_cancel(before);
    polling->lent_until = now + kLoan;
    return now;
}

/* One wait of a caller that reads. */
struct turn {
    ph_agent* agent;
    unsigned handlers;
    /* While the thread is awake, it blocks signals. Else one could pass without ending the call. */
    bool masked;
    sigset_t mask; /* the program's */
    int cancel_state;
    /* Not in poll_for(), as ASan misjudges a frame that cancellation has skipped. */
    struct timespec wait;
    uint64_t now, heard_at;
    uint64_t wasted; /* by the last spin, if nothing came in time */
};

static void end_turn(struct turn* turn) {
    struct polling* const polling = &turn->agent->polling;
    const bool only_asks =
        polling->reader->topic == FOR_ANSWER && turn->agent->core->offers.wanted.count == 0;
    polling->reader = NULL;
    polling->lent = may_keep(turn->agent);
    polling->lent_until = turn->now + (only_asks ? kLongLoan : kLoan);
    polling_plan(turn->agent, turn->now);
}

/* False: the handlers are of both kinds, so only the semaphore can tell what a signal means. */
static bool prepare_signals(struct turn* turn) {
    turn->handlers = signal_handlers(turn->now);
    if (turn->handlers == INTERRUPTING && !turn->masked) {
        sigset_t all;
        sigfillset(&all);
        turn->masked = pthread_sigmask(SIG_BLOCK, &all, &turn->mask) == 0;
    }
    return turn->handlers != (INTERRUPTING | RESTARTING);
}

static void cancelled(void* argument) {
    struct turn* const turn = argument;
    pthread_mutex_lock(&turn->agent->lock);
    end_turn(turn);
    pthread_mutex_unlock(&turn->agent->lock);
}

/* Returns like ppoll(). */
static int poll_for(struct turn* turn, struct pollfd* ready, uint64_t time) {
    turn->wait = time_of(time);
    return ppoll(ready, 2, &turn->wait, turn->masked ? &turn->mask : NULL);
}

/* Waking a processor that sleeps takes longer than a round trip on one machine. So the caller stays
 * awake for a moment, but lets all other threads go first. */
static int spin(struct turn* turn, struct pollfd* ready, uint64_t time) {
    int count = 0;
    uint64_t spent = 0;
    while (spent < time && (count = poll_for(turn, ready, 0)) == 0) {
        sched_yield();
        spent = now_us() - turn->now;
    }
    turn->wasted = spent >= time ? spent : 0;
    return count;
}

/* The only place where the thread can be cancelled, since it has no lock there. False: a signal. */
static bool poll_unlocked(struct turn* turn, struct pollfd* ready, uint64_t time, uint64_t awake) {
    volatile bool signalled = false;
    pthread_mutex_unlock(&turn->agent->lock);
    pthread_cleanup_push(cancelled, turn);
    allow_cancel(turn->cancel_state);
    int count = spin(turn, ready, awake);
    count = count != 0 ? count : poll_for(turn, ready, time - earlier(time, turn->wasted));
    signalled = count < 0 && errno == EINTR;
    hold_cancel();
    pthread_cleanup_pop(0);
    pthread_mutex_lock(&turn->agent->lock);
    return !signalled;
}

/* Sleeps until a datagram comes or something is due, and does the work. False: a signal came. */
static bool sleep_and_work(struct turn* turn, uint64_t longest) {
    ph_agent* const agent = turn->agent;
    struct polling* const polling = &agent->polling;
    const unsigned index = agent->transport.joined;
    struct pollfd ready[] = {{.fd = agent->transport.channel[index].fd, .events = POLLIN},
                             {.fd = agent->wake, .events = POLLIN}};
    polling->lent = true;
    polling->reader_until = latest(turn->now, earlier(polling->due_at, turn->now + longest));
    arrange(agent, turn->now + kSoon + 2 * polling->last_wait);
    polling->reader_sleeps = true;
    const uint64_t time = polling->reader_until - turn->now;
    const bool spins = polling->last_wait < polling->spin && turn->now >= polling->spin_at;
    const bool calm = poll_unlocked(turn, ready, time, spins ? earlier(polling->spin, time) : 0);
    if (turn->wasted != 0) {
        polling->spin_at = turn->now + earlier(SPIN_PAUSE * turn->wasted, kSpinPauseMax);
    }
    polling->reader_sleeps = false;
    if (ready[1].revents != 0) {
        clear_fd(agent->wake);
    }
    if (ready[0].revents != 0) {
        turn->now = turn->heard_at = transport_read_channel(&agent->transport, index);
    } else {
        turn->now = now_us();
    }
    work(agent, turn->now);
    return calm;
}

bool read_until_woken(struct waiter* waiter) {
    ph_agent* const agent = waiter->agent;
    struct polling* const polling = &agent->polling;
    const bool heeds_signals = agent->interruptible && !waiter->ignores_signals;
    const uint64_t begun = now_us();
    struct turn turn;
    turn.agent = agent;
    turn.masked = false;
    turn.now = turn.heard_at = begun;
    bool calm = true;
    turn.cancel_state = hold_cancel();
    polling->reader = waiter;
    if (waiter->settles) {
        polling->lent = true;
        polling->reader_until = begun;
        polling->due_at = NEVER; /* until work() has found it */
        arrange(agent, begun + kSoon + 2 * polling->last_wait);
        work(agent, begun);
        turn.now = now_us();
    }
    const uint64_t waits_from = turn.now;
    while (calm && waiter->listed && turn.now < turn.heard_at + kQuiet &&
           (!heeds_signals || prepare_signals(&turn))) {
        calm = sleep_and_work(&turn, heeds_signals ? kSlice : kQuiet) || !heeds_signals ||
               !signal_interrupts(turn.handlers);
    }
    polling->last_wait = turn.now - waits_from;
    end_turn(&turn);
    if (turn.masked) { /* without the lock, as a handler may run now */
        pthread_mutex_unlock(&agent->lock);
        pthread_sigmask(SIG_SETMASK, &turn.mask, NULL);
        pthread_mutex_lock(&agent->lock);
    }
    allow_cancel(turn.cancel_state);
    return calm;
}

void polling_rouse(ph_agent* agent) {
    if (agent->polling.reader != NULL && agent->polling.reader_sleeps) {
        agent->polling.reader_sleeps = false;
        signal_fd(agent->wake);
    }
}
