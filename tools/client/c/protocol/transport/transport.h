/* SPDX-License-Identifier: BSD-3-Clause */
/* Frames on a path: their sizes, windows, losses and retransmissions. Times are in microseconds
 * unless their names say otherwise. */
#pragma once

#include "protocol/state/core.h"

/* --- paths.c --- */
void paths_open(struct deliveries* all);
struct path* path_find(ph_core* core, const ph_id* id);
/* Finds the path, or adds it. NULL: no memory. */
struct path* path_get(ph_core* core, const ph_id* id);
/* Makes the next deliveries_due() serve the path. */
void path_schedule(ph_core* core, struct path* path);
/* Schedules the refragmentation of messages whose frames are too long for the path. */
void path_refit(ph_core* core, struct path* path);
/* The path's RTO, without backoff. */
uint64_t path_timeout(const ph_core* core, const struct path* path);

/* The time at which a provider stops counting as responsive. A provider that holds requests is
 * pinged twice within 1100 ms of its last ACK. */
static inline uint64_t responsive_until(const ph_core* core, const struct path* peer) {
    return peer->heard_at + 1100 * MS + path_timeout(core, peer);
}

static inline bool is_responsive(const ph_core* core, const struct path* peer) {
    return core->now < responsive_until(core, peer);
}

void sequence_open(ph_core* core, struct sequence* sequence, const ph_address* to);
struct sequence* sequence_find(ph_core* core, const ph_id* to, uint64_t conversation);
struct sequence* sequence_get(ph_core* core, const ph_address* to, uint64_t conversation);
/* Frees idle paths and sequences while their tables are over the limit. */
void paths_tidy(ph_core* core);
/* Frees the path of an idle agent from which only pub/sub messages have come. */
void path_release(ph_core* core, const ph_id* publisher);
void paths_close(ph_core* core);

/* --- pending_acks.c --- */
/* How long an ACK may be delayed, in microseconds. ACK_LATE is only for ACKs of retained
 * replies. */
enum { ACK_SOON = 5000, ACK_LATE = 1000000 };

/* Queues an ACK with `state` for the frame's message. The ACK may `wait` that long for others. */
void ack_enqueue(ph_core* core,
                 const struct frame* frame,
                 unsigned state,
                 const uint8_t* details,
                 size_t bytes,
                 uint64_t wait);

/* The contents of an ACK for a basic sender, one without the flag EXTENDED. */
struct basic_ack {
    unsigned received, granted; /* fragments: received without a gap, and allowed to be sent */
    ph_error code;
    const uint8_t* gaps; /* per gap: the first missing fragment and a count, 2 bytes each */
    size_t gap_count;
};

void ack_enqueue_basic(ph_core* core,
                       const struct frame* frame,
                       const struct basic_ack* what,
                       uint64_t wait);
/* Acknowledges a request only if no reply has replaced the ACK within ACK_SOON. */
void ack_defer(ph_core* core, struct job* job);
/* Drops the pending ACK of a request, because its reply has been sent. */
void ack_withdraw(ph_core* core, const struct delivery* reply);
/* Returns an extended ACK frame without entries. The caller must send the frame, because the queue
 * status in it is recorded as sent to `peer`. */
struct frame ack_frame_for(ph_core* core, struct path* peer, uint8_t priority);
void acks_send_to(ph_core* core, struct path* peer);
/* Sends the ACKs that are due, and returns when to call it next. Call it after reading all pending
 * datagrams. */
uint64_t acks_due(ph_core* core);
/* Sends the ACKs of every agent that has one due within ACK_SOON. */
void acks_hurry(ph_core* core, uint64_t now);
/* Sends all pending ACKs. */
void acks_flush(ph_core* core, uint64_t now);

/* --- delivery.c --- */
/* NULL: no memory. The headers must be valid. */
struct delivery* delivery_new(
    enum role role, const ph_address* to, const void* data, size_t bytes, const ph_header* headers);
/* Creates a probe to `agent`, or if that is NULL, to the destination and conversation of `about`.
 * `wanted`: ASK, CANCEL, or 0 for an empty probe. Start it with probe_start(). NULL: no memory. */
