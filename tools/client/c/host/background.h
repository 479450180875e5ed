/* SPDX-License-Identifier: BSD-3-Clause */
/* Connections: agents whose application reads the socket itself, as a language binding does. Each
 * has one socket and no thread. One background thread per process services them while their
 * applications are busy elsewhere. Times are in microseconds of now_us(). */
#pragma once

#include "host/transport.h"

/* Counters that the application accesses directly, without a call or the lock. */
struct program_counters {
    /* 1 while that inbox account has a message to take; the library writes it. */
    _Atomic uint64_t waiting[ACCOUNTS];
    /* 1 while the application has a batch of messages from that account. The application writes 0
     * when it has finished the batch, which releases the messages' quota. */
    _Atomic uint64_t lent[ACCOUNTS];
    /* Becomes 1 when datagrams are held back or events wait; 0 again when the events are taken. */
    _Atomic uint64_t held;
    /* Number of receive calls that are waiting. Each counts as capacity for one more request. */
    _Atomic uint64_t receivers;
};

struct connection {
    struct program_counters counters;
    uint64_t token; /* identifies the connection in connection_next_unattended() */
    bool wakes_for_messages;

    pthread_mutex_t lock; /* guards the core, and the members before `visit_at` */
    ph_core* core;
    struct transport transport;
    bool closed;
    bool wants_room; /* a send found no room; queue EVENT_ROOM when there may be some */
    bool holds_back; /* output is being delayed so that more can join it */
    bool neglected;  /* the background thread found datagrams since the application last read */
    bool has_news;   /* the inbox became non-empty since the application last took the events */
    uint64_t due_at, worked_at, called_at, read_at, traffic_at, held_at;
    uint64_t told_at; /* when the application last took the events, or was told of them */
    bool was_told;
    uint64_t calls;    /* application calls since the last pause of kTicksFor */
    unsigned sleepers; /* threads that sleep in connection_wait() */
    uint64_t sleeps_until;
    uint64_t receivers; /* last value of counters.receivers passed to the core */

    _Atomic uint64_t visit_at; /* next visit by the background thread, apart from its rounds */
    _Atomic uint64_t round_at; /* the first round at or after this time visits the connection */
    atomic_bool watched;       /* the background thread polls the socket */
    struct link in_process, unattended;
};

/* Takes ownership of the core, even on failure. Returns false and sets errno on failure. */
bool connection_open(struct connection* connection,
                     ph_core* core,
                     const char* routers,
                     uint16_t port);
/* Closes the socket. The core stays. Call it without the lock. */
void connection_close(struct connection* connection);
/* Closes the connection and deletes its core. No thread may still use it. */
void connection_delete(struct connection* connection);

/* The next six functions need the connection's lock. */
/* Tells the application whether messages wait. */
void connection_note_messages(struct connection* connection);
/* Reads the socket periodically while the application works through queued messages, so that
 * messages from new senders join the round-robin. */
void connection_catch_up(struct connection* connection, uint64_t now);
/* Call it after each application call into the core. Sends the output, but delays it if calls
 * follow each other closely, so that it leaves together. */
void connection_called(struct connection* connection, bool is_awaited, uint64_t now);
/* Sends all delayed output. */
void connection_flush(struct connection* connection, uint64_t now);
/* Call it before the application takes events. Flushes, and reads the socket if `reads` is set. */
void connection_attend(struct connection* connection, bool reads);
/* Call it after the application has taken the events, or one batch of them. */
void connection_attended(struct connection* connection);

/* Flushes, and serves the socket until there are events. False: a signal or the timeout has ended
 * the wait. Call it without the lock. */
bool connection_wait(struct connection* connection, uint64_t timeout);
/* Opens (if `watches`) or closes a process-wide descriptor. It becomes readable when
 * connection_next_unattended() has a token, or when the last connection closes. Returns the
 * descriptor; -1 after closing it, or with errno set on failure. */
int connection_watch_unattended(bool watches);
/* The token of a connection whose events the application has not taken. 0: there is none. */
uint64_t connection_next_unattended(void);
