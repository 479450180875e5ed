/* SPDX-License-Identifier: BSD-3-Clause */
/* Services for all protocol layers: random numbers, output, quotas, pacing, and the messages and
 * events for the application. */
#pragma once

#include "protocol/state/core.h"

/* --- random.c --- */
/* SipHash-2-4 of eight bytes in little-endian order. */
uint64_t siphash_word(const uint64_t key[2], uint64_t word);
/* An id that others cannot guess. */
uint64_t random_id(ph_core* core);
/* Returns a new message id, which is also the ticket by which the application refers to the call.
 * Only the recipient learns the id, so no other agent can reply to the message or ACK it. The id
 * fits a positive int64_t, as do the consecutive ids of further messages in the same batch. */
uint64_t next_ticket(ph_core* core);
/* A random time between 3/4 of `time` and all of it, so that agents that failed together do not
 * retry together. */
uint64_t jitter(ph_core* core, uint64_t time);
/* A random time between 0 and `time`. */
uint64_t random_below(ph_core* core, uint64_t time);

/* --- output.c --- */
/* Queues a frame from this agent for sending. If frame->data is NULL, the payload is zeros. Returns
 * false if memory runs out. */
bool output_frame(ph_core* core, const struct frame* frame);

/* The header size of a message frame with `tlv_bytes` of TLVs, including any authentication tag. */
static inline size_t header_length(const ph_core* core, size_t tlv_bytes) {
    return HEADER + tag_room(&core->identity, TYPE_MESSAGE) + padded(tlv_bytes);
}

/* Puts `datagram`, and all datagrams that ph_core_output() has returned after it, back into the
 * output queue. */
void output_put_back(ph_core* core, const uint8_t* datagram);
/* Whether an outgoing datagram still goes to the agent's previous router. During a change of
 * routers, messages, queries and stats reports do, until the new router has accepted the agent. */
bool output_is_for_old_router(const ph_core* core, const uint8_t* datagram);

/* --- quotas.c: `kind` is an enum resource --- */

void quotas_open(struct quotas* all);
void sender_open(struct quotas* all, struct sender* sender);
bool sender_is_idle(const struct sender* sender);
void sender_close(struct sender* sender);
/* Moves the sender, with its quota usage, to the tenant `name`. See inbox_set_tenant(). */
void sender_join(ph_core* core, struct sender* sender, const char* name, size_t bytes);
void quota_take(ph_core* core, struct sender* sender, unsigned kind, size_t amount);
void quota_return(ph_core* core, struct sender* sender, unsigned kind, size_t amount);
/* The slow path of quota_admits(): whether the sender may take `amount` more of the resource
 * `kind`. Called when the total use would exceed a quarter of `limit`. */
bool quota_has_room(
    ph_core* core, const struct sender* sender, unsigned kind, size_t amount, size_t limit);
/* Whether `one` holds at least `by` more of the resource `kind` than `other`. If the senders belong
 * to different tenants, the tenants' totals are compared. */
bool quota_exceeds(const struct sender* one, const struct sender* other, unsigned kind, size_t by);

static inline bool quota_admits(
    ph_core* core, const struct sender* sender, unsigned kind, size_t amount, size_t limit) {
    return core->quotas.sums.held[kind] + amount <= limit / 4 ||
           quota_has_room(core, sender, kind, amount, limit);
}

/* Whether the caller's quota of buffered reply bytes lets one of its requests start. `in_parts`:
 * the request asks for a streamed reply. */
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

/* These functions update the request statistics of the job's offer. A job is an accepted request.
 * The next four functions accept a NULL job. */
/* Counts the job as running. If `is_running` is false, counts it as queued, because a language
 * binding has queued it again. */
void count_running(struct job* job, bool is_running, uint64_t now);
/* Counts a request as running that had no job while it was queued, such as a basic client's
 * request. `block` holds the request message. */
void count_basic_start(ph_core* core, const struct block* block, struct job* job, uint64_t now);
/* Removes a job from the queued or running count without counting it as completed, as when its
 * handler will never start. */
