/* SPDX-License-Identifier: BSD-3-Clause */
/* Takes the place of the C library's header of this name, so that api/binding_calls.c and
 * api/binding_events.c serve here too. An instance of the module has one agent and one thread. */
#pragma once

#include "protocol/core.h"
#include "protocol/registration/router_list.h"

#ifdef __wasm__
#define IMPORT(name) __attribute__((import_module("host"), import_name(#name)))
#define EXPORT(name) __attribute__((export_name(#name)))
#else /* for the linter */
#define IMPORT(name)
#define EXPORT(name)
#endif

#define pthread_mutex_lock(lock) ((void)(lock))
#define pthread_mutex_unlock(lock) ((void)(lock))

struct program_counters {
    uint64_t lent[ACCOUNTS], held; /* unused: JavaScript finishes a batch before it returns */
};

struct transport {
    bool forked; /* never */
    struct router_list routers;
};

struct connection {
    struct program_counters counters;
    char lock;
    ph_core* core;
    struct transport transport;
    bool closed, has_news;
    bool wants_room; /* EVENT_ROOM follows when messages may have left */
    bool has_read;   /* since the last work */
    uint64_t due_at;
};

IMPORT(now) double host_now_ms(void);
IMPORT(suspended) double host_suspended_ms(void);

static inline int64_t suspended_us(void) {
    return (int64_t)(host_suspended_ms() * 1000);
}

static inline uint64_t now_us(void) {
    return (uint64_t)(host_now_ms() * 1000) + 1000 * MS; /* the core takes 0 for "never" */
}

/* Does what is due, and sends what the core has. */
void connection_flush(struct connection* connection, uint64_t now);
void connection_close(struct connection* connection);

/* JavaScript takes the events after its calls, and that sends their frames together. */
static inline void connection_attend(struct connection* connection, bool reads) {
    (void)reads;
    connection_flush(connection, now_us());
}

#define connection_called(connection, is_awaited, now) ((void)(connection))
#define connection_catch_up(connection, now) ((void)(connection))
#define connection_note_messages(connection) ((void)(connection))
#define connection_attended(connection) ((void)(connection))
