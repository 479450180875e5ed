/* SPDX-License-Identifier: BSD-3-Clause */
/* The state of an agent with a socket, and what the files of ph_agent share. */
#pragma once

#include <semaphore.h>
#include <sys/eventfd.h>

#include "host/transport.h"

enum {
    STAGE_BYTES = 56 << 10, /* its messages make about one train */
    STAGE_US = 200,         /* a message that follows another one sooner waits for others */
    OPEN_MS = 10000,
    ADDRESS_MS = 1250, /* a silent router is left after 1 s */
    SILENCE_MS =
        3000, /* without progress; then ph_end() gives up. A change of routers is shorter */
    DEREGISTER_MS = 2000,
};

enum topic {
    FOR_ANSWER, /* with the waiter's ticket */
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
    bool settles; /* waiter_sleep() does, when the agent's thread can no longer get in the way */
    bool listed;  /* it has not been woken */
    bool counted; /* among the sleepers */
    sem_t woken;
    ph_error error; /* with the ticket */
    ph_message* answer;
};

/* Messages that the core has not got yet. With them, ph_send() seldom takes the lock that the
 * thread needs for each datagram. */
struct stage {
    ph_address to;
    ph_flags flags;
    uint64_t sent_at;
    size_t used;
    uint8_t* bytes; /* the length of each, and its data; NULL until the first one */
};