void count_discard(struct job* job, uint64_t now);
/* Counts the job as completed, and no longer as running, when its handler has ended. Past its
 * deadline the job counts as failed, unless it was cancelled. */
void count_end(struct job* job, bool failed, uint64_t now);

/* Counts the job as rejected, because it has exceeded the queue timeout. */
void count_rejected(struct job* job, uint64_t now);
/* Counts the job as completed, although its handler may go on. */
void count_completed(struct job* job, bool failed, uint64_t now);
/* Counts the job as expired or cancelled. It also counts as running until its handler ends. */
void count_unwanted(const ph_core* core, struct job* job);
/* Like count_unwanted(), but also counts the job as completed. Called just before a stats report,
 * so that the router learns of the failure even if the handler hangs. */
void count_overdue(const ph_core* core, struct job* job);

/* --- job_stages.c --- */

void job_set_stage(ph_core* core, struct job* job, enum job_stage stage);
/* The caller's oldest request in the inbox queue `account` (FOR_HANDLERS or FOR_RECEIVE), or
 * NULL. */
const struct job* queue_head(const struct sender* caller, unsigned account);
/* Returns the queue status, which ACK frames to this caller carry in their message id field: the id
 * of the caller's oldest queued request. If no request has waited long enough to be reported,
 * returns NONE_QUEUED, or QUEUE_NOT_TOLD while the queue moves fast. */
uint64_t queue_status(const ph_core* core, const struct sender* caller);

static inline uint16_t queue_flags(const ph_core* core) {
    return (core->offers.draining ? IS_DRAINING : 0) | (core->handover.is_active ? HANDS_OVER : 0);
}

/* Records that a frame to or from this agent was lost. registration/slow_link.c uses this to
 * recognize an overloaded link. */
static inline void note_frame_loss(ph_core* core) {
    core->registration.slow_link.loss_at = core->now;
}

/* --- pacer.c --- */

void pacers_open(ph_core* core);

/* "The pacer" is the one that the flow currently belongs to. */
static inline bool pacer_is_active(const ph_core* core, const struct paced_flow* flow) {
    return core->now < core->pacers[flow->pacer].active_until;
}

/* Whether the flow has used up the burst that the pacer has allowed it. */
static inline bool pacer_round_is_over(const ph_core* core, const struct paced_flow* flow) {
    return core->pacers[flow->pacer].round_left == 0;
}

/* The pacer's RTT in microseconds, including the time that a receiver may take for its ACK. */
double pacer_rtt(const ph_core* core, const struct paced_flow* flow);
/* Whether the pacer controls when the flow's frames are sent. */
bool pacer_covers(const ph_core* core, const struct paced_flow* flow);
/* Whether the flow may send now. If not, the flow is queued, and may send once pacer_next_round()
 * returns it. */
bool pacer_allows(ph_core* core, struct paced_flow* flow);
void pacer_sent(ph_core* core, const struct paced_flow* flow, unsigned frames);
/* Returns the next waiting flow, which may now send one round (a short burst) of frames. NULL if no
 * flow waits, or the rate allows no round yet. */
struct paced_flow* pacer_next_round(ph_core* core);
uint64_t pacer_due(const ph_core* core);
/* Adds an RTT sample of the flow. `least` is the flow's minimum RTT. Both are in microseconds. */
void pacer_sample(ph_core* core, struct paced_flow* flow, double rtt, double least);
/* Reports delivered frames. `frames` counts a pub/sub frame once, and `copies` counts it once per
 * subscriber. pacer_lost() counts in the same way. */
void pacer_arrived(ph_core* core, struct paced_flow* flow, unsigned frames, unsigned copies);
/* Reports lost frames of the flow. `sent_at` is the send time of the last of them. */
void pacer_lost(
    ph_core* core, struct paced_flow* flow, unsigned frames, unsigned copies, uint64_t sent_at);
/* Reports that the flow's RTO has expired. If the pacer is active, it paces this flow from now on.
 * The peer may only have paused, so the rate is lowered only for the first timeout in a row
 * (`is_first`), and only while RTTs show queueing delay. */
