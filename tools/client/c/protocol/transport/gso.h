/* SPDX-License-Identifier: BSD-3-Clause */
/* How frames leave together: in shared datagrams, and those in trains (UDP GSO). Some ways lose
 * trains without an error, such as a veth pair to a router of an earlier release. So a heartbeat
 * that is sent as a train tries the way first, and again each second while trains are used. */
#pragma once

#include "protocol/transport/gso_layout.h"
#include "protocol/transport/transport.h"

/* All zero: nothing is known of the way. */
struct gso_state {
    bool pass;       /* the last probe has arrived */
    bool used;       /* since the last heartbeat, or wanted by now */
    bool probing;    /* the heartbeat `number` has left as a train */
    unsigned missed; /* datagrams since then that could have joined a train */
    uint64_t number;
    uint64_t probe_at; /* no heartbeat is sent early for a probe before this time */
    uint64_t pause;    /* after the last failure */
    uint64_t timeouts; /* as last seen in the core */
};

/* Learns from the core what has become of the probe, and of the trains. */
void gso_follow(struct gso_state* gso, ph_core* core, uint64_t now);
/* Whether the output is worth a heartbeat now, as a probe. */
bool gso_wants_probe(struct gso_state* gso, const ph_core* core, uint64_t now);
/* The core sends a heartbeat. Returns whether it is to leave twice, as a train. */
bool gso_take_heartbeat(struct gso_state* gso, const ph_core* core);
/* A probe was lost, or the kernel has refused a train. */
void gso_failed(struct gso_state* gso, uint64_t now);
