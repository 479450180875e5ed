/* SPDX-License-Identifier: BSD-3-Clause */
/* Pub/sub: the publisher's feeds and the subscriber's subscriptions. routing/messages-to-all.md
 * defines the protocol and its terms. Times are in microseconds unless named otherwise. */
#pragma once

#include "protocol/state/core.h"

static inline uint8_t* write_pacing(uint8_t* tlv, uint32_t pause_ms, size_t subscribers) {
    return write16(write32(begin_tlv(tlv, TLV_PACING, PACING_BYTES), pause_ms),
                   (uint16_t)subscribers);
}

/* --- feed_table.c --- */
/* Both look up a feed that this agent publishes, and return NULL if there is none. */
struct feed* feed_to(const ph_core* core, const ph_id* capability);
struct feed* feed_of(const ph_core* core, uint64_t message_id);
/* Schedules subscribers_review() for `at`, unless it is due earlier. */
void feed_review_at(ph_core* core, struct feed* feed, uint64_t at);
void feed_set_unsettled(ph_core* core, struct feed* feed, bool unsettled);

/* --- feed_budget.c --- */

enum feed_traffic { FEED_REPAIR, FEED_NEW, FEED_STATUS }; /* highest precedence first */

static inline bool is_rate_limited(const ph_core* core) {
    return core->now < core->feeds.budget.limited_until;
}

/* Estimates the queueing delay on the publisher's own link; 0 without a status response in the last
 * 5 s. Takes the smaller of the delays measured for statuses and for queries, because a slow member
 * delays only statuses, and a busy router only queries. */
static inline uint64_t queueing_delay(const ph_core* core) {
    const struct feed_budget* const budget = &core->feeds.budget;
    return core->now < budget->status_delay_at + 5000 * MS
               ? min_u64(budget->query_delay, budget->status_delay)
               : 0;
}

static inline bool is_congested(const ph_core* core) {
    return is_rate_limited(core) || queueing_delay(core) > TOLERATED_MS * MS;
}

/* Returns how long to wait for the member's response before presuming that the frame or the
 * response is lost, rather than queued. */
static inline uint64_t response_time(const ph_core* core,
                                     const struct feed* feed,
                                     const struct member* member) {
    return timeout_for(feed, member) + queueing_delay(core);
}

/* Returns the earliest time at which the rate limit allows a frame of this kind. */
uint64_t budget_allows_at(ph_core* core, enum feed_traffic kind);
/* Charges one frame to the rate limit's allowance. False: the frame must wait. */
bool budget_take(ph_core* core, enum feed_traffic kind);
/* Lowers the allowance after a router has refused a frame as rate-limited. */
void budget_refused(ph_core* core);
/* Whether a frame whose refusal would be expensive must wait for a later period. */
bool budget_defers_costly(ph_core* core);
/* Charges one repeated poll of a silent member. False: the poll budget is used up. Each response to
 * a status refunds one poll. */
bool budget_take_poll(ph_core* core, bool is_long_silent);
/* Records by how much the response to a status exceeded the member's minimum RTT. */
void budget_status_responded(ph_core* core, uint64_t delay);
void budget_query_responded(ph_core* core, uint64_t rtt);

/* --- feed_history.c --- */
/* Options for building one frame from a feed's history. */
struct cut {
    const ph_id* member; /* subscriber that gets the retransmission; NULL: all of them */
    bool via_all;        /* address the retransmission to the capability, not to `member` */
    uint64_t until;      /* a batch ends before this position */
    bool use_batches;
    unsigned whole; /* largest datagram, in bytes, for an unfragmented message */
    uint16_t flags;
    uint32_t pause_ms; /* time since the feed's previous frame, for TLV_PACING */
};

/* Copies a message into the feed's send queue. False: no memory. */
bool history_add(ph_core* core, struct feed* feed, const struct outgoing* message);
/* Returns how many payload bytes fit in one batch of this feed. */
size_t history_batch_room(const struct feed* feed);
/* Sends the next queued frame to all subscribers. False: no memory. */
bool history_send(ph_core* core, struct feed* feed, const struct cut* cut);
/* Sends the frame that starts at the cursor, and advances the cursor past it. */
void history_cut(ph_core* core, struct feed* feed, struct cursor* cursor, const struct cut* cut);
/* Tells a member that it will not get the message at the cursor, and advances the cursor. */
void history_void(ph_core* core, struct feed* feed, struct cursor* cursor, const ph_id* member);
/* Returns the number of the frame that contains `position`: the oldest frame for a position below
 * the floor, and `feed->frames` for an unsent one. */
