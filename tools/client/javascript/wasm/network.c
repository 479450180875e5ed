/* SPDX-License-Identifier: BSD-3-Clause */
/* Which frame leaves by which socket, and when. src/network.ts has the sockets themselves.
 *
 * An endpoint is a number. That of a gate is its place in the list of routers. JavaScript gives
 * higher ones to the addresses of the other routers. */
#include <limits.h>
#include <math.h>
#include <stdlib.h>

#include "agent.h"
#include "frames/cutting.h"
#include "protocol/redial.h"
#include "protocol/transport/gso.h"

enum {
    GATE_MESSAGE_MAX = 128 << 10,
    JUMBO_BYTES = 9000 - 48, /* without the IPv6 and UDP headers */
    DATAGRAM_OVERHEAD = 852, /* that Linux counts in a socket's buffer */
};

/* network_found() follows. */
IMPORT(lookUp) void host_look_up(unsigned name, const char* host, uint16_t port);
/* Gives a channel a new socket for this endpoint, or none for a gate. */
IMPORT(aim) void host_aim(unsigned channel, unsigned endpoint, bool holds_old_port);
IMPORT(send) void host_send(unsigned channel, const uint8_t* data, size_t bytes);
IMPORT(isLoopback) bool host_is_loopback(unsigned endpoint);
IMPORT(isFull) bool host_is_full(unsigned channel);
IMPORT(redial) void host_redial(unsigned gate, enum redial_step step);

/* One channel leads to the router that has the registration, and one to the next router. */
static struct {
    struct {
        unsigned endpoint;
        bool has_registered;
    } channel[2];

    unsigned joined;
    unsigned moves, joins; /* as last seen in the core */
    uint64_t timeouts;     /* the same */
    bool moving;
    struct redial* gates; /* one for each name */
} network = {.moves = UINT_MAX};

static struct connection* const kConnection = &the_agent.connection;
static struct router_list* const kRouters = &the_agent.connection.transport.routers;

static unsigned endpoint_of(unsigned router) {
    return read32(router_list_address(kRouters, router)->bytes + ADDRESS_OWN_AT);
}

/* UINT_MAX: the endpoint is not in the core's list. */
static unsigned router_of(unsigned endpoint) {
    const unsigned count = kRouters->entry_count != 0 ? kConnection->core->registration.routers : 0;
    for (unsigned router = 0; router < count; ++router) {
        if (endpoint_of(router) == endpoint) {
            return router;
        }
    }
    return UINT_MAX;
}

/* NULL: the channel has a UDP socket. */
static struct redial* gate_of(unsigned channel) {
    const unsigned endpoint = network.channel[channel].endpoint;
    return endpoint < kRouters->name_count ? &network.gates[endpoint] : NULL;
}

/* --- sending --- */

/* Each move gets a new source port, since NAT and balancers keep a flow at a dead router. */
static void follow_registration(const struct registration* r) {
    if (network.joins != r->joins) {
        network.joins = r->joins;
        network.joined ^= network.moving;
        network.channel[network.joined].has_registered = true;
        /* Node.js can neither read a route's MTU nor prevent IP fragmentation. */
        const bool allows_jumbo = gate_of(network.joined) != NULL ||
                                  host_is_loopback(network.channel[network.joined].endpoint);
        kConnection->core->deliveries.host_jumbo_bytes = allows_jumbo ? JUMBO_BYTES : 0;
    }
    network.moving = r->moving;
    if (network.moves != r->moves) {
        network.moves = r->moves;
        const unsigned channel = network.joined ^ network.moving;
        network.channel[channel].endpoint = endpoint_of(r->router);
        host_aim(channel, endpoint_of(r->router), network.channel[channel].has_registered);
        network.channel[channel].has_registered = false;
    }
}

static void send_frames(unsigned channel, const struct gso_batch* frames) {
    const struct redial* const gate = gate_of(channel);
    if (frames->bytes == 0 || (gate != NULL && gate->state != CONNECTED)) {
        return;
    }
    if (gate == NULL && frames->frames > 1) {
        ((uint8_t*)frames->first)[6] |= SHARED;
    }
    host_send(channel, frames->first, frames->bytes);
}

/* Adds a frame to a WebSocket message or to a shared datagram. False: it does not fit. */
static bool join(unsigned channel, struct gso_batch* frames, const uint8_t* frame, size_t bytes) {
    if (gate_of(channel) == NULL) {
        return kConnection->core->registration.shares &&
               gso_batch_add(frames, frame, bytes, LITTLE_PADDING, false) == SAME_DATAGRAM;
    }
    const bool fits = frames->bytes + bytes <= GATE_MESSAGE_MAX;
    frames->bytes += fits ? bytes : 0;
    return fits;
}

static void send_output(void* context) {
    ph_core* const core = context;
    if (kRouters->state != ROUTERS_READY || kConnection->closed) {
        return;
    }
    follow_registration(&core->registration);
    const bool may_be_full = core->out.blocked || core->out.used != 0;
    struct gso_batch frames = {0};
    unsigned channel = 0;
    const uint8_t* frame;
    for (size_t bytes; (bytes = ph_core_output(core, &frame)) != 0;) {
        const unsigned next =
            network.joined ^ (network.moving && !output_is_for_old_router(core, frame));
        if (gate_of(next) != NULL) {
            redial_note_frame(gate_of(next), frame, core->now);
        }
        if (frames.bytes == 0 || next != channel || !join(channel, &frames, frame, bytes)) {
            send_frames(channel, &frames);
            frames = gso_batch_of(frame, bytes);
            channel = next;
        }
    }
    send_frames(channel, &frames);
    core->out.blocked = may_be_full && !network.moving && host_is_full(network.joined);
}

