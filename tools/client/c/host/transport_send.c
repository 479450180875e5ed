/* SPDX-License-Identifier: BSD-3-Clause */
/* Sends a core's outgoing frames: chooses each frame's socket, and packs frames into GSO
 * batches. */
#include <errno.h>
#include <stdlib.h>

#include "host/send_burst.h"
#include "host/transport.h"

enum {
    /* Most bytes of frames per send system call. This is limited because frames that a full socket
     * refuses must have their authentication tags computed again. */
    TX_BURST_BYTES = 8 * GSO_BATCH_BYTES,
    /* Bytes that the kernel charges to a socket buffer for an Ethernet-sized datagram, beyond its
     * payload: for a single datagram, and for one in a GSO batch. */
    OVERHEAD_ALONE = 852,
    OVERHEAD_IN_GSO_BATCH = 148,
    /* Assumed buffer space on a path through a gate: half of what a gate queues per connection. */
    GATE_BURST_BYTES = 2 << 20,
};

/* Whether a send error means a full queue. BSD kernels report a full interface queue with ENOBUFS,
 * and the socket still polls as writable. */
static bool is_full(int error) {
    return error == EAGAIN || error == ENOBUFS;
}

/* Whether a send error means that GSO cannot be used: the kernel lacks GSO, the NIC lacks checksum
 * offload, or the segments exceed the path MTU. */
static bool refuses_gso(int error) {
    return error == EIO || error == EINVAL || error == EMSGSIZE || error == ENOPROTOOPT ||
           error == EOPNOTSUPP;
}

/* Sends the burst on channel `index`. Returns the number of GSO batches that were sent or dropped.
 * If that is less than burst->count, errno indicates a full socket or that GSO was rejected. */
static unsigned send_burst(struct transport* transport,
                           unsigned index,
                           const struct tx_burst* burst) {
    const struct gso_batch* const gso_batch = burst->gso_batch;
    const unsigned count = burst->count;
    const struct channel* const channel = &transport->channel[index];
    struct socket_address to = {.bytes = 0};
    struct system_message message[TX_BURST];
    struct iovec part[2 * TX_BURST_DATAGRAMS];
    struct gso_batch_control control[TX_BURST];
    if (!transport->connected) {
        to = socket_address_of(&channel->router, channel->family);
    }
    for (unsigned i = 0, first = 0; i < count; first += gso_batch[i++].datagrams) {
        struct iovec* const parts = &part[2 * first];
        message[i].header =
            (struct msghdr){.msg_name = to.bytes != 0 ? &to.any : NULL,
                            .msg_namelen = to.bytes,
                            .msg_iov = parts,
                            .msg_iovlen = tx_burst_lay_out(
                                &gso_batch[i], &burst->datagram[first], burst->shares, parts)};
        if (gso_batch[i].datagrams > 1) {
            system_mark_gso_batch(&message[i].header, &control[i], gso_batch[i].each);
        }
    }
    unsigned sent = 0;
    while (sent < count) {
        const int done = system_send(channel->fd, message + sent, count - sent);
        transport->mtu_is_stale |= done < 0 && errno == EMSGSIZE;
        if (done < 0 && (is_full(errno) || (gso_batch[sent].frames > 1 && refuses_gso(errno)))) {
            break;
        }
        /* Drop a batch that failed (no route, ICMP error). The core treats it as packet loss. */
        sent += done > 0 ? (unsigned)done : 1;
    }
    return sent;
}

/* Sends `count` copies of a frame, which lie back to back at `first`, as one GSO batch. Returns
 * false and sets errno if the socket is full or GSO was rejected. */
static bool send_copies(struct transport* transport,
                        unsigned index,
                        const uint8_t* first,
                        size_t bytes,
                        unsigned count) {
    struct tx_burst burst;
    tx_burst_clear(&burst, false);
    tx_burst_begin_gso(&burst, first, bytes);
    for (; burst.datagrams < count; ++burst.datagrams) {
        burst.datagram[burst.datagrams] = first + burst.datagrams * bytes;
    }
    burst.gso_batch->bytes *= count;
    burst.gso_batch->frames = burst.gso_batch->datagrams = count;
    return send_burst(transport, index, &burst) == 1;
}

/* Sends a frame to the router that the agent is moving to. */
static void send_to_next(struct transport* transport,
                         const uint8_t* frame,
                         size_t bytes,
                         uint64_t now) {
    const struct router_address* const router = &transport->channel[transport->joined ^ 1].router;
    if (is_gate(router)) {
        gates_send(transport->gates, router, frame, bytes, now);
    } else {
        send_copies(transport, transport->joined ^ 1, frame, bytes, 1);
    }
}