struct delivery* probe_new(ph_core* core,
                           enum role role,
                           const struct delivery* about,
                           const ph_id* agent,
                           uint8_t wanted);
void delivery_delete(struct delivery* delivery);
void delivery_prefetch(const ph_core* core, uint64_t conversation, uint64_t number);
/* Returns the first delivery with these ids, or the next after `previous`. Two may have the same
 * ids, because a reply has those of its request, which another agent chose. */
struct delivery* delivery_find(ph_core* core,
                               uint64_t conversation,
                               uint64_t number,
                               const struct delivery* previous);
/* Adds the delivery to the lookup tables. A request is added only when it is sent or looked up, so
 * that a backlog does not make the tables outgrow the CPU cache. */
void delivery_index(ph_core* core, struct delivery* delivery);
void delivery_unindex(ph_core* core, struct delivery* delivery);
/* Returns the request with this ticket; NULL: it has ended. */
struct delivery* request_find(ph_core* core, uint64_t ticket);
/* Returns the request with this ticket if `peer` has accepted it, or else NULL. */
struct delivery* accepted_request(const ph_core* core, uint64_t ticket, const struct path* peer);
/* How far the request has come: STILL_QUEUED, STILL_RUNNING, PROVIDER_HAS_IT or NOT_ACKED. */
enum timeout_cause request_progress(const ph_core* core, const struct delivery* request);
void delivery_forget_recall(struct delivery* delivery);
/* Takes ownership of the delivery, but neither sends it nor queues it in its sequence. False: no
 * memory, and the delivery is freed. */
bool delivery_enter(ph_core* core, struct delivery* delivery);
void delivery_set_timer(ph_core* core, struct delivery* delivery);
/* Gives a batch whose records have changed its new size, and a new message id that no late error
 * matches. */
void delivery_rewrite(ph_core* core, struct delivery* batch, size_t bytes, unsigned records);
/* Resets the delivery to a single frame that was never sent. */
void delivery_undivide(struct delivery* delivery);
/* Adds the delivery's bytes to the unacknowledged totals, or subtracts them. */
void count_unacked(ph_core* core, const struct delivery* delivery, bool unacked);
/* Counts messages that the library took from the application and could not deliver. */
void deliveries_lost(ph_core* core, size_t messages, ph_error error);
/* Counts acknowledged messages as lost for lack of memory, and fails their receipts. */
void records_lost(ph_core* core, struct records records);
/* Marks copy number `attempt` of the first frame as refused; 0: the oldest copy that is not yet
 * refused. False: there is no such copy, or it was already marked. */
bool close_attempt(struct delivery* delivery, unsigned attempt);
/* Tells the path's congestion window that the delivery's first copy was lost. */
void count_loss(const struct delivery* delivery);
bool has_acked_fragments(const struct delivery* delivery);

/* --- outage.c --- */
/* How long an outage is assumed to last. Routers stop selecting a silent provider sooner. */
enum { OUTAGE_MS = 5000 };

/* Suspects an outage if the ACK of a message to a capability is overdue. Returns when to check
 * again, or NEVER. */
uint64_t outage_check(const ph_core* core, struct delivery* delivery);
/* Notes that a provider has received the message. If the message was overdue, the provider was
 * merely slow. */
void outage_note_ack(const ph_core* core, struct delivery* delivery, const struct path* peer);
/* Call it when an overdue message leaves its path without an ACK. */
void outage_note_loss(const ph_core* core, struct delivery* delivery);
bool outage_allows_probe(const ph_core* core, const struct delivery* delivery);

/* Whether a probe should select the provider before the message is sent. */
static inline bool needs_probe(const ph_core* core, const struct delivery* delivery) {
    const struct outage* const outage = &delivery->path->outage;
    return (core->now < outage->confirmed_until ||
            (outage->overdue != 0 && core->now < outage->suspected_until)) &&
           outage_allows_probe(core, delivery);
}

