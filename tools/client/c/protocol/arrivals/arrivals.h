/* SPDX-License-Identifier: BSD-3-Clause */
/* The receive path: from another agent's frame until the application has the message. */
#pragma once

#include "protocol/state/core.h"

/* --- seen.c --- */
bool seen_before(const ph_core* core, uint64_t hash);
/* Prefetches the table entries that seen_before() will read for a datagram. */
void seen_prefetch(const ph_core* core, const uint8_t* datagram, size_t bytes);
/* Like seen_prefetch(), for a parsed frame. Prefetching helps because a busy agent's tables for
 * duplicate detection do not fit the CPU cache. */
void seen_prefetch_key(const ph_core* core, const struct frame* frame);
void seen_add(ph_core* core, uint64_t hash);

/* Derives the hash of a message's fence from the message's hash. A fence is an entry in the
 * duplicate detection table that blocks late copies of a message that may go to another provider.
 * It blocks only copies addressed to a capability, not those addressed to this agent's id. */
static inline uint64_t fence_of(uint64_t hash) {
    return hash_add(hash, 1) | 1;
}

/* The length of the whole message in bytes. For a fragment, it is an estimate. */
static inline size_t arrival_bytes(const struct arrival* arrival) {
    const bool is_partial = arrival->message == NULL && arrival->count != 0;
    return arrival->frame.bytes * (is_partial ? arrival->count : 1);
}

/* --- ordering.c --- */
/* Finds or creates the receive state of a sequence: consecutively numbered messages that are
 * delivered in order. `run` is the sequence's id. Skips the messages numbered below `floor`, which
 * the sender no longer waits for. Returns NULL if memory runs out. */
struct order* order_get(ph_core* core, const struct frame* frame, uint32_t run, uint32_t floor);
bool order_holds(ph_core* core, const struct order* order, uint32_t seq);
bool orders_have_room(ph_core* core, const struct arrival* arrival);
/* Buffers an out-of-order message, and takes ownership of it. Returns false if memory runs out. */
bool order_hold(ph_core* core, const struct arrival* arrival);
/* Moves the sequence's next message from the out-of-order buffer to `arrival`. Returns false if
 * that message has not arrived. */
bool order_take(ph_core* core, struct order* order, struct arrival* arrival);
/* Drops a sequence's out-of-order messages. Their sender still has them, and retransmits them. */
void order_drop(ph_core* core, struct order* order);
void orders_drop_silent(ph_core* core, uint64_t silence);
void orders_close(ph_core* core);

/* --- inbox.c --- */
/* Whether the frame is for a capability that the agent does not serve; see offers_refuse(). */
bool is_for_withdrawn_offer(ph_core* core, const struct frame* frame);
/* Returns the error code with which to refuse the message, or PH_OK. Sets arrival->name to the name
 * of the capability that the message is for. */
ph_error inbox_refusal(ph_core* core, struct arrival* arrival);
/* Copies the payload into arrival->message, unless that exists. Returns false if memory runs
 * out. */
bool arrival_keep(struct arrival* arrival);
/* Passes a message to the request that it replies to, or to the application. Takes ownership of
 * arrival->message. Returns false if memory runs out or the headers are malformed. */
bool inbox_accept(ph_core* core, struct arrival* arrival);

/* --- accepting.c --- */
/* Whether the message is a duplicate of one that was already accepted. */
bool arrival_is_known(ph_core* core, const struct frame* frame, uint64_t hash);
void acknowledge_taken(ph_core* core, const struct arrival* arrival, uint64_t wait);
/* After a registration, and before a deregistration, acknowledges again the recent messages that
 * were addressed to a capability. Their first ACKs may have been lost, and routers may now pass the
 * retransmissions to other providers. */
void ack_chosen_again(ph_core* core);
/* Decides whether to accept a message that is not a duplicate. If not, refuses it and returns
 * false. */
bool arrival_admit(ph_core* core, struct arrival* arrival);
void arrival_refuse(ph_core* core, const struct frame* frame, ph_error code);
/* Delivers the buffered messages that are now in order, even if the inbox is full by now. */
void order_release(ph_core* core, struct order* order);
/* Delivers a complete message, or buffers it if it is out of order. Takes ownership of
 * arrival->message. */
void arrival_complete(ph_core* core, struct arrival* arrival);

/* --- transfer.c --- */
void transfer_fragment(ph_core* core, struct arrival* arrival);
struct transfer* transfer_find(ph_core* core, const struct frame* frame, uint64_t hash);
void transfer_end(ph_core* core, struct transfer* transfer);
/* Drops expired reassemblies. Returns the time at which to call it next. */
uint64_t transfers_due(ph_core* core);

/* --- receiving.c --- */
void arrivals_open(struct arrivals* all);
void arrivals_frame(ph_core* core,
                    const struct frame* frame,
                    struct sender* sender,
                    uint64_t came_at);
uint64_t arrivals_due(ph_core* core);
void arrivals_close(ph_core* core);
