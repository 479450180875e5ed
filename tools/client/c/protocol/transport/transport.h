/* SPDX-License-Identifier: BSD-3-Clause */
/* Frames on a path: their sizes, windows, losses and repetitions. */
#pragma once

#include "protocol/state/core.h"

/* --- paths.c --- */
void paths_open(struct deliveries* all);
struct path* path_find(ph_core* core, const ph_id* id);
/* Finds the path, or adds it. NULL: no memory. */
struct path* path_get(ph_core* core, const ph_id* id);
/* The next deliveries_due() serves the path. */
void path_schedule(ph_core* core, struct path* path);
/* Has the messages divided anew whose frames are too long for the path. */
void path_refit(ph_core* core, struct path* path);
uint64_t path_timeout(const ph_core* core, const struct path* path);

/* A provider that has requests is pinged twice in this time. */
static inline uint64_t responsive_until(const ph_core* core, const struct path* peer) {
    return peer->heard_at + 1100 * MS + path_timeout(core, peer);
}

static inline bool is_responsive(const ph_core* core, const struct path* peer) {
    return core->now < responsive_until(core, peer);
}

void sequence_open(ph_core* core, struct sequence* sequence, const ph_address* to);
struct sequence* sequence_find(ph_core* core, const ph_id* to, uint64_t conversation);
struct sequence* sequence_get(ph_core* core, const ph_address* to, uint64_t conversation);
/* Forgets a few paths and sequences that are idle, if there are too many. */
void paths_tidy(ph_core* core);
/* Forgets an idle agent from which only pub/sub messages have come. */
void path_release(ph_core* core, const ph_id* publisher);
void paths_close(ph_core* core);

/* --- pending_acks.c --- */
/* For how long a report may wait, in microseconds. Only that of a kept answer waits so long. */
enum { ACK_SOON = 5000, ACK_LATE = 1000000 };

/* Tells the sender of a frame how its message is. The report may `wait` for others. */
void ack_enqueue(ph_core* core,
                 const struct frame* frame,
                 unsigned state,
                 const uint8_t* details,
                 size_t bytes,
                 uint64_t wait);

/* For a sender without the flag EXTENDED. */
struct basic_ack {
    unsigned received, granted; /* fragments */
    ph_error code;
    const uint8_t* gaps; /* pairs of a first index and a count */
    size_t gap_count;
};

void ack_enqueue_basic(ph_core* core,
                       const struct frame* frame,
                       const struct basic_ack* what,
                       uint64_t wait);
/* The report of a request is written only if no answer has taken its place within ACK_SOON. */
void ack_defer(ph_core* core, struct job* job);
/* The answer is on its way, which tells as much as the report. */
void ack_withdraw(ph_core* core, const struct delivery* reply);
/* An extended ACK frame without entries. The caller must send it, since it has the queue status. */
struct frame ack_frame_for(ph_core* core, struct path* peer, uint8_t priority);
void acks_send_to(ph_core* core, struct path* peer);
/* Call it after all datagrams at hand. */
uint64_t acks_due(ph_core* core);
/* Sends those that would leave soon. */
void acks_hurry(ph_core* core, uint64_t now);
/* Sends all. */
void acks_flush(ph_core* core, uint64_t now);

/* --- delivery.c --- */
/* NULL: no memory. The headers must be valid. */
struct delivery* delivery_new(
    enum role role, const ph_address* to, const void* data, size_t bytes, const ph_header* headers);
/* A probe to an agent, or else to the provider of a message's conversation. `wanted`: ASK, CANCEL
 * or 0. The caller starts it. NULL: no memory. */
struct delivery* probe_new(ph_core* core,
                           enum role role,
                           const struct delivery* about,
                           const ph_id* agent,
                           uint8_t wanted);
void delivery_delete(struct delivery* delivery);
void delivery_prefetch(const ph_core* core, uint64_t conversation, uint64_t number);
/* The first with these ids, or the next after `previous`. Answers have the ids of the request,
 * which another agent chose; so two may have the same. */