uint64_t history_frame_at(const struct feed* feed, uint64_t position);
/* The number of the first frame that was sent at this time or later. */
uint64_t history_frame_since(const struct feed* feed, uint64_t time);
/* Returns a cursor at `position`, which must have been sent and still be in the history. */
struct cursor history_seek(const struct feed* feed, uint64_t position);
/* Whether the message at `position` is too long for one frame. */
bool history_is_fragmented(const ph_core* core, const struct feed* feed, uint64_t position);
/* Refragments the message at `position`, because a router must rescan it from its start. Sends only
 * the first fragment: its new fragment count makes all subscribers restart reassembly and request
 * the rest. */
void history_refragment(ph_core* core, struct feed* feed, uint64_t position);
/* Marks the message at `position` as REJECTED or SUSPECT. SUSPECT also applies to the later
 * messages of its frame. */
void history_mark(const struct feed* feed, uint64_t position, uint8_t mark);
/* Whether the history has room to grow while it keeps all frames from the number `frame` on. */
bool history_has_room(const ph_core* core, const struct feed* feed, uint64_t frame);
/* Updates `reserved`, the history bytes that members still need, for this feed and in total. */
void history_reserve(ph_core* core, struct feed* feed);
/* Frees the frames that nobody needs any more. Returns when to call it next, or NEVER. */
uint64_t history_trim(ph_core* core, struct feed* feed);
/* Counts the unsent messages as lost, and frees the history. */
void history_close(ph_core* core, struct feed* feed);

/* --- feed_status.c --- */
/* The timestamp that a status carries and its ACK echoes. Never 0, which marks a feed's last
 * status. */
static inline uint32_t stamp_of(uint64_t now) {
    return (uint32_t)now | 1;
}

enum status_reason {
    STATUS_NEW_MEMBER,
    STATUS_AFTER_PROGRESS,
    STATUS_RETRY,          /* a poll was sent; retry it after `member->wait` */
    STATUS_OVER_BUDGET,    /* budget_take_poll() has refused a poll */
    STATUS_GAP_AWAITED,    /* the member's repair is deferred, and the feed waits for it */
    STATUS_LAZY,           /* the member will probably send an ACK without a poll */
    STATUS_AFTER_SUSPECT,  /* the round tests for a policy drop or a small path MTU */
    STATUS_ENDS_PACED,     /* one status ends a round that the pacer sends in several steps */
    STATUS_RETRY_OF_ROUND, /* retry the poll that ends a retransmission round, if unanswered */
};

/* Sets `ask_at`, before which the member gets no further status. */
void status_plan(ph_core* core,
                 const struct feed* feed,
                 struct member* member,
                 enum status_reason reason);
/* Sends a status, to which the member responds with an ACK. The datagram is padded to `size` bytes;
 * 0: no padding. */
void status_ask(ph_core* core, const struct feed* feed, const struct member* member, unsigned size);
/* Sends a feed's last status, if the member lacks messages and must count them as missed. */
void status_end(ph_core* core, const struct feed* feed, const struct member* member);

/* --- feed_pacing.c --- */
/* Recomputes the feed's flow control limit, and bypasses slow members. Returns when to call it
 * next, or NEVER. */
uint64_t feed_review_pacing(ph_core* core, struct feed* feed);
/* Grow the member's congestion window for acknowledged frames, and shrink it after a loss. */
void member_confirms(struct member* member, uint64_t frames);
void member_loses(const struct feed* feed, struct member* member);

/* --- feed_subscribers.c --- */
/* Polls members, leaves slow ones behind, sends due repairs and updates flow control. */
void subscribers_review(ph_core* core, struct feed* feed);

/* --- feed_list.c --- */
struct query;
/* Finds a member, or adds it as UNCONFIRMED. `listed`: the router lists it as available. Returns
 * NULL at the member limit or without memory. */
