/* SPDX-License-Identifier: BSD-3-Clause */
/* Moves queued requests and conversations between providers. routing/agent-protocol.md has the
 * rules, under "Moving queued requests". */
#pragma once

#include "protocol/state/core.h"

/* --- signals.c --- */

/* The values are those of the wire format. */
enum signal_kind {
    /* From a caller, in a probe. */
    FIND_SLOT = 1,
    RECALL,
    RECALL_DONE,
    /* From a provider, in an ACK frame. */
    SLOT_FREE = 17,
    SLOTS_FULL,
    SLOTS_CLOSED,
    RECALLED,
    NOT_RECALLED,
};

struct signal {
    uint8_t kind;
    uint64_t conversation, number; /* of the request, or of the probe for a slot */
    uint32_t value;
};

/* False: the frame has none. */
bool signal_read(const struct frame* frame, struct signal* signal);
/* Sends a probe on behalf of a request, once: to an agent, or else to the request's capability. */
void signal_probe(ph_core* core,
                  const struct delivery* request,
                  const ph_id* agent,
                  const struct signal* signal);
void signal_respond(ph_core* core,
                    struct sender* caller,
                    uint8_t priority,
                    const struct signal* signal);

/* --- recalls.c: the caller takes a request back --- */

/* Whether its current provider has a recall to respond to, or has refused one. */
bool recall_was_tried(const struct delivery* request);
/* `target` gets the request; NULL: the router selects a provider. */
void recall_start(ph_core* core, struct delivery* request, const ph_id* target);
/* Returns the request, or NULL if the response is late. Sets `unused_target` if the request stays.
 */
struct delivery* recall_responded(ph_core* core,
                                  struct path* peer,
                                  const struct signal* response,
                                  ph_id* unused_target);
uint64_t recalls_due(ph_core* core);

/* --- remote_queues.c: the caller's queued requests --- */

/* A provider has accepted the request. */
void pool_accepted(ph_core* core, struct delivery* request);
/* A receiver has acknowledged further fragments of a message. */
void pool_upload_progressed(ph_core* core, const struct delivery* upload);
/* Takes an ACK frame's flags, before its entries. */
void pool_ack_flags(ph_core* core, struct path* peer, const struct frame* frame);
/* Takes an ACK frame's queue status. Returns the pool of the request that it names, or NULL. */
struct pool* pool_take_status(ph_core* core, struct path* peer, const struct frame* frame);
/* The request that gets the next free slot: a last retry, or else a queued one. May be NULL. */
struct delivery* pool_next_request(const ph_core* core, struct pool* pool);

/* --- free_slots.c: the slots that providers have announced to the caller --- */

void free_slot_add(const ph_core* core, struct pool* pool, struct path* peer);
/* Uses up a slot that the request may get without a probe, and returns its provider, or NULL. */
struct path* free_slot_take(const ph_core* core, struct pool* pool, const struct delivery* request);
/* The same for a slot of any age, which a probe must confirm. */
struct path* free_slot_take_any(struct pool* pool);
/* Like delivery_start(), but prefers an announced slot while other providers have queues. */
bool pool_start(ph_core* core, struct delivery* request);

/* The provider has accepted the request. If the router has sent it there, it takes a slot too. */
static inline void free_slot_note_use(const struct delivery* request, struct path* peer) {
    peer->free_slots.count -= !request->route.has_slot_mark && peer->free_slots.count != 0 ? 1 : 0;
}

/* --- slot_search.c: the caller moves requests to free slots --- */

/* The provider has replied successfully. */
void pool_replied(ph_core* core, const struct delivery* request, struct path* peer);
/* Takes an ACK frame's queue status and any signal, after its entries. */
void pool_ack_frame(ph_core* core, struct path* peer, const struct frame* frame);
uint64_t pools_due(ph_core* core);

/* --- slots.c: the provider's capacity and health --- */

enum reply_kind { REPLY_OK, REPLY_CODED_FAILURE, REPLY_FAILURE };

/* The program of a C agent receives these messages. */
void slots_occupy(ph_core* core, const struct stored* messages);
/* Frees the slots of requests that the program has dropped without a reply. Returns the number of
 * free slots. */
size_t slots_count_free(ph_core* core);
/* The program replies to the job, which may be NULL. */
void slots_note_reply(ph_core* core, struct job* job, enum reply_kind reply);
/* Whether a successful reply to the job announces a free slot. The job may be NULL. */
bool slots_may_announce(const ph_core* core, const struct job* job);
/* Whether callers may send requests for this capability past the router's selection. */
bool slots_are_open(ph_core* core, const char* capability);
/* A moved request is still arriving, so the slots that were promised stay reserved. */
void slots_renew_promise(ph_core* core);
void slots_probed(ph_core* core,
                  struct sender* caller,
                  const struct frame* probe,
                  struct signal signal);

/* --- queue_timeout.c: the provider rejects requests that have waited too long --- */

/* A binding queues the job behind its conversation, or starts it. The job may be NULL. */
void queue_timeout_hold(ph_core* core, struct job* job, bool is_held);
uint64_t queue_timeout_due(ph_core* core);

/* --- handover.c: a draining provider gives up its conversations --- */

/* Whether another agent can take this caller's conversations. False also while that is unknown. */
bool handover_has_successor(ph_core* core, const char* capability, const ph_id* caller);
/* Whether a message of this conversation that precedes `until` still has to run here. NULL: any. */
bool handover_must_wait(const ph_core* core,
                        const struct sender* caller,
                        const struct order* order,
                        const struct job* until);
/* The code with which a new message of a conversation is refused, or PH_OK. */
ph_error handover_refusal(ph_core* core, const struct arrival* arrival);
void handover_listed(ph_core* core, const ph_id* capability, const struct listing* listing);
uint64_t handover_due(ph_core* core);
void handover_close(ph_core* core);

/* --- backlog.c: the provider reports queued requests, and gives them back --- */

void backlog_probed(ph_core* core,
                    struct sender* caller,
                    const struct frame* probe,
                    const struct signal* signal);
/* Until when a draining or closing agent waits for callers to take their requests; 0: it need not.
 */
uint64_t backlog_moves_until(const ph_core* core);
/* Responds to the recalls that are still open, since the agent deregisters. */
void backlog_close(ph_core* core);
uint64_t backlog_due(ph_core* core);