struct delivery* delivery_find(ph_core* core,
                               uint64_t conversation,
                               uint64_t number,
                               const struct delivery* previous);
/* A request enters the tables only when it is sent, or looked for. So a backlog of requests does
 * not make the tables outgrow the processor's cache. */
void delivery_index(ph_core* core, struct delivery* delivery);
void delivery_unindex(ph_core* core, struct delivery* delivery);
/* NULL: it has ended. */
struct delivery* request_find(ph_core* core, uint64_t ticket);
/* NULL: this provider does not have it. */
struct delivery* accepted_request(const ph_core* core, uint64_t ticket, const struct path* peer);
/* STILL_QUEUED, STILL_RUNNING, or else PROVIDER_HAS_IT or NOT_ACKED. */
enum timeout_cause request_progress(const ph_core* core, const struct delivery* request);
void delivery_forget_recall(struct delivery* delivery);
/* Takes over the delivery, but neither sends it nor puts it into its sequence. False: no memory. */
bool delivery_enter(ph_core* core, struct delivery* delivery);
void delivery_set_timer(ph_core* core, struct delivery* delivery);
/* Gives a pack whose records have changed new ids, which no late error has. */
void delivery_rewrite(ph_core* core, struct delivery* batch, size_t bytes, unsigned records);
/* Makes it one frame again, that was never sent. */
void delivery_undivide(struct delivery* delivery);
/* Counts it among those that have not arrived, or no longer. */
void count_unacked(ph_core* core, const struct delivery* delivery, bool unacked);
/* Counts messages that were accepted and will not arrive. */
void deliveries_lost(ph_core* core, size_t messages, ph_error error);
/* The same for acknowledged messages for whose delivery there was no memory. */
void records_lost(ph_core* core, struct records records);
/* A copy was refused; 0: the oldest. False: that was known. */
bool close_attempt(struct delivery* delivery, unsigned attempt);
/* Its first copy was lost, so the window of its path shrinks. */
void count_loss(const struct delivery* delivery);
bool has_acked_fragments(const struct delivery* delivery);

/* --- outage.c --- */
enum { OUTAGE_MS = 5000 }; /* routers stop selecting a silent provider sooner */

/* Suspects an outage if the ACK of a message to a capability is overdue. Returns when to check
 * again. */
uint64_t outage_check(const ph_core* core, struct delivery* delivery);
/* A provider has received the message. If that was overdue, the provider was merely slow. */
void outage_note_ack(const ph_core* core, struct delivery* delivery, const struct path* peer);
/* An overdue message leaves its path without an ACK. */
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
unsigned size_of(const ph_core* core, const struct path* path);
/* For frames that are sent once. */
unsigned size_safe(const ph_core* core, const struct path* path);
void size_lower(ph_core* core, struct path* path, unsigned size);
/* A long frame was sent again. */
void size_retransmitted(ph_core* core, const struct delivery* delivery, size_t size);
void size_fragmented(ph_core* core, const struct delivery* delivery);
/* A long frame is about to be sent once, and so its loss will not be noticed. Returns flags for it:
 * without probes, only a router's error can tell. */
uint16_t size_sent_once(ph_core* core, struct path* path, uint64_t conversation, uint64_t number);
/* Takes a report, or the error too-large, that is about no open message. */
/* Returns the path whose round of probes it ends, or NULL. */
struct path* size_acked(ph_core* core, const uint8_t* ack, struct path* peer);
void size_refused(ph_core* core, const struct frame* error, unsigned limit);

/* --- jumbo.c --- */
/* The datagram size for this message; 0: the standard size. */
unsigned jumbo_size(const ph_core* core, const struct delivery* delivery);
/* Counts a fragmented message. Returns the size of a probe that must be sent now, or 0. */
unsigned jumbo_next_probe(ph_core* core, const struct delivery* delivery);
/* `peer` has acknowledged a probe of the path. */
void jumbo_acknowledged(struct path* path, const struct path* peer, unsigned size);
void jumbo_retransmitted(ph_core* core, struct delivery* delivery, size_t size);
/* For the first ACK of a message with `disabled_jumbo`. */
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
/* Whether its frames are short enough for its path. */
bool frames_fit(const ph_core* core, const struct delivery* delivery);
unsigned fragment_bytes_of(const ph_core* core, const struct delivery* delivery);
/* False: no memory. */
bool delivery_fragment(ph_core* core, struct delivery* delivery);
/* Without memory the frame is lost, and sent again later. */
void send_frame(ph_core* core, struct delivery* delivery, unsigned index);

