/* SPDX-License-Identifier: BSD-3-Clause */
/* An agent with sockets and a thread. The thread keeps the registration while the program does
 * something else. Each file of this folder calls only those that are listed before it below. */
#pragma once

#include <limits.h>

#include "host/transport.h"

enum {
    QUEUE_BYTES = 56 << 10, /* its messages make about one train */
    FOLLOWS_US = 20,        /* a message that comes so soon after the last call waits for others */
    FIRST_LINGER_US = 50,   /* for so long, until the queue has been filled once */
    LINGER_US = 200,
    ALARM_NEAR_US = 100, /* a needless alarm is put off when it is this near */
    GRACE_US = 1000, /* after a caller has read the socket, the agent's thread leaves it alone */
    READER_LATE_US = 50000, /* then a caller is held up, perhaps in a signal handler */
    SPIN_US = 60, /* that a caller stays awake at most, and only if its previous wait was shorter */
};

enum topic {
    FOR_REPLY,  /* with the waiter's ticket */
    FOR_ROUTER, /* its answer to a change of the offers */
    FOR_STATE,
    FOR_MESSAGE,
    FOR_ROOM,
    FOR_CHANGE, /* of the state, or nothing is on its way any more */
};

/* A thread of the program that waits in a call. */
struct waiter {
    struct waiter* next;
    ph_agent* agent;
    enum topic topic;
    uint64_t ticket;
    uint64_t deadline;
    bool ignores_signals;
    /* waiter_sleep() does it, when the agent's thread can no longer get in the way. */
    bool has_work;
    bool listed;  /* it has not been woken */
    bool sleeps;  /* on the semaphore, which is open only then */
    bool counted; /* among the sleepers */
    struct semaphore woken;
    ph_error error; /* with the ticket */
    ph_message* reply;
    struct event_detail detail;
};

/* Messages that the core has not got yet. With them, ph_send() seldom takes the lock that the
 * thread needs for each datagram. */
struct send_queue {
    ph_address to;
    ph_flags flags;
    uint64_t called_at; /* the end of the last call that found the queue empty or full */
    size_t used;
    uint8_t* bytes; /* the length of each, and its data; NULL until the first one */
};

/* See alarm.c. */
struct polling {
    uint64_t due_at;       /* of the next agent_work_without_alarm() */
    uint64_t flush_at;     /* then the agent's thread flushes the send queue */
    bool callers_read;     /* that thread does not watch the socket for messages */
    uint64_t grace_until;  /* unless a caller reads it again */
    struct waiter* reader; /* the caller that watches it now */
    bool reader_sleeps;
    uint64_t reader_until;  /* then it wakes by itself */
    uint64_t last_wait;     /* for how long the previous one has waited */
    uint64_t spin, spin_at; /* for how long it may stay awake, and from when on */
    unsigned sleepers;      /* callers that wait, and do not read */
    bool call_was_fast;     /* the last wait for an answer; false before the first */
};

enum { STATES_MAX = 16 };

/* The thread that calls the function of ph_on_state(), and the changes that wait for it. */
struct observer {
    ph_state_changed* changed;
    void* context;
    pthread_t thread;
    ph_event event[STATES_MAX];
    unsigned added, taken;
    bool ends;
};

/* Pending calls of ph_identity.notify. See notifier.c. */
struct notifier {
    void (*notify)(void* context, ph_error what, const char* text);
    void* context;
    struct link queue;
    unsigned queued;
    pthread_cond_t changed;
    pthread_t thread;
    bool has_thread, in_callback, stopping;
    /* A final state is published only after the program has been given its reason. */
    bool has_deferred_state;
    ph_event deferred_state;
};

struct ph_agent {
    ph_core* core; /* of the transport */
    struct transport transport;
    bool interruptible;
    struct wakeup ready;  /* readable while messages wait; closed until ph_fd() */
    atomic_bool is_ready; /* as `ready` says, or would */
    pthread_t thread;

    pthread_mutex_t queue_lock; /* taken before `lock` */
    struct send_queue queue;
    pthread_mutex_t lock; /* of everything below, and of the core */
    atomic_bool full;     /* very much is on its way */
    atomic_bool ended;
    atomic_bool polled;       /* the program has called ph_fd() */
    atomic_bool ending;       /* only answers are sent; set with `queue_lock`, too */
    atomic_bool holds_back;   /* messages may wait for others, in the send queue or in packs */
    bool has_taken;           /* there are messages in `taken` */
    pthread_mutex_t taking;   /* of `taken`, so that receiving threads seldom take the other lock */
    struct stored_list taken; /* the rest of the core's last batch */
    struct waiter* waiters;
    struct observer observer;
    struct notifier notifier;
    uint64_t alarm_at; /* no waiter has an earlier deadline */
    struct polling polling;
    uint64_t replied_at;
    ph_state state;
    ph_error cause; /* of the state */
    bool closing;   /* the thread ends */
};

static inline bool is_open(ph_agent* agent) {
    return !atomic_load(&agent->ended) && !atomic_load(&agent->ending);
}

static inline uint64_t timeout_of(int timeout_ms) {
    return timeout_ms < 0 ? NEVER : (uint64_t)timeout_ms * MS;
}

static inline uint64_t deadline_in(int timeout_ms) {
    return timeout_ms < 0 ? NEVER : add_saturating(now_us(), (uint64_t)timeout_ms * MS);
}

