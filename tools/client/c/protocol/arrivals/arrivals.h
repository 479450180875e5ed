/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages from other agents, until the program has them. */
#pragma once

#include "protocol/state/core.h"

/* --- seen.c --- */
bool seen_before(const ph_core* core, uint64_t hash);
/* Lets the processor fetch what seen_before() will need for a datagram. */
void seen_prefetch(const ph_core* core, const uint8_t* datagram, size_t bytes);
/* The tables of a busy agent do not fit the cache. */
void seen_prefetch_key(const ph_core* core, const struct frame* frame);
void seen_add(ph_core* core, uint64_t hash);

/* Stands for a message that is taken only if it comes to this agent's id. */
static inline uint64_t fence_of(uint64_t hash) {
    return hash_add(hash, 1) | 1;
}

/* Of the whole message, as far as this frame tells. */
static inline size_t arrival_bytes(const struct arrival* arrival) {
    const bool is_partial = arrival->message == NULL && arrival->count != 0;
    return arrival->frame.bytes * (is_partial ? arrival->count : 1);
}

/* --- ordering.c --- */
/* The sender waits for no message below `floor`, so the receiver does not either. NULL: no
 * memory. */
struct order* order_get(ph_core* core, const struct frame* frame, uint32_t run, uint32_t floor);
bool order_holds(ph_core* core, const struct order* order, uint32_t seq);
bool orders_have_room(ph_core* core, const struct arrival* arrival);
/* Takes over the arrival's message. False: no memory. */
bool order_hold(ph_core* core, const struct arrival* arrival);
/* Takes out the message whose turn it is. False: it has not come. */
bool order_take(ph_core* core, struct order* order, struct arrival* arrival);
/* Their sender still has the early messages, and sends them again if it lives. */
void order_drop(ph_core* core, struct order* order);
void orders_drop_silent(ph_core* core, uint64_t silence);
void orders_close(ph_core* core);

/* --- inbox.c --- */
/* Whether its sender can, and should, go to another provider of the capability. */
bool is_for_withdrawn_offer(ph_core* core, const struct frame* frame);
/* An error code if the message cannot be taken now. Else it sets the arrival's name. */
ph_error inbox_refusal(ph_core* core, struct arrival* arrival);
/* Copies the data out of the datagram, unless that is done. False: no memory. */
bool arrival_keep(struct arrival* arrival);
/* Gives a message to its request or to the program. Takes over its `message`. False: no memory. */
bool inbox_accept(ph_core* core, struct arrival* arrival);

/* --- accepting.c --- */
/* Whether the message has come before. */
bool arrival_is_known(ph_core* core, const struct frame* frame, uint64_t hash);
void acknowledge_taken(ph_core* core, const struct arrival* arrival, uint64_t wait);
/* After a move. The first reports may be lost, and repetitions now go to other providers. */
void ack_chosen_again(ph_core* core);
/* Whether a new message is taken. If not, the sender is told why. */
bool arrival_admit(ph_core* core, struct arrival* arrival);
void arrival_refuse(ph_core* core, const struct frame* frame, ph_error code);
/* Hands over the early messages whose turn it is, even if the program is full by now. */
void order_release(ph_core* core, struct order* order);
/* Delivers a whole message, or holds it until its turn. Takes over its `message`. */
void arrival_complete(ph_core* core, struct arrival* arrival);

/* --- transfer.c --- */
void transfer_fragment(ph_core* core, struct arrival* arrival);
struct transfer* transfer_find(ph_core* core, const struct frame* frame, uint64_t hash);
void transfer_end(ph_core* core, struct transfer* transfer);
/* Returns when to call it next. */
uint64_t transfers_due(ph_core* core);

/* --- receiving.c --- */
void arrivals_open(struct arrivals* all);
void arrivals_frame(ph_core* core,
                    const struct frame* frame,
                    struct sender* sender,
                    uint64_t came_at);
uint64_t arrivals_due(ph_core* core);
void arrivals_close(ph_core* core);