/* --- transmitting.c --- */
/* The fragments that a report names: those before `received`, and those of the bits. */
struct received {
    unsigned received;
    const uint8_t* bits; /* the lowest of the first byte: received / 8 * 8 */
    size_t bytes;
};

bool is_received(const struct received* has, unsigned index);
/* The delivery has something to send. */
void delivery_enqueue(ph_core* core, struct delivery* delivery, bool first);
/* Sends a new message at once if nothing else waits. */
void transmit_first(ph_core* core, struct delivery* delivery);
/* Takes fragments out of the flight; all, if `has` is NULL. `attempt`: the last copy of the first
 * frame that came. `delay`: of the report; NEVER: this is known without a report. Returns whether
 * one was not known to have arrived. */
bool fragments_arrived(ph_core* core,
                       struct delivery* delivery,
                       const struct received* has,
                       unsigned attempt,
                       uint64_t delay);
/* Forgets its frames on their way. That is no sign of congestion. */
void flight_discard(ph_core* core, struct delivery* delivery);
void fragment_lost(ph_core* core, struct fragment* fragment);
/* Repeats a lost fragment even if the window is full. A basic receiver reports nothing behind a
 * gap, so those fragments fill the window until this one arrives. */
void fill_gap(ph_core* core, struct delivery* delivery, unsigned index);
/* Nothing more of it is sent, until something else changes that. */
void delivery_rest(ph_core* core, struct delivery* delivery, enum delivery_state state);
/* It was refused, and is sent again after a while. */
void delivery_back_off(ph_core* core, struct delivery* delivery, enum delivery_state state);
/* Repeats the first frame until a report comes. */
void delivery_retransmit(ph_core* core,
                         struct delivery* delivery,
                         enum delivery_state state,
                         bool at_once);
/* Shortens the wait for such a repetition, as far as the path allows. */
void delivery_retransmit_within(ph_core* core, struct delivery* delivery, uint64_t wait);
/* Sends the first frame again, within the window. */
void delivery_resend(ph_core* core, struct delivery* delivery, bool first);
/* The three steps of serving a path. The first finds losses. False: the agent pauses. */
bool path_prepare(ph_core* core, struct path* path);
/* Sends what the window allows. It returns early with a message that needs_probe(), or whose
 * successor in its sequence may begin, and must then be called again. */
struct delivery* path_send_ready(ph_core* core, struct path* path);
void path_check_timeout(ph_core* core, struct path* path);
/* After a failover: the timeouts at the previous router say little about the new one. */
void paths_shorten_backoff(ph_core* core);

/* --- retained_replies.c --- */
/* Sends an answer outside the window, and does not repeat it unasked. False: it is no answer, or
 * must take the usual way. */
bool reply_send_and_keep(ph_core* core, struct delivery* reply);
/* A copy of a request has come, or a question about it. */
void reply_asked_again(ph_core* core, const struct frame* request);
/* The caller has not reported them before its ping, so it lacks them. */
void retained_replies_retransmit(ph_core* core, struct path* caller);
/* Makes all callers report, since the program waits for that, or the agent has changed its router.
 */
void retained_replies_hurry(ph_core* core, uint64_t now);

/* --- throttle.c --- */
void throttle_pause(ph_core* core, const struct frame* error);
/* A frame of the message was refused. It is sent again after the pause. */
void throttle_retry(ph_core* core, struct delivery* delivery);
/* Whether the limit is why the message has not arrived by its deadline. */
bool throttle_explains(const ph_core* core,
                       const struct delivery* delivery,
                       const struct path* path);

/* Whether the limit may explain a loss or a timeout. */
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
