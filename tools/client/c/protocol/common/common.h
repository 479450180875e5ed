/* SPDX-License-Identifier: BSD-3-Clause */
/* What all parts use: random numbers, the output, and what the program gets. */
#pragma once

#include "protocol/state/core.h"

/* --- random.c --- */
/* SipHash-2-4 of eight bytes in little-endian order. */
uint64_t siphash_word(const uint64_t key[2], uint64_t word);
/* An id that others cannot guess. */
uint64_t random_id(ph_core* core);
/* A message id, which is also the ticket of its call. Only who gets the message learns it, so no
 * other agent can answer or report it. It is a positive int64_t, as are those that follow it in a
 * pack. */
uint64_t next_ticket(ph_core* core);
/* Three quarters of the time, up to all of it. Agents that failed together drift apart. */
uint64_t jitter(ph_core* core, uint64_t time);
/* Any part of the time. */
uint64_t share_of(ph_core* core, uint64_t time);

/* --- output.c --- */
/* Adds a frame from this agent. If it has no `data`, its payload is zeros. False: no memory. */
bool output_frame(ph_core* core, const struct frame* frame);

/* Of a message with so many bytes of TLVs. */
static inline size_t header_length(const ph_core* core, size_t tlv_bytes) {
    return HEADER + tag_room(&core->identity, TYPE_MESSAGE) + padded(tlv_bytes);
}

/* ph_core_output() will return this datagram again, and those that it has returned since. */
void output_put_back(ph_core* core, const uint8_t* datagram);
/* Whether a datagram goes to the router that the agent is leaving. */
bool output_is_for_old_router(const ph_core* core, const uint8_t* datagram);

/* --- quotas.c: `kind` is an enum resource --- */

void quotas_open(struct quotas* all);
void sender_open(struct quotas* all, struct sender* sender);
bool sender_is_idle(const struct sender* sender);
void sender_close(struct sender* sender);
/* Moves what it holds to its tenant. See inbox_set_tenant(). */
void sender_join(ph_core* core, struct sender* sender, const char* name, size_t bytes);
void quota_take(ph_core* core, struct sender* sender, unsigned kind, size_t amount);
void quota_return(ph_core* core, struct sender* sender, unsigned kind, size_t amount);
/* quota_admits() for a resource of which much is in use. */
bool quota_has_room(
    ph_core* core, const struct sender* sender, unsigned kind, size_t amount, size_t limit);
/* Whether one holds so much more than the other. Across tenants, their sums are compared. */
bool quota_exceeds(const struct sender* one, const struct sender* other, unsigned kind, size_t by);

static inline bool quota_admits(
    ph_core* core, const struct sender* sender, unsigned kind, size_t amount, size_t limit) {
    return core->quotas.sums.held[kind] + amount <= limit / 4 ||
           quota_has_room(core, sender, kind, amount, limit);
}

/* Whether a request of this caller may begin. */
static inline bool may_reply(ph_core* core, const struct sender* caller, bool in_parts) {
    return !(in_parts &&
             core->now < max_u64(caller->no_streams_until, caller->tenant->no_streams_until)) &&
           quota_admits(
               core, caller, REPLY_BYTES, 1, in_parts ? STREAM_BYTES_MAX : REPLY_BYTES_MAX);
}

static inline bool all_handlers_run(const ph_core* core) {
    return core->quotas.sums.held[HANDLERS] >= core->inbox.handlers_max;
}

/* --- job_counts.c --- */

/* In these four, the job may be NULL. */
/* Its handler starts, or a binding queues it again. */
void count_running(struct job* job, bool is_running, uint64_t now);
/* The handler starts for a request that had no job while it was queued. */
void count_basic_start(ph_core* core, const struct block* block, struct job* job, uint64_t now);
/* Its handler has not started, and never will. */
void count_discard(struct job* job, uint64_t now);
/* Its handler has ended. Past its deadline it has failed, unless it was cancelled. */
void count_end(struct job* job, bool failed, uint64_t now);

