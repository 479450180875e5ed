/* SPDX-License-Identifier: BSD-3-Clause */
#include "protocol/transport/trains.h"

enum { WORTH_A_PROBE = 8 }; /* datagrams that could have joined a train */

static const uint64_t kAfterSuccess = 100 * MS;
static const uint64_t kPauseFirst = 250 * MS, kPauseMax = 60000 * MS;

/* A link drops a train as a whole if its datagrams are too long. So the probes for sizes leave
 * alone, and so do the frames for the router. */
static bool may_share(const uint8_t* datagram) {
    return datagram[3] == TYPE_MESSAGE && (read16(datagram + 8) & PROBE) == 0;
}

bool train_add(struct train* train, const uint8_t* datagram, size_t bytes) {
    if (bytes > train->each || train->bytes != train->count * train->each ||
        datagram != train->first + train->bytes || train->count == TRAIN_DATAGRAMS ||
        train->bytes + bytes > TRAIN_BYTES || !may_share(datagram) || !may_share(train->first)) {
        return false;
    }
    train->bytes += bytes;
    ++train->count;
    return true;
}

void trains_failed(struct trains* trains, uint64_t now) {
    trains->pass = trains->used = trains->probing = false;
    trains->pause = earlier(latest(kPauseFirst, 2 * trains->pause), kPauseMax);
    trains->probe_at = now + trains->pause;
}

void trains_follow(struct trains* trains, const ph_core* core, uint64_t now) {
    const struct registration* const r = &core->registration;
    if (trains->timeouts != core->deliveries.timeouts) {
        trains->timeouts = core->deliveries.timeouts;
        trains->pass &= !trains->used;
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
    struct train train = {0};
    for (size_t at = out->taken, bytes = 0; at < out->used && trains->missed < WORTH_A_PROBE;
         at += bytes) {
        bytes = datagram_length(out->bytes + at);
        if (train_add(&train, out->bytes + at, bytes)) {
            ++trains->missed;
        } else {
            train = (struct train){out->bytes + at, bytes, bytes, 1};
        }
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