struct member* subscribers_get(ph_core* core, struct feed* feed, const ph_id* id, bool listed);
/* Starts a subscriber query, unless one is open or began less than `age` ago. The feed waits in
 * `feeds.to_list` if too many queries are open. */
void subscribers_list(ph_core* core, struct feed* feed, uint64_t age);
/* Starts the queries of the feeds in `feeds.to_list`, as far as the query window allows. */
void subscribers_list_waiting(ph_core* core);
/* Retransmits the feed's open query once if it is older than `timeout`, because repairs are waiting
 * for its result. */
void subscribers_retry_list(ph_core* core, struct feed* feed, uint64_t timeout);
ph_error subscribers_take_page(ph_core* core, struct query* query, const struct frame* reply);
/* Updates the feed's members from a finished subscriber query, unless it has failed. */
void subscribers_listed(ph_core* core, const struct query* query, ph_error error);
/* The interval between subscriber queries during a burst. */
uint64_t subscribers_refresh(const struct feed* feed);
/* The interval between queries while a subscriber is silent: at least `least`, and longer the more
 * feeds await ACKs. */
uint64_t subscribers_relist_wait(const ph_core* core, const struct feed* feed, uint64_t least);

/* Whether a recent list shows that every subscriber has sent an ACK. Batching needs this: a basic
 * client that has joined since the last query may be unable to parse a batch. */
static inline bool knows_all(const struct feed* feed, uint64_t now) {
    return has_only_members(feed) && now < feed->listed_at + 3 * subscribers_refresh(feed);
}

/* --- feed_outcome.c --- */
/* Summary of the live subscribers that may lack messages without knowing it. */
struct awaited {
    uint64_t from; /* the lowest position that one of them lacks; NEVER: there are none */
    bool overdue;  /* at least one of them is unavailable, or has ignored a status */
};

/* Keeps the subscriber list fresh, and lowers `*next` to the time at which to call this function
 * again. True: flush and close must still wait for this feed. */
bool outcome_review(ph_core* core, struct feed* feed, struct awaited awaited, uint64_t* next);
/* Whether a later subscriber list may reveal subscribers that should have received sent
 * messages. */
bool outcome_may_lack_subscribers(const struct feed* feed, uint64_t now);
/* Reports a failure to the application if the feed ends unconfirmed. */
void outcome_close(ph_core* core, struct feed* feed);
/* Whether a feed still awaits ACKs for messages published before the last feeds_hurry(). */
bool feeds_are_flushing(const ph_core* core);
/* Called at the end of a flush. Returns whether the wait for a feed has ended without confirmation.
 * Each failure is returned once. */
bool feeds_take_failure(ph_core* core);

/* --- feed_sharing.c --- */

/* Whether a retransmission to the capability may still deliver the frame at `position` to the
 * member. */
bool sharing_covers(const ph_core* core,
                    const struct feed* feed,
                    const struct member* member,
                    uint64_t position);
/* Whether new frames must wait for repairs under congestion. A basic subscriber rules out shared
 * repairs, so each new frame that repairs displace would cost one more repair per member. */
bool sharing_holds_back(const ph_core* core, const struct feed* feed);
/* Decides whether the member's new round goes to the capability, and sets `shares_repairs`. Returns
 * 0 once decided, or else the time at which to try again. */
uint64_t sharing_decide(ph_core* core, struct feed* feed, struct member* member);

/* Whether an earlier shared round has begun with the member's first missing frame. */
bool sharing_is_retry(const struct feed* feed, const struct member* member);

/* --- feed_congestion.c --- */

/* Whether the feed has recently sent new frames regardless of the member's window. Such frames can
 * congest the path to the member. */
static inline bool is_flooded(const ph_core* core,
                              const struct feed* feed,
                              const struct member* member) {
    return (member->state != KEEPS_UP || member->lead != 0) &&
           core->now < feed->sent_at + RTT_MAX_MS * MS;
}

/* Tells the pacer which first transmissions have arrived or were lost, from an ACK's gaps. */
void congestion_count_first_copies(
    ph_core* core, struct feed* feed, struct member* member, const struct gap* gaps, size_t count);
/* Tells the pacer which retransmissions have arrived or were lost, from the gaps in the ACK that
 * ends the member's round. */
