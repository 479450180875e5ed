/* SPDX-License-Identifier: BSD-3-Clause */
/* Which provider a message goes to: it is found, kept and watched, and left when it is gone. */
#include "protocol/internal.h"
#include "protocol/verdicts.h"

static const uint64_t kWatch = 500 * MS; /* between two pings while requests are in hand */
static const uint64_t kPing = 3000 * MS; /* for how long one is repeated */

struct delivery* probe_new(ph_core* core,
                           enum role role,
                           const struct delivery* about,
                           const ph_id* agent,
                           uint8_t wanted) {
    uint8_t payload[PROBE_BYTES] = {wanted};
    write64(payload + 1, about->number);
    const ph_address to = agent != NULL ? ph_to_agent(*agent) : about->to;
    struct delivery* const probe =
        delivery_new(role, &to, payload, wanted != 0 ? sizeof payload : 0, NULL);
    if (probe != NULL) {
        probe->conversation = about->conversation;
        probe->number = next_ticket(core);
        probe->performative = INFORM;
        probe->flags |= PROBE;
        probe->deadline = later(about->deadline, 1000 * MS);
    }
    return probe;
}

static void keep_provider(const struct delivery* delivery, const struct path* peer) {
    struct sequence* const sequence = delivery->sequence;
    if (sequence != NULL && !sequence->held) {
        sequence->basic = peer->basic;
        sequence->held = !peer->basic;
        sequence->holder = peer->id;
    }
}

void met(ph_core* core, struct delivery* probe, struct path* peer, ph_error error, uint64_t now) {
    struct delivery* const delivery = probe->probe;
    if (delivery == NULL) {
        return;
    }
    delivery->probe = NULL;
    if (error == PH_NO_ANSWER) { /* the message is patient, and has outlasted its probe */
        const bool held = delivery->held;
        const ph_id holder = delivery->path->id;
        unbind(core, delivery, now);
        launch(core, delivery, held ? &holder : NULL, now);
    } else if (error != PH_OK) {
        delivery_fail(core, delivery, error == PH_GONE ? probe->code : error, now);
    } else if (peer->incarnation == 0 && !is_for_any(delivery) && delivery->to.capability[0] != 0) {
        delivery_finish(core, delivery, PH_UNSUPPORTED, NULL, now);
    } else {
        unbind(core, delivery, now);
        keep_provider(delivery, peer);
        if (peer->incarnation == 0) {
            delivery->careful = false;
            delivery->header_bytes = 0;
            delivery->flags &= (uint16_t)~HEADERS;
        }
        launch(core,
               delivery,
               peer->incarnation != 0 || !is_for_any(delivery) ? &peer->id : NULL,
               now);
    }
}

void pin(ph_core* core, struct delivery* delivery, struct path* peer, uint64_t now) {
    struct path* const before = delivery->path;
    if (before == peer) {
        return;
    }
    if (!delivery->held && now < peer->sizing.raise_at) { /* first frames must reach any provider */
        size_lower(core, before, peer->sizing.datagram_bytes, now);
    }
    leave_path(core, delivery, now);
    if (peer->trip.smoothed <= 0 && before->trip.smoothed > 0) {
        trip_sample(&peer->trip, before->trip.smoothed, 0);
    }
    delivery->held = true;
    join_path(delivery, peer);
    if (delivery->state == IN_HAND) {
        watch(core, peer, now);
    }
    keep_provider(delivery, peer);
}

static void reset(ph_core* core, struct delivery* delivery, uint64_t now) {
    unbind(core, delivery, now);
    if (delivery->state == IN_HAND) {
        count_unreported(core, delivery, true);
    }
    delivery->state = WAITING;
    delivery->again_at = NEVER;
    delivery->wait = 0;
    delivery->doubt |= may_have_arrived(delivery);
    delivery->whole = delivery->again = delivery->was_silent = delivery->searched = false;
    delivery->open = 0;
    undivide(delivery);
}

bool is_repeatable(const struct delivery* delivery) {
    return !may_have_arrived(delivery) ||
           (delivery->repeat != PH_NEVER && (delivery->stream == NULL || !delivery->stream->begun));
}

/* A new run, since the next provider knows nothing of this one. */
static void restart_sequence(ph_core* core, struct sequence* sequence, bool same) {
    for (struct link* at; (at = list_take(&sequence->open)) != NULL;) {
        struct delivery* const delivery = OWNER(at, struct delivery, in_sequence);
        list_remove(&delivery->parked);
        delivery->numbered = false;
    }
    sequence->held = same;
    sequence->run = (uint32_t)random_id(core);
}

void redirect(
    ph_core* core, struct link* picked, struct path* gone, ph_error code, bool same, uint64_t now) {
    struct link failed;
    list_clear(&failed);
    for (struct link *at = picked->previous, *previous; at != picked; at = previous) {
        struct delivery* const delivery = OWNER(at, struct delivery, picked);
        struct sequence* const sequence = delivery->sequence;
        previous = at->previous;
        if (delivery->state == ENDED) { /* a probe, with its message */
            list_remove(at);
            continue;
        }
        if (sequence != NULL && sequence->held && same_id(&sequence->holder, &gone->id)) {
            restart_sequence(core, sequence, same);
        }
        if (!is_repeatable(delivery)) {
            unbind(core, delivery, now);
            list_append(&failed, at);
            continue;
        }
        reset(core, delivery, now);
        if (sequence != NULL) {
            list_remove(&delivery->parked);
            delivery->numbered = false;
            list_prepend(&sequence->waiting, &delivery->in_sequence);
        }
    }
    for (struct link* at; (at = list_take(picked)) != NULL;) {
        struct delivery* const delivery = OWNER(at, struct delivery, picked);
        if (delivery->state != ENDED && delivery->sequence != NULL) {
            admit(core, delivery->sequence, now);
        } else if (delivery->state != ENDED) {
            launch(core, delivery, same ? &gone->id : NULL, now);
        }
    }
    for (struct link* at; (at = list_take(&failed)) != NULL;) {
        delivery_fail(core, OWNER(at, struct delivery, picked), code, now);
    }
}

void replace(ph_core* core, struct delivery* request, const ph_id* agent, uint64_t now) {
    detach(core, request, now);
    reset(core, request, now);
    request->careful = true;
    request->first_at = now;
    launch(core, request, agent, now);
}

void watch(ph_core* core, struct path* peer, uint64_t now) {
    ++peer->in_hand;
    if (peer->watch_at == NEVER) {
        peer->watch_at = now + kWatch;
        timer_set(&core->deliveries.timers, &peer->timer, peer->watch_at);
    }
}

void ping(ph_core* core, struct path* peer, uint64_t now) {
    if (peer->ping != NULL || (peer->pinged_at != 0 && now < peer->pinged_at + kWatch / 2)) {
        return;
    }
    const struct delivery nothing = {.deadline = now};
    struct delivery* const probe = probe_new(core, TELLS, &nothing, &peer->id, 0);
    if (probe != NULL) {
        probe->deadline = now + kPing;
        peer->pinged_at = now;
        peer->ping = delivery_start(core, probe, now) ? probe : NULL;
    }
}

void watch_due(ph_core* core, struct path* peer, uint64_t now) {
    if (now >= peer->watch_at) {
        peer->watch_at = peer->in_hand != 0 ? now + kWatch : NEVER;
        if (peer->in_hand != 0) {
            ping(core, peer, now);
        }
    }
    timer_set(&core->deliveries.timers, &peer->timer, peer->watch_at);
}