/* --- sizing.c --- */
/* Whether this is a jumbo probe that the agent must leave unacknowledged. */
bool size_declines(const ph_core* core, const struct frame* probe);
/* The path's standard datagram size, in bytes. */
unsigned size_of(const ph_core* core, const struct path* path);
/* The datagram size for frames that are never retransmitted. To an extended agent, it is at most
 * DATAGRAM_SMALL until probes have confirmed more. */
unsigned size_safe(const ph_core* core, const struct path* path);
void size_lower(ph_core* core, struct path* path, unsigned size);
/* Counts a retransmitted long frame of `size` bytes, which may start a round of probes. */
void size_retransmitted(ph_core* core, const struct delivery* delivery, size_t size);
void size_fragmented(ph_core* core, const struct delivery* delivery);
/* Call it before sending a long frame without acknowledgement, whose loss would go unnoticed.
 * Returns extra flags for the frame: WANT_ERROR if only a router's error can reveal the path
 * MTU. */
uint16_t size_sent_once(ph_core* core, struct path* path, uint64_t conversation, uint64_t number);
/* Handles an ACK that matches no open delivery, and so may be for a size probe. */
/* Returns the path whose round of probes the ACK ends, or NULL. */
struct path* size_acked(ph_core* core, const uint8_t* ack, struct path* peer);
/* Handles a too-large error that matches no open delivery. `limit` is in bytes. */
void size_refused(ph_core* core, const struct frame* error, unsigned limit);

/* --- jumbo.c --- */
/* The jumbo datagram size for this message, in bytes; 0: use the standard size. */
unsigned jumbo_size(const ph_core* core, const struct delivery* delivery);
/* Counts the message's fragments. Returns the size of a jumbo probe to send now, or 0. */
unsigned jumbo_next_probe(ph_core* core, const struct delivery* delivery);
/* Enables jumbo datagrams on the path if `peer` has acknowledged its outstanding probe. */
void jumbo_acknowledged(struct path* path, const struct path* peer, unsigned size);
void jumbo_retransmitted(ph_core* core, struct delivery* delivery, size_t size);
/* Call it on the first ACK of a message with `fragments.disabled_jumbo`. */
void jumbo_review_fallback(ph_core* core, struct delivery* delivery);
void jumbo_fall_back(ph_core* core, const struct delivery* delivery);
/* Whether this agent wants to receive jumbo datagrams of this size. */
bool jumbo_accepts(const ph_core* core, unsigned size);

/* Windows, bursts and ACKs count a jumbo frame as the standard frames that it replaces. */
static inline unsigned standard_frames(const ph_core* core, size_t payload_bytes) {
    const unsigned each = core->deliveries.datagram_max;
    return payload_bytes <= each ? 1 : (unsigned)((payload_bytes + each - 1) / each);
}

/* --- framing.c --- */
/* Whether the delivery's frames are short enough for its path. */
bool frames_fit(const ph_core* core, const struct delivery* delivery);
unsigned fragment_bytes_of(const ph_core* core, const struct delivery* delivery);
/* Fragments the message anew for its path; no fragment then counts as sent. False: no memory. */
bool delivery_fragment(ph_core* core, struct delivery* delivery);
/* Sends fragment `index`. Without memory, the frame counts as lost and is retransmitted later. */
void send_frame(ph_core* core, struct delivery* delivery, unsigned index);

/* --- transmitting.c --- */
/* The fragments that an ACK confirms: all before index `received`, and those set in `bits`. */
struct received {
    unsigned received;
    const uint8_t* bits; /* bit 0 of the first byte is fragment received / 8 * 8 */
    size_t bytes;
};

bool is_received(const struct received* has, unsigned index);
/* Makes the delivery SENDING and queues it in `path->ready`; with `first`, at the front. */
void delivery_enqueue(ph_core* core, struct delivery* delivery, bool first);
/* Sends a new message at once if the path allows it, and otherwise queues it. */
void transmit_first(ph_core* core, struct delivery* delivery);
/* Marks the fragments in `has` as arrived; NULL: all. `attempt`: the latest copy of the first frame
 * that arrived. `delay`: the ACK delay; NEVER: unknown, as when a reply replaces the ACK. Returns
 * whether `has` confirms a new fragment of a fragmented message. */