/* Tests GSO by sending a heartbeat twice in one GSO batch. Returns false if it was not sent. */
static bool send_probe(struct transport* transport,
                       const uint8_t* beat,
                       size_t bytes,
                       uint64_t now) {
    uint8_t twice[2 * DATAGRAM_SMALL];
    memcpy(twice, beat, bytes);
    memcpy(twice + bytes, beat, bytes);
    if (send_copies(transport, transport->joined, twice, bytes, 2)) {
        return true;
    }
    if (is_full(errno)) {
        transport->gso.probing = false;
        transport->gso.used = true;
    } else {
        gso_failed(&transport->gso, now);
    }
    return false;
}

/* Appends the frame to the burst's last GSO batch. Returns false if it does not fit. */
static bool join_gso_batch(struct transport* transport,
                           struct tx_burst* burst,
                           const uint8_t* frame,
                           size_t bytes,
                           uint64_t now) {
    const enum gso_batch_place place =
        tx_burst_join_gso(burst,
                          frame,
                          bytes,
                          link_speed_allows_padding(&transport->speed, now),
                          transport->gso.pass);
    transport->gso.used |= place == NEXT_DATAGRAM;
    return place != NOT_IN_GSO_BATCH;
}

/* Takes frames from the core until the burst is full. Heartbeats that test GSO, and frames for a
 * router that the agent is moving to, bypass the burst and are sent at once. */
static void fill(struct transport* transport, struct tx_burst* burst, uint64_t now) {
    const struct output* const out = &transport->core->out;
    const size_t end = min_u64(out->used, out->taken + TX_BURST_BYTES);
    tx_burst_clear(burst, transport->core->registration.shares);
    while (!tx_burst_is_full(burst) && out->taken < end) {
        const uint8_t* frame;
        const size_t bytes = ph_core_output(transport->core, &frame);
        if (transport->moving && !output_is_for_old_router(transport->core, frame)) {
            send_to_next(transport, frame, bytes, now);
        } else if (!join_gso_batch(transport, burst, frame, bytes, now) &&
                   (frame[3] != TYPE_HEARTBEAT ||
                    !gso_take_heartbeat(&transport->gso, transport->core) ||
                    !send_probe(transport, frame, bytes, now))) {
            tx_burst_begin_gso(burst, frame, bytes);
        }
    }
}

static void count_bytes(struct transport* transport, const struct tx_burst* burst, uint64_t now) {
    size_t bytes = 0;
    for (unsigned i = 0; i < burst->count; ++i) {
        bytes += gso_batch_bytes(&burst->gso_batch[i]);
        transport->speed.padding +=
            gso_batch_bytes(&burst->gso_batch[i]) - burst->gso_batch[i].bytes;
    }
    link_speed_count(&transport->speed, transport->channel[transport->joined].fd, bytes, now);
}

static void send_output(struct transport* transport, uint64_t now) {
    struct output* const out = &transport->core->out;
    struct tx_burst burst;
    out->blocked = transport->awaits_room = false;
    while (out->taken < out->used) {
        fill(transport, &burst, now);
        count_bytes(transport, &burst, now);
        const unsigned sent = send_burst(transport, transport->joined, &burst);
        if (sent < burst.count && !is_full(errno)) {
            transport->core->registration.shares &= burst.gso_batch[sent].datagrams > 1;
            gso_failed(&transport->gso, now);
            output_put_back(transport->core, burst.gso_batch[sent].first);
        } else if (sent < burst.count && !transport->moving) {
            /* The socket is full: keep the unsent frames for later. While the agent is changing
             * routers they are dropped instead, so that register frames do not wait behind them. */
            transport->awaits_room = errno == EAGAIN && transport->gates == NULL;
            output_put_back(transport->core, burst.gso_batch[sent].first);
            out->blocked = true;
            transport->backlog_bytes = out->used - out->taken;
            return;
        }
    }
    out->taken = out->used = 0;
}

