/* SPDX-License-Identifier: BSD-3-Clause */
/* The time that a full router has named for an agent's register.
 *
 * If the wait is long, an agent that needs a router may first ask its other ones. It does so once,
 * and keeps the earliest time. All of this ends when it is registered. */
#pragma once

#include "protocol/state/core.h"

/* A longer wait would delay the notice of a dead router. */
bool is_long_wait(uint64_t at, uint64_t now);

/* False: the wait is long, and another router has named an earlier time. */
bool retry_after_take(
    struct retry_after* retry_after, unsigned router, uint64_t at, ph_error refusal, uint64_t now);
/* Whether a register to this router must wait. */
bool retry_after_holds_back(struct retry_after* retry_after, unsigned router, uint64_t now);
bool retry_after_asks_others(struct retry_after* retry_after, uint64_t now);
/* This router is silent. If it starts anew, its time means nothing. */
void retry_after_cancel(struct retry_after* retry_after, unsigned router);
/* When the router wants to be asked again. 0: its answer names no time. */
uint64_t retry_at_of(ph_core* core, const struct frame* frame, uint64_t now);
