/* SPDX-License-Identifier: BSD-3-Clause */
#include "protocol/transport/trains.h"

enum {
    WORTH_A_PROBE = 8, /* datagrams that could have joined a train */
    OUTER_BYTES = 42,  /* that a frame saves by sharing a datagram */
    PADDING_SHARE = 16,
};

static const uint64_t kAfterSuccess = 100 * MS;
static const uint64_t kPauseFirst = 250 * MS, kPauseMax = 60000 * MS;

/* A link drops a train as a whole if its datagrams are too long. So the probes for sizes leave
 * alone, and so do the frames for the router. */
static bool may_share(const uint8_t* datagram) {
    return datagram[3] == TYPE_MESSAGE && (read16(datagram + 8) & PROBE) == 0;
}

/* The link finds a narrow path by short packets that arrive beside long ones that do not. */
static bool is_of_link(const uint8_t* datagram) {
    return (datagram[4] == PROXY || datagram[4] == INFORM) &&
           read16(datagram + 8) == (EXTENDED | WANT_ERROR);
}

static bool is_allowed(const struct train* train, enum sharing sharing, bool has_gso) {
    const size_t saved = (size_t)(train->frames - train->datagrams) * OUTER_BYTES;
    const size_t little = sharing != NO_SHARING ? train->bytes / PADDING_SHARE + saved : 0;
    return train->datagrams <= (has_gso ? TRAIN_DATAGRAMS : 1) &&
           train_bytes(train) <= TRAIN_BYTES &&
           (sharing == ANY_PADDING || train_bytes(train) - train->bytes <= little);
}

enum train_place train_add(
    struct train* train, const uint8_t* frame, size_t bytes, enum sharing sharing, bool has_gso) {
    sharing = is_of_link(frame) || is_of_link(train->first) ? NO_SHARING : sharing;
    const bool joins = sharing != NO_SHARING && train->last + bytes <= train->room;
    const size_t last = joins ? train->last + bytes : bytes;
    const struct train grown = {.first = train->first,
                                .bytes = train->bytes + bytes,
                                .each = latest(train->each, last),
                                .last = last,
                                .room = latest(train->room, bytes),
                                .frames = train->frames + 1,
                                .datagrams = train->datagrams + (joins ? 0 : 1)};
    if (frame != train->first + train->bytes || !may_share(frame) || !may_share(train->first) ||
        !is_allowed(&grown, sharing, has_gso)) {
        return NOT_IN_TRAIN;
    }
    *train = grown;
    return joins ? SAME_DATAGRAM : NEXT_DATAGRAM;
}

void trains_failed(struct trains* trains, uint64_t now) {
    trains->pass = trains->used = trains->probing = false;
    trains->pause = earlier(latest(kPauseFirst, 2 * trains->pause), kPauseMax);
    trains->probe_at = now + trains->pause;
}

void trains_follow(struct trains* trains, ph_core* core, uint64_t now) {
    struct registration* const r = &core->registration;
    if (trains->timeouts != core->deliveries.timeouts) {
        trains->timeouts = core->deliveries.timeouts;
        trains->pass &= !trains->used;
        r->shares = false; /* a router of an earlier release may have taken its place */
    }
    if (!trains->probing || r->number != trains->number) {
        trains->probing = false;
    } else if (r->tries > 1) {
        trains_failed(trains, now);
    } else if (r->asked == 0) {
        trains->pass = true;
        trains->probing = false;
        trains->pause = 0;
        trains->probe_at = now + kAfterSuccess;
    }
}

bool trains_want_probe(struct trains* trains, const ph_core* core, uint64_t now) {
    const struct output* const out = &core->out;
    if (trains->pass || now < trains->probe_at || core->registration.asked != 0 ||
        core->registration.moving || out->blocked) {
        return false;
    }
    const enum sharing sharing = core->registration.shares ? ANY_PADDING : NO_SHARING;
    struct train train = {0};
    for (size_t at = out->taken, bytes = 0; at < out->used && trains->missed < WORTH_A_PROBE;
         at += bytes) {
        bytes = datagram_length(out->bytes + at);
        const enum train_place place =
            at != out->taken ? train_add(&train, out->bytes + at, bytes, sharing, true)
                             : NOT_IN_TRAIN;
        trains->missed += place != NOT_IN_TRAIN ? 1 : 0;
        train = place != NOT_IN_TRAIN ? train : train_of(out->bytes + at, bytes);
    }
    return trains->missed == WORTH_A_PROBE;
}

bool trains_take_heartbeat(struct trains* trains, const ph_core* core) {
    const struct registration* const r = &core->registration;
    if (r->asked != TYPE_HEARTBEAT || r->tries != 1) {
        return false;
    }
    if (trains->probing) {
        return true; /* it was put back; a single copy would fake a success */
    }
    trains->pass &= trains->used; /* the router may be replaced while nothing tries the way */
    trains->probing = trains->used;
    trains->number = r->number;
    trains->used = false;
    trains->missed = 0;
    return trains->probing;
}