void congestion_count_round(ph_core* core,
                            struct feed* feed,
                            const struct member* member,
                            const struct gap* gaps,
                            size_t count);

/* --- feed_repairs.c --- */

/* Retransmits the member's deferred gaps if they are due. Returns when subscribers_review() must
 * next check the member, or NEVER. */
uint64_t repairs_due(ph_core* core, struct feed* feed, struct member* member);
/* Retransmits the gaps that have waited for the pacer, serving the members round-robin. */
void repairs_use_pacer_round(ph_core* core, struct feed* feed);
void repairs_take_ack(ph_core* core, const struct frame* frame, uint64_t came_at);
/* Handles a router's error frame. Ignores it unless it is about a frame of a feed. */
void repairs_error(ph_core* core, const struct frame* error);

/* --- subscription_quotas.c --- */
/* Attaches a new subscription to the publisher `id`, which is added if new. False: no memory. */
bool publisher_join(ph_core* core, struct subscription* subscription, const ph_id* id);
void publisher_leave(ph_core* core, struct subscription* subscription);
/* Sets how much of a limited resource the subscription uses, and updates the totals. */
void stock_use(ph_core* core,
               struct subscription* subscription,
               enum feed_stock kind,
               size_t amount);
/* Selects a subscription to evict from: the longest-idle subscription of the publisher that uses
 * the most of `kind`, within a factor of two. NULL: that publisher uses no more than `beyond`. */
struct subscription* stock_loser(const ph_core* core, enum feed_stock kind, size_t beyond);

/* --- subscription_order.c --- */
/* Parses a message, batch, fragment or void of a feed. False: the frame is malformed. */
bool piece_read(struct piece* piece, const struct frame* frame, uint64_t now);
/* Delivers the piece to the application, or buffers it if it is out of order or finds no room. */
void subscription_take(ph_core* core, struct subscription* subscription, const struct piece* piece);
/* Delivers the buffered pieces that are now in order, and counts the gaps below the floor as
 * missed. */
void subscription_release(ph_core* core, struct subscription* subscription);
/* Writes up to FEED_GAPS_MAX missing ranges at `at`, and returns the end of the output. Stops at a
 * gap whose following piece arrived after the time `known_by`, since that may be mere
 * reordering. */
uint8_t* subscription_gaps(const struct subscription* subscription, uint64_t known_by, uint8_t* at);
/* Returns when the first gap that is younger than the reordering window reaches that age, or
 * NEVER. */
uint64_t subscription_next_gap_at(const struct subscription* subscription,
                                  uint64_t now,
                                  uint64_t window);
void subscription_count_missed(ph_core* core, struct subscription* subscription, uint64_t count);
/* Queues an EVENT_MISSED for the `untold` messages, unless too many such events are queued. */
void subscription_tell(ph_core* core, struct subscription* subscription);
void subscription_drop_partial(ph_core* core, struct subscription* subscription);
void subscription_drop_held(ph_core* core, struct subscription* subscription);

/* --- subscriptions.c --- */
/* Handles a frame that has the flags of a feed. False: the caller must treat it as an ordinary
 * message, for example because a policy has redirected it. */
bool subscriptions_frame(ph_core* core, const struct frame* frame);
uint64_t subscriptions_due(ph_core* core);
/* Tells the publishers not to wait for this agent, and deletes all subscriptions. */
void subscriptions_end(ph_core* core);

/* --- feeds.c --- */
void feeds_open(ph_core* core);
ph_error feeds_send(ph_core* core, const struct outgoing* message);
/* Whether a new feed must wait: the table is nearly full, and its idlest feed awaits ACKs. */
bool feeds_are_full(const ph_core* core);
/* Whether the application may send to `to` without waiting. Always true outside of pub/sub. */
bool feeds_have_room(const ph_core* core, const ph_address* to);
/* Starts a flush: polls the subscribers now, because the application waits for their ACKs. */
void feeds_hurry(ph_core* core, uint64_t now);
/* Called when the pacer lets the feed send: sends retransmissions first, then new frames. */
void feed_use_pacer_round(ph_core* core, struct feed* feed);
uint64_t feeds_due(ph_core* core);
/* Tells the subscribers which messages they will not get, and deletes all feeds and
 * subscriptions. */
void feeds_end(ph_core* core);
