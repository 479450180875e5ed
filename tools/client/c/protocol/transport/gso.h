/* SPDX-License-Identifier: BSD-3-Clause */
/* Decides whether datagrams may be sent in GSO batches. Some paths drop those without an error,
 * such as a veth pair to a router of an earlier release. A heartbeat that is sent as a GSO batch
 * therefore probes the path first, and again each second while GSO is used. */
#pragma once

#include "protocol/transport/gso_layout.h"
#include "protocol/transport/transport.h"

/* All zero: the path to the router is untested, and GSO is off. */
struct gso_state {
    bool pass;       /* GSO is on: the last probe was acknowledged */
    bool used;       /* GSO was used since the last heartbeat, or is wanted now */
    bool probing;    /* the heartbeat `number` was sent as a probe and awaits its response */
    unsigned missed; /* datagrams since the last heartbeat that could have joined a GSO batch */
    uint64_t number;
    uint64_t probe_at; /* no heartbeat is sent early for a probe before this time */
    uint64_t pause;    /* backoff after the last failure; 0 after a success */
    uint64_t timeouts; /* `deliveries.timeouts` at the last gso_follow() */
};

/* Updates the state from the outcome of the probe. An RTO while GSO is used turns GSO off. */
void gso_follow(struct gso_state* gso, ph_core* core, uint64_t now);
/* Whether the pending output would gain enough from GSO to send a heartbeat early, as a probe. */
bool gso_wants_probe(struct gso_state* gso, const ph_core* core, uint64_t now);
/* Call it when a heartbeat is sent. Returns whether to send two copies in one GSO batch. */
bool gso_take_heartbeat(struct gso_state* gso, const ph_core* core);
/* Turns GSO off and backs off: a probe was lost, or the kernel has refused a GSO batch. */
void gso_failed(struct gso_state* gso, uint64_t now);