/* It has exceeded the queue timeout. */
void count_rejected(struct job* job, uint64_t now);
/* Counts it as completed, while its handler may go on. */
void count_completed(struct job* job, bool failed, uint64_t now);
/* It has expired, or its caller has cancelled it. It counts as running until its handler ends. */
void count_unwanted(const ph_core* core, struct job* job);
/* The same, just before a report. A handler that hangs must not keep its failure from the router.
 */
void count_overdue(const ph_core* core, struct job* job);

/* --- job_stages.c --- */

void job_set_stage(ph_core* core, struct job* job, enum job_stage stage);
/* The caller's oldest queued job, or NULL. */
const struct job* queue_head(const struct sender* caller, unsigned account);
/* The message id of an ACK frame to this caller. */
uint64_t queue_status(const ph_core* core, const struct sender* caller);

static inline uint16_t queue_flags(const ph_core* core) {
    return (core->offers.draining ? IS_DRAINING : 0) | (core->handover.is_active ? HANDS_OVER : 0);
}

/* A frame of a transfer to or from this agent is missing; see registration/slow_link.c. */
static inline void note_frame_loss(ph_core* core) {
    core->registration.slow_link.loss_at = core->now;
}

/* --- pacer.c --- */

static inline bool pacer_is_active(const ph_core* core) {
    return core->now < core->pacer.active_until;
}

/* In microseconds, with the time that a receiver may take for its ACK. */
double pacer_rtt(const ph_core* core);
/* Whether the flow's frames wait for the pacer. */
bool pacer_covers(const ph_core* core, const struct paced_flow* flow);
/* False: the flow must wait until pacer_next_round() returns it. */
bool pacer_allows(ph_core* core, struct paced_flow* flow);
void pacer_sent(ph_core* core, const struct paced_flow* flow, unsigned frames);
/* NULL: no flow's turn has come. */
struct paced_flow* pacer_next_round(ph_core* core);
uint64_t pacer_due(const ph_core* core);
/* An RTT of the flow, and its least one. */
void pacer_sample(ph_core* core, struct paced_flow* flow, double rtt, double least);
/* A pub/sub frame counts once in `frames`, and for each subscriber in `copies`, as its losses do.
 */
void pacer_arrived(ph_core* core, struct paced_flow* flow, unsigned frames, unsigned copies);
/* `sent_at`: of the last of these frames. */
void pacer_lost(
    ph_core* core, struct paced_flow* flow, unsigned frames, unsigned copies, uint64_t sent_at);
/* The flow joins a running pacer. Its peer may only have paused, so only the first timeout in a row
 * counts as a loss, and only while other frames meet a queue. */
void pacer_timed_out(ph_core* core, struct paced_flow* flow, uint64_t sent_at, bool is_first);

/* --- round_robin.c --- */

void inbox_open(struct inbox* inbox);
bool inbox_admits(ph_core* core, const struct sender* sender, const char* capability, size_t bytes);
/* Takes over messages of one block. */
void inbox_add(ph_core* core, struct sender* sender, struct stored_list* messages, size_t count);
/* The router has told the sender's tenant. */
void inbox_set_tenant(ph_core* core, struct sender* sender, const char* name, size_t bytes);
bool inbox_has_next(ph_core* core, unsigned account);
/* Whether a message of another sender waits only for a handler. */
bool inbox_has_others(ph_core* core, const struct sender* but);
/* The next batch. It counts against the limits until the next one, or until inbox_settle(). */
struct stored_list inbox_take(ph_core* core, unsigned account, size_t most, uint64_t now);
void inbox_settle(ph_core* core, unsigned account);
/* Both are for a queued job. The second frees its message. */
bool inbox_may_remove(const ph_core* core, const struct job* job);
void inbox_remove(ph_core* core, struct job* job);
/* Of an agent that closes. */
struct stored_list inbox_take_all(ph_core* core);

/* --- jobs.c --- */

enum { CALLERS_LOOK_MS = 100 };
/* NULL: no memory. */
struct job* job_add(ph_core* core,
                    struct path* caller,
                    const ph_message* request,
                    uint64_t deadline);
