/* SPDX-License-Identifier: BSD-3-Clause */
#include "protocol/transport/trains.h"

enum { WORTH_A_PROBE = 8 }; /* datagrams that could have joined a train */

_Static_assert((int)TRAIN_BYTES == (int)OUTPUT_SLICE, "a slice of output fills one GSO batch");

static const uint64_t kAfterSuccess = 100 * MS;
static const uint64_t kPauseFirst = 250 * MS, kPauseMax = 60000 * MS;

void trains_failed(struct trains* trains, uint64_t now) {
    trains->pass = trains->used = trains->probing = false;
    trains->pause = min_u64(max_u64(kPauseFirst, 2 * trains->pause), kPauseMax);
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