/* --- work --- */

static void begin_lookups(uint64_t now) {
    router_list_follow(kRouters, kConnection->core, now);
    for (unsigned i = 0; i < kRouters->name_count; ++i) {
        if (kRouters->names[i].wanted) {
            router_list_lookup_begun(kRouters, i, now);
            host_look_up(i, kRouters->names[i].host, kRouters->names[i].port);
        }
    }
}

static uint64_t attend_gates(ph_core* core) {
    uint64_t due = NEVER;
    for (unsigned gate = 0; gate < kRouters->name_count; ++gate) {
        const enum redial_step step =
            redial_next(&network.gates[gate], core, router_of(gate), &due);
        if (step != REDIAL_WAIT) {
            host_redial(gate, step);
            due = min_u64(due, core->now + MS);
        }
    }
    return due;
}

/* Returns when to call it again. */
static uint64_t work(ph_core* core, uint64_t now) {
    if (kRouters->state == ROUTERS_PENDING) {
        begin_lookups(now);
        const uint64_t start_at = router_list_start(kRouters, core, now);
        if (kRouters->state != ROUTERS_READY) {
            return start_at;
        }
    } else if (kRouters->state == ROUTERS_NONE) {
        return NEVER;
    }
    batches_due(core, NEVER, now);
    const uint64_t due = ph_core_due(core, now);
    /* After a timeout, frames share no datagram until the next ack. */
    core->registration.shares &= network.timeouts == core->deliveries.timeouts;
    network.timeouts = core->deliveries.timeouts;
    send_output(core);
    begin_lookups(now);
    return min_u64(min_u64(due, attend_gates(core)), core->out.blocked ? now + MS : NEVER);
}

void connection_flush(struct connection* connection, uint64_t now) {
    ph_core* const core = connection->core;
    if (connection->closed) {
        return;
    }
    const bool may_free_room =
        connection->has_read || now >= connection->due_at || core->out.blocked;
    connection->has_read = false;
    inbox_settle(core, FOR_HANDLERS);
    inbox_settle(core, FOR_RECEIVE);
    connection->due_at = work(core, now);
    if (connection->wants_room && may_free_room && !core->out.blocked) {
        connection->wants_room = !core_event(core, &(ph_event){.kind = EVENT_ROOM});
    }
}

void connection_close(struct connection* connection) {
    connection->closed = true;
    connection->due_at = NEVER;
}

bool network_open(const char* list, uint16_t port, const char* host_name) {
    ph_core* const core = kConnection->core;
    core->out.offers_sharing = true;
    core->out.drain = send_output;
    core->out.context = core;
    return router_list_open(kRouters, core, list, port, host_name, now_us()) &&
           (network.gates = calloc(kRouters->name_count + 1, sizeof *network.gates)) != NULL;
}

/* --- what JavaScript tells --- */

/* When the events should be taken again, by the clock of host_now_ms(). */
EXPORT(dueAt) double network_due_at(void) {
    return kConnection->due_at == NEVER ? INFINITY : (double)kConnection->due_at / 1000 - 1000;
}

/* The host's own bytes of each address are its endpoint. */
EXPORT(found)

void network_found(unsigned name, const struct router_address* found, unsigned count) {
    send_output(kConnection->core);
    router_list_update(kRouters, kConnection->core, name, found, count);
}

EXPORT(setBuffer) void network_set_buffer(size_t bytes) {
    struct deliveries* const all = &kConnection->core->deliveries;
    all->burst_frames =
        (unsigned)max_u64(WINDOW_MIN, bytes / 4 * 3 / (all->datagram_bytes + DATAGRAM_OVERHEAD));
}

/* `socket` is a number from 1 that no other UDP socket of the agent has had. */
EXPORT(datagram) void network_datagram(unsigned socket, const uint8_t* data, size_t bytes) {
    const uint64_t now = now_us();
    kConnection->has_read = true;
    for (struct datagrams all = datagrams_of(data, bytes, bytes); has_frames(&all);) {
        const uint8_t* frame;
        const size_t length = next_frame(&all, &frame);
        ph_core_input_from(kConnection->core, frame, length, socket, now, now);
    }
}

/* A WebSocket message, or without bytes a pong. A rest that is no whole frame is dropped. */
EXPORT(gateMessage) void network_gate_message(unsigned gate, const uint8_t* data, size_t bytes) {
    const uint64_t now = now_us();
    kConnection->has_read = true;
    redial_heard(&network.gates[gate]);
    while (bytes >= HEADER && datagram_length(data) >= HEADER && datagram_length(data) <= bytes) {
        const size_t length = datagram_length(data);
        ph_core_input(kConnection->core, data, length, now);
        data += length;
        bytes -= length;
    }
}

EXPORT(gateOpened) void network_gate_opened(unsigned gate) {
    kConnection->core->now = now_us();
    redial_opened(&network.gates[gate], kConnection->core, router_of(gate));
}

EXPORT(gateEnded)

void network_gate_ended(unsigned gate, enum redial_failure failure, const char* cause) {
    kConnection->core->now = now_us();
    redial_ended(&network.gates[gate], kConnection->core, router_of(gate), failure, cause);
}