struct job* job_find(ph_core* core, const ph_id* from, uint64_t conversation, uint64_t number);
void job_cancel(ph_core* core, struct job* job);
void job_forget(ph_core* core, struct job* job);
/* Whether the program has freed it, and no reply is expected any more. */
bool job_is_dropped(const ph_core* core, const struct job* job);
/* Count the memory of an answer. The job may be NULL. */
void reply_bytes_take(ph_core* core, struct sender* caller, struct job* job, size_t weight);
void reply_bytes_return(ph_core* core, struct sender* caller, struct job* job, size_t weight);
void job_drop_collected(ph_core* core, struct job* job);
/* Whether its next part may follow. */
bool job_has_room(ph_core* core, const struct job* job);
/* Its handler waits for that. `holds_up` as in the job. */
void job_block(ph_core* core, struct job* job, bool holds_up);
/* Lets its handler go on. */
void job_wake(ph_core* core, struct job* job);

/* --- messages.c --- */
/* So many messages, and room for their data. */
struct block* block_new(unsigned messages, size_t bytes);
uint8_t* block_data(struct block* block);
void block_name(struct block* block, const char* capability);
/* Fills in one of them. */
ph_message* message_in(struct block* block,
                       unsigned index,
                       const struct frame* frame,
                       const uint8_t* data,
                       size_t bytes);
/* These three return NULL without memory. The caller fills in the data of the first. */
ph_message* message_new(const struct frame* frame, const char* capability, size_t bytes);
ph_message* message_copy(const struct frame* frame, const char* capability);
/* A message from nobody, for an event. */
void message_remove_header(ph_message* message, const char* name);
ph_message* message_of_text(const char* capability, const void* data, size_t bytes);
struct job* job_hold(struct job* job);
/* Any thread. */
void job_release(struct job* job);
void request_count_release(struct request_count* requests);
/* What is wrong with a message before it is sent. */
ph_error message_error(const ph_address* to, size_t bytes);

/* --- events.c --- */
void events_append(struct event_list* list, struct queued* queued);
/* NULL: the list is empty. */
struct queued* events_take(struct event_list* list);
/* Both queue it for the program. False: no memory, and its message is freed. */
bool core_event(ph_core* core, const ph_event* event);
bool core_event_with(ph_core* core, const ph_event* event, const struct event_detail* detail);
/* False: there is none. */
bool core_take_event(ph_core* core, struct queued* taken);
/* For a binding: the text with which a router has just given this error. Else NULL. */
ph_message* reason_for(const ph_core* core, ph_error error);

/* --- receipts.c --- */
/* Enters its receipt under this message id, if it has one. */
void receipt_enter(ph_core* core, struct outgoing* message, uint64_t number);
/* The message has a new id. */
void receipt_move(ph_core* core, uint64_t from, uint64_t to);
/* Returns its ticket. 0: the message has no receipt. */
uint64_t receipt_remove(ph_core* core, uint64_t number);
void receipts_tell(ph_core* core,
                   struct records records,
                   ph_error error,
                   const struct event_detail* detail);

/* --- streams.c --- */
/* NULL: no memory. */
struct stream* stream_new(ph_core* core, uint64_t ticket);
struct stream* stream_find(const ph_core* core, uint64_t ticket);
void stream_delete(ph_core* core, struct stream* stream);
/* OVERLOADED while too many parts wait. */
ph_error stream_refusal(struct stream* stream, const struct frame* part);
void stream_add(ph_core* core, struct stream* stream, ph_message* part);
void streams_close(ph_core* core);
/* Gives the program the outcome of a request. `stream` may be NULL. Takes over the answer. */
void request_tell_end(ph_core* core, struct stream* stream, const struct queued* end);
/* The same for a delivery that has ended, unless the program has cancelled it. */
void request_ended(ph_core* core,
                   const struct delivery* request,
                   ph_error error,
                   ph_message* reply);

/* Of a delivery that has ended. */
static inline struct event_detail detail_of(const struct delivery* delivery) {
    struct event_detail detail = {
        .key.from = last_receiver_of(delivery),
        .code = delivery->cause == WAS_REFUSED ? delivery->retry.refusal : delivery->code,
        .cause = delivery->cause,
        .undelivered = is_undelivered(delivery)};
    memcpy(detail.capability, delivery->to.capability, sizeof detail.capability);
    return detail;
}