/* See polling.c. */
struct polling {
    int set;            /* the epoll instance of the agent's thread */
    uint32_t events[2]; /* of the sockets in it */
    int alarm;          /* a timerfd in it */
    uint64_t alarm_at;
    uint64_t due_at;       /* of the next work() */
    uint64_t stage_at;     /* then the agent's thread sends what is on the stage */
    bool lent;             /* that thread does not watch the socket for messages */
    uint64_t lent_until;   /* unless a caller reads it again */
    struct waiter* reader; /* the caller that watches it now */
    bool reader_sleeps;
    uint64_t reader_until;  /* then it wakes by itself */
    uint64_t last_wait;     /* for how long the previous one has waited */
    uint64_t spin, spin_at; /* for how long it may stay awake, and from when on */
    unsigned sleepers;      /* callers that wait, and do not read */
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

struct ph_agent {
    ph_core* core;
    ph_agent* next_open; /* in this process */
    bool forked; /* this is the copy in a child: it has no thread, and its locks may be held */
    bool interruptible;
    struct transport transport;
    int wake;  /* for the thread, and for the caller that reads */
    int ready; /* readable while messages wait; -1 until ph_fd() */
    pthread_t thread;
    pthread_mutex_t staging; /* taken before `lock` */
    struct stage stage;
    pthread_mutex_t lock; /* of everything below, and of the core */
    atomic_bool full;     /* very much is on its way */
    atomic_bool ended;
    atomic_bool polled;       /* the program has called ph_fd() */
    atomic_bool ending;       /* only answers are sent; set with `staging`, too */
    atomic_bool holds_back;   /* messages may wait for others, on the stage or in packs */
    atomic_bool has_taken;    /* there are messages in `taken` */
    struct stored_list inbox; /* messages for the program */
    pthread_mutex_t taking;   /* of `taken`, so that receiving threads seldom take the other lock */
    struct stored_list taken; /* from the inbox, all at once */
    size_t taken_bytes;       /* of messages from there, that the core still counts */
    struct waiter* waiters;
    struct observer observer;
    uint64_t alarm_at; /* no waiter has an earlier deadline */
    struct polling polling;
    uint64_t answered_at;
    ph_state state;
    ph_error cause; /* of the state */
    bool closing;   /* the thread ends */
};

static inline uint64_t timeout_of(int timeout_ms) {
    return timeout_ms < 0 ? NEVER : (uint64_t)timeout_ms * MS;
}

static inline uint64_t deadline_in(int timeout_ms) {
    return timeout_ms < 0 ? NEVER : later(now_us(), (uint64_t)timeout_ms * MS);
}

/* With the lock. */
static inline bool all_sent(const ph_agent* agent) {
    return ph_core_unreported(agent->core) == 0 && !agent->core->out.blocked;
}

static inline void signal_fd(int fd) {
    if (fd >= 0) {
        const int before = hold_cancel();
        eventfd_write(fd, 1);
        allow_cancel(before);
    }
}

static inline void clear_fd(int fd) {
    if (fd >= 0) {
        const int before = hold_cancel();
        eventfd_read(fd, &(eventfd_t){0});
        allow_cancel(before);
    }
}

/* --- polling.c: all with the lock, but for the first two --- */
/* Opens the transport, too. False: failed, see errno. */
bool polling_open(ph_agent* agent, const char* routers, uint16_t port);
void polling_close(ph_agent* agent);
/* Has the set watch the sockets as the agent's state demands. */
void polling_sockets(ph_agent* agent);
/* Reads what has come, for an agent without a thread. Never waits. */
void polling_read(ph_agent* agent);
/* Tells the kernel what the agent's thread is to wake for. */
void polling_plan(ph_agent* agent, uint64_t now);
/* Has work() called at this time, or before. */
void wake_at(ph_agent* agent, uint64_t at);
/* The agent's thread gives up the lock until it has work, and reads what has come. */
void polling_sleep(ph_agent* agent);
/* That thread watches the socket again, unless a caller does. */
void polling_recall(ph_agent* agent);
/* A caller that does not wait reads the socket, if it may borrow it. Returns the time. settle()
 * must follow. */
uint64_t read_in_passing(ph_agent* agent);
/* Does the work of the agent's thread until the waiter is woken, or until it had better sleep on
 * its semaphore. Gives up the lock meanwhile. False: a signal came first. */
bool read_until_woken(struct waiter* waiter);
/* Ends the sleep of the caller that reads. */
void polling_rouse(ph_agent* agent);

/* --- signals.c --- */
enum { INTERRUPTING = 1, RESTARTING = 2 };

/* The kinds that the process has, or had a few milliseconds ago. */
unsigned signal_handlers(uint64_t now);
/* A handler has run. Returns whether it may have been one without SA_RESTART. */
bool signal_interrupts(unsigned handlers_before);

/* --- waiting.c: all with the lock --- */
void waiter_add(ph_agent* agent, struct waiter* waiter);
/* Gives up the lock until the waiter is woken. False: a signal came first. */
bool waiter_sleep(struct waiter* waiter);
/* For one that has been added, and will not sleep. */
void waiter_remove(struct waiter* waiter);
/* Both of these. PH_OK: look again whether the wait is over. PH_NO_ANSWER: the deadline has passed.
 * Or PH_INTERRUPTED. */
ph_error await(ph_agent* agent, enum topic topic, uint64_t deadline);
ph_error await_despite_signals(ph_agent* agent, enum topic topic, uint64_t deadline);
void waiters_wake(ph_agent* agent, enum topic topic);
/* Wakes those that wait for an answer or a change. Takes over the event's message. */
void waiters_answer(ph_agent* agent, const ph_event* event);
/* Wakes those whose deadline has passed. Returns when to do it again. */
uint64_t waiters_due(ph_agent* agent, uint64_t now);

/* --- forks.c --- */
/* From now on, fork() marks the child's copy of the agent. */
void process_add(ph_agent* agent);
void process_remove(ph_agent* agent);

/* --- agent_life.c --- */
/* The core and the sockets, without a thread. `key` may be NULL. NULL: failed, see errno. */
ph_agent* agent_new(const char* routers,
                    const ph_options* options,
                    const ph_identity* identity,
                    const ph_key* key);
void agent_delete(ph_agent* agent);

/* --- agent_state.c --- */
/* Passes the agent's new state on to the program. With the lock. */
void observer_tell(ph_agent* agent);
/* Waits until the program has been told of all changes. */
void observer_join(ph_agent* agent);

/* --- agent_messages.c --- */
static inline bool is_open(ph_agent* agent) {
    return !atomic_load(&agent->ended) && !atomic_load(&agent->ending);
}

/* Why a request cannot be made. Else it sends the messages that must leave before it. */
ph_error prepare_request(ph_agent* agent,
                         const ph_address* to,
                         size_t bytes,
                         const ph_context* context);
/* With the lock. The core ends each request in time. The ticket 0 means that memory is short. */
ph_error await_answer(ph_agent* agent, uint64_t ticket, uint64_t now, ph_message** answer);
/* Answers the requests that the program has not received with an error. */
void refuse_requests(ph_agent* agent);

/* --- agent.c --- */
/* The agent's thread. */
void* serve(void* argument);
/* Does what is due, and notes when to do it again. With the lock. */
void work(ph_agent* agent, uint64_t now);
/* After every use of the core by a thread of the program. */
void settle(ph_agent* agent, uint64_t now);
/* Sends the messages of the stage. With the lock `staging`. */
ph_error unstage(ph_agent* agent);
/* Before other messages, so that all keep their order. */
void unstage_all(ph_agent* agent);