bool fragments_arrived(ph_core* core,
                       struct delivery* delivery,
                       const struct received* has,
                       unsigned attempt,
                       uint64_t delay);
/* Stops tracking the delivery's frames in flight, without counting them as lost. */
void flight_discard(ph_core* core, struct delivery* delivery);
void fragment_lost(ph_core* core, struct fragment* fragment);
/* Retransmits a lost fragment even if the window is full. A basic receiver acknowledges nothing
 * after a gap, so the later fragments fill the window until this one arrives. */
void fill_gap(ph_core* core, struct delivery* delivery, unsigned index);
/* Stops sending the delivery and puts it into `state`, with no retry timer. */
void delivery_rest(ph_core* core, struct delivery* delivery, enum delivery_state state);
/* Stops sending a refused delivery, and sets its retry timer with exponential backoff. */
void delivery_back_off(ph_core* core, struct delivery* delivery, enum delivery_state state);
/* Retransmits the first frame on a timer, outside the window, until an ACK arrives. `at_once`: also
 * sends a copy now. */
void delivery_retransmit(ph_core* core,
                         struct delivery* delivery,
                         enum delivery_state state,
                         bool at_once);
/* Brings the next retransmission of delivery_retransmit() forward to `wait` from now, but no sooner
 * than one RTO. */
void delivery_retransmit_within(ph_core* core, struct delivery* delivery, uint64_t wait);
/* Queues the first frame again, within the window; with `first`, at the front of the queue. */
void delivery_resend(ph_core* core, struct delivery* delivery, bool first);
/* Step 1 of serving a path: detects losses. False: a rate limit pauses the agent. */
bool path_prepare(ph_core* core, struct path* path);
/* Step 2: sends what the window allows. Returns early with a message that needs_probe(), or whose
 * successor in its sequence may start; call it again then. NULL: done. */
struct delivery* path_send_ready(ph_core* core, struct path* path);
/* Step 3: handles an expired RTO, or sets the path's timer. */
void path_check_timeout(ph_core* core, struct path* path);
/* Caps the RTO backoff after a failover: timeouts at the previous router say little about the new
 * one. */
void paths_shorten_backoff(ph_core* core);

/* --- retained_replies.c --- */
/* Sends a reply outside the window and retains it. False: the delivery does not qualify, and must
 * be sent normally. */
bool reply_send_and_keep(ph_core* core, struct delivery* reply);
/* Retransmits the retained reply when a copy of its request, or a probe for it, arrives. */
void reply_asked_again(ph_core* core, const struct frame* request);
/* Retransmits all retained replies to one caller. Before it pings, a caller acknowledges the
 * replies that it has received, so a ping shows that the rest are lost. */
void retained_replies_retransmit(ph_core* core, struct path* caller);
/* Retransmits all retained replies, so that their callers acknowledge them promptly. For when the
 * application waits for those ACKs, or the agent has changed routers. */
void retained_replies_hurry(ph_core* core, uint64_t now);

/* --- throttle.c --- */
void throttle_pause(ph_core* core, const struct frame* error);
/* Resends a message after the pause, because the rate limit has refused one of its frames. */
void throttle_retry(ph_core* core, struct delivery* delivery);
/* Whether the rate limit is why the message has not arrived by its deadline. */
bool throttle_explains(const ph_core* core,
                       const struct delivery* delivery,
                       const struct path* path);

/* Whether a rate-limit pause is in progress or has ended within the last second, and so may explain
 * a loss or a timeout. */
static inline bool throttle_is_recent(const ph_core* core, uint64_t now) {
    const uint64_t until = core->deliveries.paused_until;
    return until != 0 && now < until + 1000 * MS;
}

static inline bool uplink_is_queued(const ph_core* core) {
    return core->now < core->registration.schedule.queued_until;
}

/* All paths share the rate limit and the link to the router. While either is saturated, a late ACK
 * says nothing about a provider, and optional probes would displace messages. */
static inline bool uplink_is_saturated(const ph_core* core) {
    return uplink_is_queued(core) || throttle_is_recent(core, core->now);
}
