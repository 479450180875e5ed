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
/* Returns the request, or NULL if the response is late. */
struct delivery* recall_responded(ph_core* core, struct path* peer, const struct signal* response);
uint64_t recalls_due(ph_core* core);

/* --- slot_search.c: the caller looks for a free slot --- */

/* A provider has accepted the request. */
void pool_accepted(ph_core* core, struct delivery* request);
/* Its provider has replied successfully, and so has freed a slot. */
void pool_replied(ph_core* core, const struct delivery* request);
/* A receiver has acknowledged further fragments of a message. */
void pool_upload_progressed(ph_core* core, const struct delivery* upload);
/* The first takes an ACK frame's flags, before its entries. The second takes its queue status and
 * any signal, after them. */
void pool_ack_flags(ph_core* core, struct path* peer, const struct frame* frame);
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
/* A moved request is still arriving, so the slots that were promised stay reserved. */
void slots_renew_promise(ph_core* core);
void slots_probed(ph_core* core,
                  struct sender* caller,
                  const struct frame* probe,
                  struct signal signal);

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
