/* SPDX-License-Identifier: BSD-3-Clause */
/* The state of an agent with a socket, for agent.c and agent_messages.c. */
#pragma once

#include <pthread.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "internal.h"

enum {
    ROUTERS_MAX = 16,
    BATCH = 64, /* datagrams of one system call */
    DATAGRAM_MAX = 9216,
    ON_THE_WAY_MAX = 4 << 20, /* bytes; then ph_send() waits until half has arrived */
    SOCKET_BYTES = 4 << 20,   /* asked for; the system may grant less */
    STAGE_BYTES = 16 << 10,
    STAGE_US = 200, /* a message that follows another one sooner waits for others */
    OPEN_MS = 10000,
    CLOSE_MS = 1000,
};

/* A thread that waits for an answer. */
struct waiter {
    struct waiter* next;
    uint64_t ticket;
    bool done;
    ph_error error;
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

/* One socket for the router that has the registration, and one for the next router. The thread
 * reads both, so messages that the old router still forwards arrive. */
struct sockets {
    int fd[2]; /* the numbers never change */
    int family[2];
    unsigned joined;       /* index of the one that carries messages */
    bool moving;           /* the other one carries the registers */
    unsigned moves, joins; /* as last seen in the registration */
};

struct ph_agent {
    ph_core* core;
    struct sockets sockets;
    int wake;  /* for the thread */
    int ready; /* readable while messages wait */
    struct sockaddr_storage address[ROUTERS_MAX];
    socklen_t address_bytes;
    unsigned routers;
    pthread_t thread;
    pthread_mutex_t staging; /* taken before `lock` */
    struct stage stage;
    pthread_mutex_t lock;   /* of everything below, and of the core */
    pthread_cond_t changed; /* an answer, the state, or nothing is on its way any more */
    pthread_cond_t arrived;
    pthread_cond_t room;
    atomic_bool full; /* very much is on its way */
    atomic_bool ended;
    atomic_bool has_taken;    /* there are messages in `taken` */
    struct stored_list inbox; /* messages for the program */
    pthread_mutex_t taking;   /* of `taken`, so that receiving threads seldom take the other lock */
    struct stored_list taken; /* from the inbox, all at once */
    struct waiter* waiters;
    uint64_t next; /* when the thread wakes up */
    ph_state state;
    ph_error cause; /* of the state */
    bool closing;
};

static inline uint64_t now_us(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static inline struct timespec time_of(uint64_t us) {
    return (struct timespec){.tv_sec = (time_t)(us / 1000000),
                             .tv_nsec = (long)(us % 1000000) * 1000};
}

static inline uint64_t deadline_in(int timeout_ms) {
    return timeout_ms < 0 ? NEVER : later(now_us(), (uint64_t)timeout_ms * MS);
}

/* Waits for a condition until the deadline. False: it has passed. */
static inline bool await(ph_agent* agent, pthread_cond_t* condition, uint64_t deadline) {
    if (deadline == NEVER) {
        return pthread_cond_wait(condition, &agent->lock) == 0;
    }
    const struct timespec until = time_of(deadline);
    return pthread_cond_timedwait(condition, &agent->lock, &until) == 0;
}

static inline void signal_fd(int fd) {
    const uint64_t one = 1;
    if (write(fd, &one, sizeof one) < 0) {
        return; /* it is readable already */
    }
}

static inline void clear_fd(int fd) {
    uint64_t count;
    if (read(fd, &count, sizeof count) < 0) {
        return; /* it was not readable */
    }
}

/* --- sockets.c --- */
/* False: failed, see errno. */
bool sockets_open(struct sockets* sockets, int family);
void sockets_close(struct sockets* sockets);
/* Sends the datagrams of the core. */
void sockets_send(ph_agent* agent);

/* --- agent.c --- */
/* After every use of the core by a thread of the program. */
void settle(ph_agent* agent, uint64_t now);
/* Sends the messages of the stage. With the lock `staging`. */
ph_error unstage(ph_agent* agent);
/* Before other messages, so that all keep their order. */
void unstage_all(ph_agent* agent);
