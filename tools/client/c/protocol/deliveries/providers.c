/* SPDX-License-Identifier: BSD-3-Clause */
/* The provider of a message: it is kept, watched, and told to drop fragments. */
#include "protocol/deliveries/deliveries.h"
#include "protocol/transport/transport.h"

static const uint64_t kWatch = 500 * MS;    /* between two pings while requests are in hand */
static const uint64_t kPing = 3000 * MS;    /* for how long one is repeated */
static const uint64_t kRelease = 2000 * MS; /* then a receiver takes the room back by itself */

void keep_provider(const struct delivery* delivery, const struct path* peer) {
    struct sequence* const sequence = delivery->sequence;
    if (sequence != NULL && !sequence->held) {
        sequence->basic = peer->basic;
        sequence->held = !peer->basic;
        sequence->holder = peer->id;
    }
}

void delivery_bind(ph_core* core, struct delivery* delivery, struct path* peer, uint64_t now) {
    struct path* const before = delivery->path;
    if (before == peer) {
        return;
    }
    if (!delivery->held && now < peer->sizing.raise_at) { /* first frames must reach any provider */
        size_lower(core, before, peer->sizing.datagram_bytes, now);
    }
    leave_path(core, delivery);
    if (peer->trip.smoothed <= 0 && before->trip.smoothed > 0) {
        trip_sample(&peer->trip, before->trip.smoothed, 0);
    }
    delivery->held = true;
    join_path(delivery, peer);
    if (delivery->state == IN_HAND) {
        provider_watch(core, peer, now);
    }
    keep_provider(delivery, peer);
}

void delivery_reset(ph_core* core, struct delivery* delivery) {
    delivery_unbind(core, delivery);
    if (delivery->state == IN_HAND) {
        count_unreported(core, delivery, true);
    }
    delivery->state = WAITING;
    delivery->again_at = NEVER;
    delivery->wait = 0;
    delivery->doubt |= may_have_arrived(delivery);
    delivery->whole = delivery->again = delivery->was_silent = delivery->searched = false;
    delivery->open = 0;
    delivery_undivide(delivery);
}

void provider_watch(ph_core* core, struct path* peer, uint64_t now) {
    ++peer->in_hand;
    if (peer->watch_at == NEVER) {
        peer->watch_at = now + kWatch;
        timer_set(&core->deliveries.timers, &peer->timer, peer->watch_at);
    }
}

void provider_ping(ph_core* core, struct path* peer, uint64_t now) {
    if (peer->ping != NULL || (peer->pinged_at != 0 && now < peer->pinged_at + kWatch / 2)) {
        return;
    }
    const struct delivery nothing = {.deadline = now};
    struct delivery* const probe = probe_new(core, NOTICE, &nothing, &peer->id, 0);
    if (probe != NULL) {
        probe->deadline = now + kPing;
        peer->pinged_at = now;
        peer->ping = probe_start(core, probe, now) ? probe : NULL;
    }
}

void provider_watch_due(ph_core* core, struct path* peer, uint64_t now) {
    if (now >= peer->watch_at) {
        peer->watch_at = peer->in_hand != 0 ? now + kWatch : NEVER;
        if (peer->in_hand != 0) {
            provider_ping(core, peer, now);
        }
    }
    timer_set(&core->deliveries.timers, &peer->timer, peer->watch_at);
}

/* That would also keep out what has the same ids: a failure after an answer, or a record after its
 * pack. */
void release_fragments(ph_core* core,
                       const struct delivery* delivery,
                       const ph_id* agent,
                       uint64_t now) {
    const struct path* const peer = agent != NULL ? path_find(core, agent) : NULL;
    if (delivery->count == 1 || (delivery->flags & PACKED) != 0 || delivery->role == AN_ANSWER ||
        (peer != NULL && peer->basic)) {
        return;
    }
    struct delivery* const probe = probe_new(core, NOTICE, delivery, agent, CANCEL);
    if (probe != NULL) {
        probe->deadline = now + kRelease;
        probe_start(core, probe, now);
    }
}
