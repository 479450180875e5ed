/* SPDX-License-Identifier: BSD-3-Clause */
/* When a registered agent asks another router of its list whether it should move there.
 *
 * An agent at a router that is well asks those before it in the list. An agent at a router that is
 * cut off asks all others. One is asked after each heartbeat, until a round is over.
 *
 * The more agents a router has, the longer is the interval that it tells them. Their rounds spread
 * by it, so that they do not all return to another router at once. */
#pragma once

#include "protocol/state/core.h"

enum { TLV_CONDITION = 49 };

/* After the ack of a heartbeat. `urgent`: the router knows of a better one. Returns the router to
 * ask, or the agent's own one. */
unsigned trials_choose(ph_core* core, enum condition condition, bool urgent, uint64_t now);
/* For the answer of the router that was asked. */
bool trials_is_better(const struct trials* trials, enum condition condition);
/* The agent has registered at another router. `returned`: at one before the last. */
void trials_moved(struct trials* trials, bool returned, uint64_t now);
/* A router that seemed better has not taken the agent. */
void trials_failed(struct trials* trials, uint64_t now);
/* A router that was asked has named a time. The next round begins then. */
void trials_postpone(struct trials* trials, unsigned router, uint64_t at);
enum condition condition_in(const struct frame* frame, enum condition otherwise);
