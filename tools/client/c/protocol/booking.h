/* SPDX-License-Identifier: BSD-3-Clause */
/* The time that a full router has named for an agent's register.
 *
 * If the wait is long, an agent that needs a router may first ask its other ones. It does so once,
 * and keeps the earliest time. All of this ends when it is registered. */
#pragma once

#include "frames/frame.h"

struct booking {
    unsigned router;
    uint64_t at;      /* not before */
    ph_error refusal; /* the last one that has named a time */
    unsigned times;   /* that the router which is asked has named */
    bool waits;       /* a register will leave then */
    bool toured;      /* the other routers were asked */
};

/* A longer wait would delay the notice of a dead router. */
bool is_long_wait(uint64_t at, uint64_t now);

/* False: the wait is long, and another router has named an earlier time. */
bool booking_take(
    struct booking* booking, unsigned router, uint64_t at, ph_error refusal, uint64_t now);
/* Whether a register to this router must wait. */
bool booking_holds_back(struct booking* booking, unsigned router, uint64_t now);
bool booking_begins_tour(struct booking* booking, uint64_t now);
/* This router is silent. If it starts anew, its time means nothing. */
void booking_cancel(struct booking* booking, unsigned router);
/* When the router wants to be asked again. 0: its answer names no time. */
uint64_t retry_at_of(ph_core* core, const struct frame* frame, uint64_t now);
