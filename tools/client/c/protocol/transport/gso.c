/* SPDX-License-Identifier: BSD-3-Clause */
#include "protocol/transport/gso.h"

/* Once this many datagrams could have used GSO, a heartbeat is sent early to probe the path. */
enum { WORTH_A_PROBE = 8 };

static_assert((int)GSO_BATCH_BYTES == (int)OUTPUT_SLICE, "a slice of output fills one GSO batch");

/* Minimum time after a successful GSO probe before a heartbeat is sent early as another probe. */
static const uint64_t kAfterSuccess = 100 * MS;
/* First and longest pause after a GSO failure, before a heartbeat is sent early as another probe.
 * The pause doubles with each failure. */
static const uint64_t kPauseFirst = 250 * MS, kPauseMax = 60000 * MS;

void gso_failed(struct gso_state* gso, uint64_t now) {
    gso->pass = gso->used = gso->probing = false;
    gso->pause = min_u64(max_u64(kPauseFirst, 2 * gso->pause), kPauseMax);
    gso->probe_at = now + gso->pause;
}

void gso_follow(struct gso_state* gso, ph_core* core, uint64_t now) {
    struct registration* const r = &core->registration;
    if (gso->timeouts != core->deliveries.timeouts) {
        gso->timeouts = core->deliveries.timeouts;
        gso->pass &= !gso->used;
        /* Stop packing several frames into one datagram: the timeout may mean that the router was
         * replaced by one without a socket port, which cannot read such datagrams. */
        r->shares = false;
    }
    if (!gso->probing || r->number != gso->number) {
        gso->probing = false;
    } else if (r->tries > 1) {
        gso_failed(gso, now);
    } else if (r->asked == 0) {
        gso->pass = true;
        gso->probing = false;
        gso->pause = 0;
        gso->probe_at = now + kAfterSuccess;
    }
}

bool gso_wants_probe(struct gso_state* gso, const ph_core* core, uint64_t now) {
    const struct output* const out = &core->out;
    if (gso->pass || now < gso->probe_at || core->registration.asked != 0 ||
        core->registration.moving || out->blocked) {
        return false;
    }
    const enum sharing sharing = core->registration.shares ? ANY_PADDING : NO_SHARING;
    struct gso_batch gso_batch = {0};
    for (size_t at = out->taken, bytes = 0; at < out->used && gso->missed < WORTH_A_PROBE;
         at += bytes) {
        bytes = datagram_length(out->bytes + at);
        const enum gso_batch_place place =
            at != out->taken ? gso_batch_add(&gso_batch, out->bytes + at, bytes, sharing, true)
                             : NOT_IN_GSO_BATCH;
        gso->missed += place != NOT_IN_GSO_BATCH ? 1 : 0;
        gso_batch = place != NOT_IN_GSO_BATCH ? gso_batch : gso_batch_of(out->bytes + at, bytes);
    }
    return gso->missed == WORTH_A_PROBE;
}

bool gso_take_heartbeat(struct gso_state* gso, const ph_core* core) {
    const struct registration* const r = &core->registration;
    if (r->asked != TYPE_HEARTBEAT || r->tries != 1) {
        return false;
    }
    if (gso->probing) {
        /* The heartbeat that probes GSO has not left yet. It must still go as two copies, since a
         * single datagram would be acknowledged without testing GSO. */
        return true;
    }
    /* Turn GSO off if it was unused since the last heartbeat. It is not retested while unused, so
     * the router could be replaced unnoticed. */
    gso->pass &= gso->used;
    gso->probing = gso->used;
    gso->number = r->number;
    gso->used = false;
    gso->missed = 0;
    return gso->probing;
}
