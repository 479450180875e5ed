/* SPDX-License-Identifier: BSD-3-Clause */
/* What a sender does when a router drops or redirects one message, or must search it again. */
#pragma once

#include "protocol/delivery.h"

/* The agent that has some of a message. NULL: that is not known. */
static inline const ph_id* receiver_of(const struct delivery* delivery) {
    if (delivery->follows && delivery->has_taker) {
        return &delivery->taker;
    }
    return delivery->held && delivery->path != NULL ? &delivery->path->id : NULL;
}

/* --- verdicts.c --- */
/* Takes a router's error. False: it is no verdict, and is handled like any other. */
bool verdicts_error(ph_core* core,
                    struct delivery* delivery,
                    const struct frame* error,
                    uint64_t now);
bool has_reported_fragments(const struct delivery* delivery);
/* Has a receiver drop the fragments of a message that it will not get. NULL: the provider of its
 * conversation. */
void release_fragments(ph_core* core,
                       const struct delivery* delivery,
                       const ph_id* agent,
                       uint64_t now);

/* --- striking.c --- */
/* `struck`: the places of records, as the router's error has them. */
void pack_strike(
    ph_core* core, struct delivery* pack, const uint8_t* struck, size_t bytes, uint64_t now);
/* The router has not named the records, so each goes alone. */
void pack_scatter(ph_core* core, struct delivery* pack, const struct frame* error, uint64_t now);

/* --- sending.c --- */
/* Gives a pack whose records have changed new ids, which no late error has. */
void delivery_rewrite(ph_core* core, struct delivery* pack, size_t bytes, unsigned records);
/* Takes it out of its conversation's order. */
void detach(ph_core* core, struct delivery* delivery, uint64_t now);
