/* SPDX-License-Identifier: BSD-3-Clause */
/* The state of an agent with a socket, and what the files of ph_agent share. */
#pragma once

#include <netinet/in.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "internal.h"

enum {
    NAMES_MAX = 16,    /* of routers */
    ADDRESSES_MAX = 8, /* of one name */
    BATCH = 64,        /* datagrams of one system call */
    DATAGRAM_MAX = 9216,
    SOCKET_BYTES = 4 << 20, /* asked for; the system may grant less */
    STAGE_BYTES = 16 << 10,
    STAGE_US = 200, /* a message that follows another one sooner waits for others */
    STALE_MS = 50,  /* since the socket was empty; then a request's deadline may be near */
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
    bool listed; /* it has not been woken */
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
    uint8_t bytes[STAGE_BYTES]; /* the length of each, and its data */
};

union endpoint {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

struct addresses {
    unsigned count;
    union endpoint each[ADDRESSES_MAX];
};

struct router_name {
    const char* text;
    bool numeric;
    struct addresses addresses;
    struct lookup* lookup; /* that is running */
    uint64_t lookup_at;    /* not again before */
};

/* The core counts the addresses of all names, in their order. */
struct routers {
    char* text;
    char service[8];
    unsigned names;
    struct router_name name[NAMES_MAX];
    bool started;      /* the core has its routers */
    uint64_t start_at; /* from then on, slow lookups are not waited for */
    unsigned moves;    /* as last seen in the registration */
};

/* One socket for the router that has the registration, and one for the next router. The thread
 * reads both, so messages that the old router still forwards arrive. */
struct sockets {
    int fd[2]; /* the numbers never change */
    int family[2];
    unsigned joined;       /* index of the one that carries messages */
    bool moving;           /* the other one carries the registers */
    unsigned moves, joins; /* as last seen in the registration */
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
    uint8_t (*buffer)[DATAGRAM_MAX]; /* the thread's, for one batch */
    uint64_t empty_at;               /* when it last found no more datagrams */
    struct sockets sockets;
    int wake;  /* for the thread */
    int ready; /* readable while messages wait */
    struct routers routers;
    pthread_t thread;
    pthread_mutex_t staging; /* taken before `lock` */
    struct stage stage;
    pthread_mutex_t lock; /* of everything below, and of the core */
    atomic_bool full;     /* very much is on its way */
    atomic_bool ended;
    atomic_bool polled;       /* the program has called ph_fd() */
    atomic_bool ending;       /* only answers are sent; set with `staging`, too */
    atomic_bool has_taken;    /* there are messages in `taken` */
    struct stored_list inbox; /* messages for the program */
    pthread_mutex_t taking;   /* of `taken`, so that receiving threads seldom take the other lock */
    struct stored_list taken; /* from the inbox, all at once */
    size_t taken_bytes;       /* of messages from there, that the core still counts */
    struct waiter* waiters;
    struct observer observer;
    uint64_t alarm_at; /* no waiter has an earlier deadline */
    uint64_t next;     /* when the thread wakes up */
    ph_state state;
    ph_error cause; /* of the state */
    bool closing;   /* the thread ends */
};

static inline uint64_t clock_us(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static inline uint64_t now_us(void) {
    return clock_us(CLOCK_MONOTONIC);
}

static inline struct timespec time_of(uint64_t us) {
    return (struct timespec){.tv_sec = (time_t)(us / 1000000),
                             .tv_nsec = (long)(us % 1000000) * 1000};
}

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
    const uint64_t one = 1;
    if (write(fd, &one, sizeof one) < 0) {
        return; /* it is readable already */
    }
}

static inline void close_fd(int* fd) {
    if (*fd >= 0) {
        close(*fd);
    }
    *fd = -1;
}

static inline void clear_fd(int fd) {
    uint64_t count;
    if (read(fd, &count, sizeof count) < 0) {
        return; /* it was not readable */
    }
}

/* --- routers.c --- */
/* Reads the list of ph_open(), and begins to look up its names. False: no memory. */
bool routers_open(ph_agent* agent, const char* list, uint16_t port);
void routers_close(struct routers* routers);
/* Takes what lookups have found, and begins new ones after a move. Returns when to do it again. */
uint64_t routers_due(ph_agent* agent, uint64_t now);
/* NULL: there are not so many. */
const union endpoint* routers_address(const struct routers* routers, unsigned index);

/* --- sockets.c --- */
/* False: failed, see errno. */
bool sockets_open(struct sockets* sockets);
void sockets_close(struct sockets* sockets);
/* Sends the datagrams of the core. Never waits: what does not fit stays in its output. */
void sockets_send(ph_agent* agent);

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

/* --- process.c --- */
/* The new thread blocks all signals. Returns 0 or an errno. */
int start_thread(pthread_t* thread, void* (*function)(void*), void* argument);
/* From now on, fork() marks the child's copy of the agent. */
void process_add(ph_agent* agent);
void process_remove(ph_agent* agent);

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
/* Has the thread work at this time, or before. With the lock. */
void wake_at(ph_agent* agent, uint64_t at);
/* After every use of the core by a thread of the program. */
void settle(ph_agent* agent, uint64_t now);
/* Sends the messages of the stage. With the lock `staging`. */
ph_error unstage(ph_agent* agent);
/* Before other messages, so that all keep their order. */
void unstage_all(ph_agent* agent);
