/* SPDX-License-Identifier: BSD-3-Clause */
/* Agents whose program reads the socket itself, as a binding does. Each has one socket and no
 * thread. One thread of the process serves all of them while their programs do something else. */
#pragma once

#include "host/transport.h"

/* The program changes these without a call, and without the lock. */
struct program_counters {
    _Atomic uint64_t waiting[ACCOUNTS]; /* 1 while the inbox has a message for it; only read */
    _Atomic uint64_t lent[ACCOUNTS];    /* it writes 0 when it has done with a batch of messages */
    /* Becomes 1 when datagrams are held back or events wait; 0 again when the events are taken. */
    _Atomic uint64_t held;
    _Atomic uint64_t receivers; /* waiting receive calls; each is a free slot */
};

struct connection {
    struct program_counters counters;
    uint64_t token; /* for connection_next_unattended() */
    bool wakes_for_messages;

    pthread_mutex_t lock; /* of the core, and of the members up to `visit_at` */
    ph_core* core;
    struct transport transport;
    bool closed;
    bool wants_room; /* EVENT_ROOM follows when messages may have left */
    bool holds_back;
    bool neglected; /* the thread has found datagrams since the program last read */
    bool has_news;  /* messages have begun to wait since the program last took the events */
    uint64_t due_at, worked_at, called_at, read_at, traffic_at, held_at;
    uint64_t told_at; /* when the program last took the events, or was told of them */
    bool was_told;
    uint64_t calls;    /* since the last pause */
    unsigned sleepers; /* in connection_wait() */
    uint64_t sleeps_until;
    uint64_t receivers; /* the value of that counter that the core knows */

    _Atomic uint64_t visit_at; /* when the thread must look at it, apart from its rounds */
    _Atomic uint64_t round_at; /* the first round from then on visits it */
    atomic_bool watched;       /* the thread wakes for its datagrams */
    struct link in_process, unattended;
};

/* Takes over the core, also if it fails. False: failed, see errno. */
bool connection_open(struct connection* connection,
                     ph_core* core,
                     const char* routers,
                     uint16_t port);
/* Closes the socket. The core stays. Without the lock. */
void connection_close(struct connection* connection);
/* No thread may use it any more. */
void connection_delete(struct connection* connection);

/* These six need the lock. */
/* Tells the program whether messages wait. */
void connection_note_messages(struct connection* connection);
/* Reads the socket now and then during a backlog, so that new senders get their turns. */
void connection_catch_up(struct connection* connection, uint64_t now);
/* After a call of the program to the core. Calls that follow each other closely leave together. */
void connection_called(struct connection* connection, bool is_awaited, uint64_t now);
/* Sends what is held back. */
void connection_flush(struct connection* connection, uint64_t now);
/* The program is about to take the events. Flushes, and reads the socket if it is to. */
void connection_attend(struct connection* connection, bool reads);
/* It has taken them, or as many as it can at a time. */
void connection_attended(struct connection* connection);

/* Flushes, and serves the socket until there are events. False: a signal or the timeout has ended
 * the wait. Without the lock. */
bool connection_wait(struct connection* connection, uint64_t timeout);
/* Opens or closes the process's descriptor that becomes readable when connection_next_unattended()
 * has a token, or the last connection closes. Returns it, or -1 with errno. */
int connection_watch_unattended(bool watches);
/* The token of a connection whose events the program has not taken. 0: there is none. */
uint64_t connection_next_unattended(void);
