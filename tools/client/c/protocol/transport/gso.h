/* SPDX-License-Identifier: BSD-3-Clause */
/* Decides whether datagrams may be sent in batches with UDP generic segmentation offload (GSO).
 * Some network paths silently drop GSO batches, such as a veth pair to a port that cannot
 * segment them. The path is therefore probed with a heartbeat that is sent as a GSO batch: before
 * GSO is turned on, and again each second while GSO is used. */
#pragma once

#include "protocol/transport/gso_layout.h"
#include "protocol/transport/transport.h"

/* All zero: the path to the router is untested, and GSO is off. */
struct gso_state {
    bool pass;    /* GSO is on: the last probe was acknowledged */
    bool used;    /* GSO was used since the last heartbeat, or is wanted now */
    bool probing; /* the heartbeat `number` was sent as a probe and awaits its response */
    /* Datagrams since the last heartbeat that could have joined a GSO batch, had GSO been on. */
    unsigned missed;
    uint64_t number;
    uint64_t probe_at; /* no heartbeat is sent early for a probe before this time */
    uint64_t pause;    /* backoff after the last failure; 0 after a success */
    uint64_t timeouts; /* `deliveries.timeouts` (RTO count) at the last gso_follow() */
};

/* Turns GSO on if the heartbeat that probes it was acknowledged, and off if that heartbeat was
 * lost. A retransmission timeout while GSO is in use also turns GSO off. */
void gso_follow(struct gso_state* gso, ph_core* core, uint64_t now);
/* Whether the pending output would gain enough from GSO to send a heartbeat early, as a probe. */
bool gso_wants_probe(struct gso_state* gso, const ph_core* core, uint64_t now);
/* Call it when a heartbeat is about to be sent. Returns true if the heartbeat is to probe GSO, and
 * must therefore be sent as two copies in one GSO batch. */
bool gso_take_heartbeat(struct gso_state* gso, const ph_core* core);
/* Turns GSO off and backs off: a probe was lost, or the kernel has refused a GSO batch. */
void gso_failed(struct gso_state* gso, uint64_t now);
