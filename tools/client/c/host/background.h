/* SPDX-License-Identifier: BSD-3-Clause */
/* Connections: agents whose application reads the socket itself, as a language binding does. Each
 * has one socket and no thread. One background thread per process services them while their
 * applications are busy elsewhere. Times are in microseconds of now_us(). */
#pragma once

#include "host/transport.h"

/* Counters that the application accesses directly, without a call or the lock. */
struct program_counters {
    /* One flag for each of the inbox's two queues (FOR_HANDLERS, FOR_RECEIVE): 1 while the queue
     * has a message for the application to take. The library writes it. */
    _Atomic uint64_t waiting[ACCOUNTS];
    /* For each inbox queue: 1 while the application is processing a batch of messages from it. The
     * application writes 0 when it is done, and the messages stop counting against their senders'
     * quotas. */
    _Atomic uint64_t lent[ACCOUNTS];
    /* Becomes 1 when a call leaves datagrams delayed for batching, or events queued. Returns to 0
     * when the application takes the events, which also sends those datagrams. */
    _Atomic uint64_t held;
    /* Number of the application's receive calls that are waiting for a message. Each counts as
     * capacity to serve one more request. */
    _Atomic uint64_t receivers;
};

struct connection {
    struct program_counters counters;
    uint64_t token; /* what connection_next_unattended() returns for this connection */
    bool wakes_for_messages;

    pthread_mutex_t lock; /* guards the core, and the members before `visit_at` */
    ph_core* core;
    struct transport transport;
    bool closed;
    bool wants_room; /* a send or flush must wait; EVENT_ROOM will tell when to retry */
    bool holds_back; /* output is being delayed, to be sent in one batch with later output */
    bool neglected;  /* the background thread found datagrams that the application left unread */
    bool has_news;   /* the inbox became non-empty since the application last took the events */
    uint64_t due_at, worked_at, called_at, read_at, traffic_at, held_at;
    /* When the application last took the events, or the background thread last reported them
     * through connection_next_unattended(). */
    uint64_t told_at;
    bool was_told;
    uint64_t calls;    /* application calls since traffic last paused for kTicksFor (5 ms) */
    unsigned sleepers; /* threads that sleep in connection_wait() */
    uint64_t sleeps_until;
    uint64_t receivers; /* last value of counters.receivers passed to the core */

    /* When the background thread next services this connection, apart from its periodic check of
     * all connections. NEVER: no such time is set. */
    _Atomic uint64_t visit_at;
    /* From this time on, the background thread's periodic check runs this connection's timers. */
    _Atomic uint64_t round_at;
    atomic_bool watched; /* the background thread polls the socket */
    struct link in_process, unattended;
};

/* Takes ownership of the core, even on failure. Returns false and sets errno on failure. */
bool connection_open(struct connection* connection,
                     ph_core* core,
                     const char* routers,
                     uint16_t port);
/* Closes the socket, but does not delete the core. Do not hold the connection's lock. */
void connection_close(struct connection* connection);
/* Closes the connection and deletes its core. No thread may still use it. */
void connection_delete(struct connection* connection);

/* The caller of the next six functions must hold the connection's lock. */
/* Updates counters.waiting and `has_news` from the inbox. */
void connection_note_messages(struct connection* connection);
/* Call it while the application works through queued messages. Reads the socket at intervals of at
 * least 0.5 ms, so that messages from new senders get their turn in the inbox's round-robin. */
void connection_catch_up(struct connection* connection, uint64_t now);
/* Call it after each application call into the core. Sends the resulting datagrams, or delays them
 * for batching if calls follow each other closely. `is_awaited` is false for an unacknowledged
 * send, which is delayed only after a long series of calls. */
void connection_called(struct connection* connection, bool is_awaited, uint64_t now);
/* Sends all delayed output. */
void connection_flush(struct connection* connection, uint64_t now);
/* Call it before the application takes events. Flushes, and reads the socket if `reads` is set. */
void connection_attend(struct connection* connection, bool reads);
/* Call it after the application has taken the events, or one batch of them. */
void connection_attended(struct connection* connection);

/* Sends delayed output, then reads the socket and runs timers until there are events or new
 * messages, or the connection closes. Returns false if a signal or `timeout` (microseconds) ended
 * the wait. Do not hold the connection's lock. */
bool connection_wait(struct connection* connection, uint64_t timeout);
/* Opens (if `watches`) or closes a process-wide descriptor. It becomes readable when
 * connection_next_unattended() has a token, or when the last connection closes. Returns the
 * descriptor; -1 after closing it, or with errno set on failure. */
int connection_watch_unattended(bool watches);
/* Returns the `token` of the next connection with events that the application has not taken, or 0
 * if there is none. */
uint64_t connection_next_unattended(void);