/* Sends the core's output to a gate. Adjacent frames leave as one WebSocket message. */
static void send_to_gate(struct transport* transport, uint64_t now) {
    const struct router_address* const gate = &transport->channel[transport->joined].router;
    struct output* const out = &transport->core->out;
    out->blocked = transport->awaits_room = false;
    while (out->taken < out->used) {
        const bool is_full = gates_are_full(transport->gates, gate);
        if (is_full && !transport->moving) {
            output_put_back(transport->core, out->bytes + out->taken);
            out->blocked = true;
            transport->backlog_bytes = out->used - out->taken;
            return;
        }
        const uint8_t *const first = out->bytes + out->taken, *frame;
        size_t bytes = 0;
        while (out->taken < out->used && bytes < OUTPUT_SLICE) {
            const size_t each = ph_core_output(transport->core, &frame);
            if (transport->moving && !output_is_for_old_router(transport->core, frame)) {
                send_to_next(transport, frame, each, now);
                break;
            }
            bytes += each;
        }
        if (bytes != 0 && !is_full) {
            gates_send(transport->gates, gate, first, bytes, now);
        }
    }
    out->taken = out->used = 0;
}

/* Sends a heartbeat that tests whether GSO works on the path. It is sent before the queued frames,
 * which might fill a queue in the network and cause its loss. */
static void probe_for_gso(struct transport* transport, uint64_t now) {
    struct output* const out = &transport->core->out;
    const struct output waiting = *out;
    *out = (struct output){.offers_sharing = true, .accepts_padding = waiting.accepts_padding};
    registration_check(transport->core, now);
    transport->gso.used = out->used != 0;
    send_output(transport, now);
    free(out->bytes);
    *out = waiting;
}

/* While the socket is full, moves newly queued control frames, such as heartbeats, ahead of the
 * queued messages, so that the registration does not expire. A deregister frame stays behind the
 * messages. */
static void overtake_backlog(struct transport* transport) {
    const struct output* const out = &transport->core->out;
    uint8_t* front = out->bytes + out->taken;
    for (size_t at = out->taken + transport->backlog_bytes, bytes = 0; at < out->used;
         at += bytes) {
        uint8_t copy[DATAGRAM_SMALL];
        uint8_t* const datagram = out->bytes + at;
        bytes = datagram_length(datagram);
        if (datagram[3] != TYPE_MESSAGE && datagram[3] != TYPE_DEREGISTER && bytes <= sizeof copy) {
            memcpy(copy, datagram, bytes);
            memmove(front + bytes, front, (size_t)(datagram - front));
            memcpy(front, copy, bytes);
            front += bytes;
        }
    }
}

/* Updates whether the router may pad its datagrams to this agent without limit. Heartbeats carry
 * that permission and measure the RTT that it depends on, so this may send an extra heartbeat. */
static void update_padding(struct transport* transport, uint64_t now) {
    ph_core* const core = transport->core;
    const struct registration* const r = &core->registration;
    const struct router_address* const router = &transport->channel[transport->joined].router;
    struct link_speed* const speed = &transport->speed;
    speed->is_nearby |= r->shares && is_loopback(router);
    const bool measures =
        r->shares && !transport->moving && !is_gate(router) && !is_loopback(router);
    if (measures && core->deliveries.new_losses != 0) {
        link_speed_take_losses(speed, core->deliveries.new_losses, now);
    }
    core->deliveries.new_losses = 0;
    core->out.accepts_padding = measures && link_speed_has_capacity(speed, now);
    if (measures && r->asked == 0 && link_speed_wants_heartbeat(speed, now)) {
        registration_check(core, now);
    }
}

void transport_send(struct transport* transport, uint64_t now) {
    struct deliveries* const all = &transport->core->deliveries;
    const int before = hold_cancel();
    transport_follow(transport, now);
    const bool has_gate = is_gate(&transport->channel[transport->joined].router);
    gso_follow(&transport->gso, transport->core, now);
    if (SYSTEM_HAS_GSO && !has_gate && gso_wants_probe(&transport->gso, transport->core, now)) {
        probe_for_gso(transport, now);
    }
    update_padding(transport, now);
    if (transport->core->out.blocked) {
        overtake_backlog(transport);
    }
    (has_gate ? send_to_gate : send_output)(transport, now);
    allow_cancel(before);
    /* `out.pads` allows padding inside frames. Unlike padding between frames, which the router
     * strips, it travels on to the receiver. It is therefore used only at a high send rate; a short
     * RTT to the router is not enough. */
    transport->core->out.pads = transport->gso.pass && now < transport->speed.pads_until;
    /* Compute how many full-sized datagrams the receive buffer holds. Only 3/4 of it counts,
     * because the kernel releases the space of datagrams already read in steps of a quarter. */
    const size_t each =
        all->datagram_bytes + (transport->gso.pass ? OVERHEAD_IN_GSO_BATCH : OVERHEAD_ALONE);
    const size_t room = has_gate ? GATE_BURST_BYTES : transport->buffer_bytes / 4 * 3;
    all->burst_frames = (unsigned)max_u64(WINDOW_MIN, room / each);
}
