/* SPDX-License-Identifier: BSD-3-Clause */
/* When an agent sends heartbeats, and when it repeats a request to its router.
 *
 * A crowded router tells its agents a longer interval. An idle agent waits that long for its next
 * heartbeat, and as long at a silent router. Work ends such a wait at once. */
#pragma once

#include "protocol/state/core.h"

void pace_open(struct pace* pace);
/* Returns when the next request leaves at the latest. */
uint64_t pace_note_work(struct pace* pace, uint64_t now);
bool pace_is_idle(const struct pace* pace, uint64_t now);

void pace_renewed(struct pace* pace, uint64_t now);
bool pace_may_have_lapsed(const struct pace* pace, uint64_t now);
/* From the ack of a register, and from that of a heartbeat. */
void pace_take_lease(struct pace* pace, const struct frame* ack);
void pace_take_interval(struct pace* pace, const struct frame* ack);
/* After an ack. These three return the time of the next heartbeat. */
uint64_t pace_plan_beat(ph_core* core, bool may_idle, uint64_t now);
uint64_t pace_next_beat(ph_core* core, uint64_t now);
/* The router has said that it shuts down. */
uint64_t pace_plan_restart(ph_core* core, uint64_t now);

/* Of a register that the router may hold for 1.5 s, while it asks the id's holder. */
unsigned pace_held_tries(const ph_core* core);
/* A request leaves for the `tries`-th time. Returns when its answer is overdue. */
uint64_t pace_plan_try(ph_core* core, unsigned tries, bool held, uint64_t now);
/* After a refusal that ends by itself, and names no time. */
uint64_t pace_plan_refused(ph_core* core, uint64_t now);
/* `held`: the router may have kept the request for a while. */
void pace_answered(struct pace* pace, bool held, uint64_t now);

/* Whether this conflict gets a heartbeat, and whether the program is told of it. */
bool pace_answers_conflict(struct pace* pace, uint64_t now);
bool pace_tells_conflict(struct pace* pace, uint64_t now);