void pacer_timed_out(ph_core* core, struct paced_flow* flow, uint64_t sent_at, bool is_first);

/* --- round_robin.c --- */

void inbox_open(struct inbox* inbox);
bool inbox_admits(ph_core* core, const struct sender* sender, const char* capability, size_t bytes);
/* Queues `count` messages for the application, and takes ownership of them. They must all be in the
 * same `struct block` allocation. */
void inbox_add(ph_core* core, struct sender* sender, struct stored_list* messages, size_t count);
/* Records the sender's tenant, as named by the router. */
void inbox_set_tenant(ph_core* core, struct sender* sender, const char* name, size_t bytes);
bool inbox_has_next(ph_core* core, unsigned account);
/* Whether a sender other than `but` has a queued message that could start if a handler were
 * free. */
bool inbox_has_others(ph_core* core, const struct sender* but);
/* Takes up to `most` messages from the inbox queue `account` (FOR_HANDLERS or FOR_RECEIVE). They
 * count against the inbox limits until the next inbox_take() or inbox_settle(). */
struct stored_list inbox_take(ph_core* core, unsigned account, size_t most, uint64_t now);
void inbox_settle(ph_core* core, unsigned account);
/* Test whether a queued request may be removed from the inbox, and remove it. The job must be in
 * the stage JOB_QUEUED. inbox_remove() frees the request message. */
bool inbox_may_remove(const ph_core* core, const struct job* job);
void inbox_remove(ph_core* core, struct job* job);
/* Empties the inbox of a closing agent. */
struct stored_list inbox_take_all(ph_core* core);

/* --- jobs.c --- */

enum { CALLERS_CHECK_MS = 100 };
/* Creates the job, the provider's state for an accepted request. Returns NULL if memory runs
 * out. */
struct job* job_add(ph_core* core,
                    struct path* caller,
                    const ph_message* request,
                    uint64_t deadline);
struct job* job_find(ph_core* core, const ph_id* from, uint64_t conversation, uint64_t number);
void job_cancel(ph_core* core, struct job* job);
void job_forget(ph_core* core, struct job* job);
/* Whether the application has freed the request, and no reply is expected any more. */
bool job_is_dropped(const ph_core* core, const struct job* job);
/* Charge and release `weight` bytes of the caller's REPLY_BYTES quota. The job may be NULL. */
void reply_bytes_take(ph_core* core, struct sender* caller, struct job* job, size_t weight);
void reply_bytes_return(ph_core* core, struct sender* caller, struct job* job, size_t weight);
void job_drop_collected(ph_core* core, struct job* job);
/* Whether the next part of the job's reply may be sent. */
bool job_has_room(ph_core* core, const struct job* job);
/* Records that the job's handler is blocked until job_has_room() is true. `holds_up`: the
 * application takes no other message meanwhile. */
void job_block(ph_core* core, struct job* job, bool holds_up);
/* Lets the job's blocked handler continue. */
void job_wake(ph_core* core, struct job* job);

/* --- messages.c --- */
/* Allocates a block for `messages` messages with `bytes` of data in total. NULL: no memory. */
struct block* block_new(unsigned messages, size_t bytes);
uint8_t* block_data(struct block* block);
void block_name(struct block* block, const char* capability);
/* Initializes the block's message at `index` from a frame. */
ph_message* message_in(struct block* block,
                       unsigned index,
                       const struct frame* frame,
                       const uint8_t* data,
                       size_t bytes);
/* message_new(), message_copy() and message_of_text() return NULL if memory runs out. After
 * message_new(), the caller fills in the data. */
ph_message* message_new(const struct frame* frame, const char* capability, size_t bytes);
ph_message* message_copy(const struct frame* frame, const char* capability);
void message_remove_header(ph_message* message, const char* name);
/* A message without a sender, to carry the text of an event. */
ph_message* message_of_text(const char* capability, const void* data, size_t bytes);
/* The number of messages in a list for which is_acknowledged() holds. */
size_t count_acknowledged(const struct stored* first);
struct job* job_hold(struct job* job);
/* Drops a reference to the job. Any thread may call this. */
void job_release(struct job* job);
void request_count_release(struct request_count* requests);
/* Validates the address and size of an outgoing message. PH_OK if it can be sent. */
ph_error message_error(const ph_address* to, size_t bytes);

