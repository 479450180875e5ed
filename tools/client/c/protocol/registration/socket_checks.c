/* SPDX-License-Identifier: BSD-3-Clause */
/* Keeps messages for a socket's previous owner from the application.
 *
 * A router sends to a dead agent's UDP port until its lease ends, and a message to a capability
 * does not name its recipient. Such a message is therefore accepted only from a source (a local
 * port and a router) that has acknowledged a register with the flag NEW_SOCKET.
 *
 * The router may forward this agent's first messages before it sends that `ack` frame. They are
 * held until then. The router refuses a port for 2 s after its previous owner has left, so a
 * message that precedes the `ack` frame by less than kHoldTime is for this agent. */
#include <stdlib.h>

#include "protocol/registration/registration.h"

enum { HELD_BYTES_MAX = 1 << 20 };

static const uint64_t kHoldTime = 1000 * MS;

static void drop_first(struct socket_checks* checks) {
    free(socket_take_held(checks));
}

struct held_frame* socket_take_held(struct socket_checks* checks) {
    struct held_frame* const first = checks->first_held;
    if (first != NULL) {
        checks->first_held = first->next;
        checks->held_bytes -= sizeof *first + first->bytes;
    }
    return first;
}

void socket_expire_held(struct socket_checks* checks, uint64_t now) {
    while (checks->first_held != NULL && now >= checks->first_held->came_at + kHoldTime) {
        drop_first(checks);
    }
}

void socket_drop_held(struct socket_checks* checks) {
    while (checks->first_held != NULL) {
        drop_first(checks);
    }
}

void socket_hold(struct socket_checks* checks,
                 const void* datagram,
                 size_t bytes,
                 uint64_t came_at) {
    const size_t size = sizeof(struct held_frame) + bytes;
    struct held_frame* const held =
        checks->held_bytes + size <= HELD_BYTES_MAX ? malloc(size) : NULL;
    if (held == NULL) {
        return;
    }
    *held = (struct held_frame){.source = checks->input, .came_at = came_at, .bytes = bytes};
    memcpy(held->data, datagram, bytes);
    *(checks->first_held == NULL ? &checks->first_held : &checks->last_held->next) = held;
    checks->last_held = held;
    checks->held_bytes += size;
}

/* Returns NULL if the router has acknowledged no register at the current input's source. */
static struct checked_source* input_entry(struct socket_checks* checks) {
    for (unsigned i = 0; i < CHECKED_SOURCES; ++i) {
        if (checks->sources[i].state != SOURCE_UNUSED &&
            checks->sources[i].source == checks->input) {
            return &checks->sources[i];
        }
    }
    return NULL;
}

void socket_take_ack(struct socket_checks* checks) {
    struct checked_source* const latest = &checks->sources[0];
    if (latest->state != SOURCE_UNUSED && latest->source != checks->input) {
        checks->sources[1] = *latest;
    } else if (checks->sources[1].source == checks->input) {
        checks->sources[1].state = SOURCE_UNUSED;
    }
    *latest = (struct checked_source){checks->input, SOURCE_OWN};
    checks->conflicts = 0;
}

void socket_doubt(struct socket_checks* checks) {
    struct checked_source* const entry = input_entry(checks);
    if (entry != NULL) {
        entry->state = SOURCE_DOUBTED;
    }
}

void socket_take_cookie(struct socket_checks* checks) {
    struct checked_source* const entry = input_entry(checks);
    if (entry != NULL) {
        entry->state = SOURCE_OWN;
    } else { /* the router has not accepted the agent yet, so no message was for it */
        socket_drop_held(checks);
    }
}

void socket_take_conflict(struct socket_checks* checks) {
    struct checked_source* const entry = input_entry(checks);
    if (entry != NULL) {
        entry->state = SOURCE_UNUSED;
    }
    socket_drop_held(checks);
    ++checks->conflicts;
    ++checks->changes;
}

unsigned ph_core_socket(const ph_core* core) {
    return core->registration.socket.changes;
}