static inline int ms_until(uint64_t deadline) {
    if (deadline == NEVER) {
        return -1;
    }
    const uint64_t now = now_us();
    return deadline > now ? (int)min_u64((deadline - now + MS - 1) / MS, INT_MAX) : 0;
}

/* --- signals.c --- */
enum { INTERRUPTING = 1, RESTARTING = 2 };

/* The kinds that the process has, or had a few milliseconds ago. */
unsigned signal_handlers(uint64_t now);
/* A handler has run. Returns whether it may have been one without SA_RESTART. */
bool signal_interrupts(unsigned handlers_before);

/* --- alarm.c: with the lock --- */
/* Tells the poller what the agent's thread is to wake for. An alarm that is too early does no harm.
 * It is put off only if it would ring before `horizon`. */
void alarm_set(ph_agent* agent, uint64_t horizon);
/* Has the agent's work done at this time, or before. */
void wake_at(ph_agent* agent, uint64_t at);
/* The agent's thread watches the socket for messages again, unless a caller does. */
void end_grace(ph_agent* agent);

static inline void alarm_update(ph_agent* agent, uint64_t now) {
    alarm_set(agent, now + ALARM_NEAR_US);
}

/* Whether the socket may stay unwatched after a call, since no thread needs a datagram at once. */
static inline bool allows_grace(const ph_agent* agent) {
    return agent->polling.sleepers == 0 && agent->ready.fd < 0;
}

/* --- waiters.c: with the lock --- */
void waiter_add(ph_agent* agent, struct waiter* waiter);
/* Called once for each added waiter, whether or not it was woken. */
void waiter_remove(struct waiter* waiter);
void waiters_wake(ph_agent* agent, enum topic topic);
/* Wakes those that wait for an answer or a change. Takes over the event's message. */
void waiters_pass_reply(ph_agent* agent, const ph_event* event, const struct event_detail* detail);
/* Wakes those whose deadline has passed. Returns when to do it again. */
uint64_t waiters_due(ph_agent* agent, uint64_t now);

/* --- work.c: with the lock --- */
/* Queues the agent's state for the function of ph_on_state(). */
void observer_queue_state(ph_agent* agent);
/* Publishes the state that was waiting for the notifier, if any. */
void agent_publish_deferred_state(ph_agent* agent);
/* Tells the threads that wait, and ph_fd(), whether there are messages. */
void agent_note_messages(ph_agent* agent);
/* Does what is due, sends, wakes the waiters, and notes when to do it again. */
void agent_work_without_alarm(ph_agent* agent, uint64_t now);
/* The same, and sets the alarm. It follows each use of the core by a thread of the program. */
void agent_work(ph_agent* agent, uint64_t now);
/* The program waits until all is reported, so receivers are to report at once. */
void hurry_acks(ph_agent* agent);
/* Reads the socket in a call that does not wait, unless another thread needs its datagrams. Returns
 * the time. agent_work() must follow. */
uint64_t agent_read(ph_agent* agent);

/* --- notifier.c --- */
/* Returns a copy of the identity, which may be NULL, whose notices go through the notifier. */
ph_identity notifier_open(ph_agent* agent, const ph_identity* identity);
/* Delivers all pending notices. Called with the lock, which it releases during each callback. */
void notifier_flush(ph_agent* agent);
/* Flushes, and joins the thread. Called without the lock, once no thread uses the core. */
void notifier_close(ph_agent* agent);

/* --- send_queue.c: without the lock --- */
/* Sends at once, or queues the message if it closely follows another one. */
ph_error queue_send(
    ph_agent* agent, const ph_address* to, const void* data, size_t bytes, ph_flags flags);
/* Gives the queued messages to the core. With `queue_lock`. */
ph_error queue_flush_locked(ph_agent* agent);
/* Before other messages, so that all keep their order. */
void queue_flush(ph_agent* agent);
/* The program is about to wait, so no further message will join those that wait for one. */
void send_held_back(ph_agent* agent);

/* --- reader.c: with the lock --- */
/* Does the work of the agent's thread until the waiter is woken, or until it had better sleep on
 * its semaphore. Gives up the lock meanwhile. False: a signal came first. */
bool read_until_woken(struct waiter* waiter);

/* --- waiting.c: with the lock --- */
/* Gives up the lock until the waiter is woken, and removes it. False: a signal came first. */
bool waiter_sleep(struct waiter* waiter);
/* Adds a waiter and lets it sleep. PH_OK: look again whether the wait is over. PH_NO_ANSWER: the
 * deadline has passed. Or PH_INTERRUPTED. */
ph_error await(ph_agent* agent, enum topic topic, uint64_t deadline);
ph_error await_despite_signals(ph_agent* agent, enum topic topic, uint64_t deadline);
/* Waits while very much is on its way to the destination. Returns like await(). */
ph_error await_room(ph_agent* agent, const ph_address* to, uint64_t deadline);

/* --- threads.c: without the lock --- */
/* Opens the sockets and starts the agent's thread. NULL: see errno. */
ph_agent* agent_start(const char* routers,
                      const ph_options* options,
                      const ph_identity* identity,
                      bool interruptible);
/* Starts the thread that calls the function of ph_on_state(). */
ph_error observer_start(ph_agent* agent, ph_state_changed* changed, void* context);
/* Waits until the program has been told of all states, ends the threads, and frees the agent. */
void agent_stop(ph_agent* agent);
