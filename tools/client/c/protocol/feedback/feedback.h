/* SPDX-License-Identifier: BSD-3-Clause */
/* Applies receivers' ACKs and routers' errors to deliveries. */
#pragma once

#include "protocol/state/core.h"

/* --- refused_batches.c --- */
/* Removes the records that a policy drops or redirects from a batch. `rejected`: the record indexes
 * from the router's TLV_REJECTED. */
void batch_remove_rejected(ph_core* core,
                           struct delivery* batch,
                           const uint8_t* rejected,
                           size_t bytes);
/* Resends a batch as individual messages, so that the router accepts or refuses each separately.
 * Used when an error does not say which messages a policy affects. */
void batch_send_singly(ph_core* core, struct delivery* batch, const struct frame* error);

/* --- verdicts.c --- */
/* Handles a router's error if it stems from a policy or an access rule. False: the error has
 * another cause, and the caller must handle it. */
bool verdicts_error(ph_core* core, struct delivery* delivery, const struct frame* error);

/* --- acks.c --- */
/* Records what any frame of a peer shows: that it is there, and what it understands. */
void peer_take_frame(const ph_core* core, const struct frame* frame, struct path* peer);
void acks_take_frame(ph_core* core, const struct frame* frame, struct path* peer);
/* A basic client, which sends no ACKs, may confirm a one-way message by a reply with its ids.
 * Returns whether `reply` was such a confirmation. */
bool acks_take_confirmation(ph_core* core, const struct frame* reply, struct path* peer);
/* Records the incarnation (the random id of a running client) that a peer states, and handles the
 * peer's restart if it has changed. False: the incarnation is 0, or belongs to the peer's previous
 * process. */
bool is_current(ph_core* core, struct path* peer, uint32_t incarnation);
/* Treats a reply as the ACK of its request. `reply` is NULL if only a part has arrived. */
void acks_take_reply(ph_core* core, struct delivery* request, struct path* peer, ph_message* reply);

/* --- router_errors.c --- */
void errors_frame(ph_core* core, const struct frame* frame);
/* Handles the router's response to departure_ask(), the query whether `agent` is gone for good. */
void errors_departure(ph_core* core, const ph_id* agent, const struct frame* reply);