/* --- events.c --- */
void events_append(struct event_list* list, struct queued* queued);
/* Removes and returns the first event. NULL if the list is empty. */
struct queued* events_take(struct event_list* list);
/* Both functions queue an event for the application. If memory runs out, they free the event's
 * message and return false. */
bool core_event(ph_core* core, const ph_event* event);
bool core_event_with(ph_core* core, const ph_event* event, const struct event_detail* detail);
/* Moves the oldest event to `taken`. False if there is none. */
bool core_take_event(ph_core* core, struct queued* taken);
/* While a router's error frame is being handled, returns its error text as a message. Returns NULL
 * unless the frame has the code `error` and a text, and a language binding uses the core. */
ph_message* reason_for(const ph_core* core, ph_error error);
/* Gives the application the cause of PH_INCOMPLETE, and returns that error. 0: it has ended. */
ph_error tell_incomplete(ph_core* core, uint8_t cause);

/* --- plain_messages.c --- */
/* Counts a delivery of plain messages that has started, or with `is_open` false, has ended. */
void plain_count(ph_core* core, const struct delivery* delivery, bool is_open);
/* Starts a flush, and returns its number. Send the waiting batches first. */
uint32_t plain_begin_flush(ph_core* core);
/* Whether a message from before that flush may have neither arrived nor failed. */
bool plain_is_flushing(ph_core* core, uint32_t flush);
/* Tells the application that the delivery's plain messages have failed. */
void plain_failed(ph_core* core, const struct delivery* delivery, ph_error error);
/* Warns of the failures so far, at most once per second. Returns when to call it next. */
uint64_t plain_due(ph_core* core);

/* --- receipts.c --- */
/* If the application wants a receipt (an event with the outcome) for the message, indexes that
 * receipt by the message id `number`. */
void receipt_enter(ph_core* core, struct outgoing* message, uint64_t number);
/* Moves a receipt to its message's new id. */
void receipt_move(ph_core* core, uint64_t from, uint64_t to);
/* Frees the receipt of message `number` and returns its ticket. 0 if the message has no receipt. */
uint64_t receipt_remove(ph_core* core, uint64_t number);
void receipts_tell(ph_core* core,
                   struct records records,
                   ph_error error,
                   const struct event_detail* detail);

/* --- streams.c --- */
/* Creates the buffer for the streamed reply to the request `ticket`. NULL if memory runs out. */
struct stream* stream_new(ph_core* core, uint64_t ticket);
struct stream* stream_find(const ph_core* core, uint64_t ticket);
void stream_delete(ph_core* core, struct stream* stream);
/* If the stream's buffer of unread parts is full, records the ids of `part` in `stream->refused`
 * and returns OVERLOADED. Otherwise returns PH_OK. */
ph_error stream_refusal(struct stream* stream, const struct frame* part);
void stream_add(ph_core* core, struct stream* stream, ph_message* part);
void streams_close(ph_core* core);
/* Gives the application `end`, the outcome of a request, and takes ownership of the reply in it.
 * `stream` is NULL unless the request asked for a streamed reply. */
void request_tell_end(ph_core* core, struct stream* stream, const struct queued* end);
/* Calls request_tell_end() for a request that has ended, unless the application has cancelled the
 * request. */
void request_ended(ph_core* core,
                   const struct delivery* request,
                   ph_error error,
                   ph_message* reply);

/* The event details for a delivery that has ended. */
static inline struct event_detail detail_of(const struct delivery* delivery) {
    struct event_detail detail = {
        .key.from = last_receiver_of(delivery),
        .code = delivery->cause == WAS_REFUSED ? delivery->retry.refusal : delivery->code,
        .cause = delivery->cause,
        .delivered = is_undelivered(delivery) ? DELIVERED_NO : DELIVERED_UNKNOWN};
    memcpy(detail.capability, delivery->to.capability, sizeof detail.capability);
    return detail;
}
