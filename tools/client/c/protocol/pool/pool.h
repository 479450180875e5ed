/* SPDX-License-Identifier: BSD-3-Clause */
/* Moves queued requests and conversations between providers. A slot is a provider's capacity to run
 * one request. routing/agent-protocol.md has the rules, under "Moving queued requests". Times are
 * in microseconds. Each *_due() function does the work that is due, and returns when to call it
 * next, or NEVER. */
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
    uint64_t conversation, number; /* ids of the recalled request, or random ids for FIND_SLOT */
    /* SLOT_FREE: number of free slots. SLOTS_FULL and SLOTS_CLOSED: number of senders with queued
     * messages. Recalls and their responses: the provider's incarnation. */
    uint32_t value;
};

/* Parses the signal in a frame's header. False: the frame has none. */
bool signal_read(const struct frame* frame, struct signal* signal);
/* Sends a signal on behalf of a request, without retransmission: to `agent`, or to the request's
 * capability if that is NULL. */
void signal_probe(ph_core* core,
                  const struct delivery* request,
                  const ph_id* agent,
                  const struct signal* signal);
void signal_respond(ph_core* core,
                    struct sender* caller,
                    uint8_t priority,
                    const struct signal* signal);

/* --- recalls.c: the caller takes a request back --- */

/* Whether the request's current provider has a recall of it pending, or has refused one. */
bool recall_was_tried(const struct delivery* request);
/* Starts to recall a queued request, which then goes to `target`. If `target` is NULL, the router
 * selects the next provider. */
void recall_start(ph_core* core, struct delivery* request, const ph_id* target);
/* Handles RECALLED or NOT_RECALLED. Returns the request, or NULL if no such recall is pending. If
 * the request remains at `peer`, and the free slot chosen for it has not expired, sets
 * `unused_target` to that slot's provider. */
struct delivery* recall_responded(ph_core* core,
                                  struct path* peer,
                                  const struct signal* response,
                                  ph_id* unused_target);
uint64_t recalls_due(ph_core* core);

/* --- remote_queues.c: the caller's queued requests --- */

/* Notes that a provider has accepted the request, which may be queued there and have to move. */
void pool_accepted(ph_core* core, struct delivery* request);
/* Called when further fragments of a message are acknowledged, to detect a busy uplink. */
void pool_upload_progressed(ph_core* core, const struct delivery* upload);
/* Handles IS_DRAINING and HANDS_OVER in an ACK frame. Call it before handling the entries. */
void pool_ack_flags(ph_core* core, struct path* peer, const struct frame* frame);
/* Handles an ACK frame's queue status. Returns the pool of the request that it names, or NULL. */
struct pool* pool_take_status(ph_core* core, struct path* peer, const struct frame* frame);
/* Returns the request that gets the next free slot: a request that waits in this caller for its
 * last retry, or else one that is queued at a provider. NULL if there is none. */
struct delivery* pool_next_request(const ph_core* core, struct pool* pool);

/* --- free_slots.c: the slots that providers have announced to the caller --- */

void free_slot_add(const ph_core* core, struct pool* pool, struct path* peer);
/* Uses up a slot that the request may get without a probe, and returns its provider, or NULL. */
struct path* free_slot_take(const ph_core* core, struct pool* pool, const struct delivery* request);
/* Like free_slot_take(), but accepts a slot of any age, which a probe must then confirm. */
struct path* free_slot_take_any(struct pool* pool);
/* Like delivery_start(), but prefers an announced slot while other providers have queues. */
bool pool_start(ph_core* core, struct delivery* request);

/* Uses up an announced slot of the provider that has accepted the request, unless the caller placed
 * the request itself and so has counted the slot already. */
static inline void free_slot_note_use(const struct delivery* request, struct path* peer) {
    peer->free_slots.count -= !request->route.has_slot_mark && peer->free_slots.count != 0 ? 1 : 0;
}

/* --- slot_search.c: the caller moves requests to free slots --- */

/* Called for a successful reply. Offers the slot that it may have freed to a queued request. */
void pool_replied(ph_core* core, const struct delivery* request, struct path* peer);
/* Handles an ACK frame's queue status and any signal. Call it after handling the entries. */
void pool_ack_frame(ph_core* core, struct path* peer, const struct frame* frame);
uint64_t pools_due(ph_core* core);

/* --- slots.c: the provider's capacity and health --- */

enum reply_kind { REPLY_OK, REPLY_CODED_FAILURE, REPLY_FAILURE };

/* Occupies a handler slot for each request in `messages`, which a C application is about to
 * receive. */
void slots_occupy(ph_core* core, const struct stored* messages);
/* Frees the slots of requests that the application has dropped without a reply. Returns the number
 * of free slots. */
size_t slots_count_free(ph_core* core);
/* Called when the application replies: frees the job's slot and updates the capability's health.
 * The job may be NULL. */
void slots_note_reply(ph_core* core, struct job* job, enum reply_kind reply);
/* Whether a successful reply to the job announces a free slot. The job may be NULL. */
bool slots_may_announce(const ph_core* core, const struct job* job);
/* Whether callers may send requests for this capability directly, bypassing the router's load
 * balancing. */
bool slots_are_open(ph_core* core, const char* capability);
/* Restarts the time for which slots promised to callers stay reserved, for example while the
 * fragments of a moved request arrive. */
void slots_renew_promise(ph_core* core);
/* Responds to FIND_SLOT with SLOT_FREE, SLOTS_FULL or SLOTS_CLOSED. */
void slots_probed(ph_core* core,
                  struct sender* caller,
                  const struct frame* probe,
                  struct signal signal);

/* --- queue_timeout.c: the provider rejects requests that have waited too long --- */

/* Called when a language binding queues the job behind its conversation (`is_held`), or starts it.
 * The queue timeout still applies to a held job. The job may be NULL. */
void queue_timeout_hold(ph_core* core, struct job* job, bool is_held);
uint64_t queue_timeout_due(ph_core* core);

/* --- handover.c: a draining provider gives up its conversations --- */

/* Whether another agent can take this caller's conversations. False also while that is unknown. */
bool handover_has_successor(ph_core* core, const char* capability, const ph_id* caller);
/* Whether a message of the conversation `order` that precedes the job `until` still has to run
 * here. If `until` is NULL, all its messages count. */
bool handover_must_wait(const ph_core* core,
                        const struct sender* caller,
                        const struct order* order,
                        const struct job* until);
/* The code with which a new message of a conversation is refused, or PH_OK. */
ph_error handover_refusal(ph_core* core, const struct arrival* arrival);
void handover_listed(ph_core* core, const ph_id* capability, const struct listing* listing);
uint64_t handover_due(ph_core* core);
void handover_close(ph_core* core);

/* --- backlog.c: the provider reports queued requests, and handles recalls --- */

/* Handles a caller's signal: FIND_SLOT, RECALL or RECALL_DONE. */
void backlog_probed(ph_core* core,
                    struct sender* caller,
                    const struct frame* probe,
                    const struct signal* signal);
/* Returns until when a draining or closing agent waits for callers to move their requests, or 0 if
 * it need not wait. */
uint64_t backlog_moves_until(const ph_core* core);
/* Responds to the recalls that are still open, before the agent deregisters. */
void backlog_close(ph_core* core);
uint64_t backlog_due(ph_core* core);
