/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages to all providers. */
#pragma once

#include "protocol/state/core.h"

static inline uint8_t* write_pacing(uint8_t* tlv, uint32_t pause_ms, size_t subscribers) {
    return write16(write32(begin_tlv(tlv, TLV_PACING, PACING_BYTES), pause_ms),
                   (uint16_t)subscribers);
}

/* --- feed_table.c --- */
struct feed* feed_to(const ph_core* core, const ph_id* capability);
struct feed* feed_of(const ph_core* core, uint64_t message_id);
/* Has the members reviewed at this time, or before. */
void feed_review_at(ph_core* core, struct feed* feed, uint64_t at);
void feed_set_unsettled(ph_core* core, struct feed* feed, bool unsettled);

/* --- feed_budget.c --- */

enum feed_traffic { FEED_REPAIR, FEED_NEW, FEED_STATUS }; /* by precedence */

static inline bool is_rate_limited(const ph_core* core) {
    return core->now < core->feeds.budget.limited_until;
}

/* On the publisher's own link. A slow member delays no query, and a busy router no status. */
static inline uint64_t queueing_delay(const ph_core* core) {
    const struct feed_budget* const budget = &core->feeds.budget;
    return core->now < budget->status_delay_at + 5000 * MS
               ? min_u64(budget->query_delay, budget->status_delay)
               : 0;
}

static inline bool is_congested(const ph_core* core) {
    return is_rate_limited(core) || queueing_delay(core) > TOLERATED_MS * MS;
}

/* After this time, a frame to the member or its response is lost rather than queued. */
static inline uint64_t response_time(const ph_core* core,
                                     const struct feed* feed,
                                     const struct member* member) {
    return timeout_for(feed, member) + queueing_delay(core);
}

/* From when on the rate limit allows such a frame. */
uint64_t budget_allows_at(ph_core* core, enum feed_traffic kind);
/* Counts the frame, if it is allowed now. */
bool budget_take(ph_core* core, enum feed_traffic kind);
/* The router has refused a frame as rate-limited. */
void budget_refused(ph_core* core);
/* Whether a frame whose refusal would be expensive must wait for a later period. */
bool budget_defers_costly(ph_core* core);
/* For a status to a member that is silent. Each response pays for another one. */
bool budget_take_poll(ph_core* core, bool is_long_silent);
void budget_status_responded(ph_core* core, uint64_t delay);
void budget_query_responded(ph_core* core, uint64_t rtt);

/* --- feed_history.c --- */
/* How the next frame is made. */
struct cut {
    const ph_id* member; /* that it is repeated for; NULL: it goes to all */
    bool via_all;        /* that repetition goes to the capability */
    uint64_t until;      /* a pack ends before this position */
    bool use_batches;
    unsigned whole; /* the longest datagram of a message that is not divided */
    uint16_t flags;
    uint32_t pause_ms; /* since the frame before */
};

/* False: no memory. */
bool history_add(ph_core* core, struct feed* feed, const struct outgoing* message);
size_t history_batch_room(const struct feed* feed);
/* Sends the next frame to all. False: no memory. */
bool history_send(ph_core* core, struct feed* feed, const struct cut* cut);
/* Sends one frame, and moves the cursor behind it. */
void history_cut(ph_core* core, struct feed* feed, struct cursor* cursor, const struct cut* cut);
/* Tells a member that it will not get the message at the cursor, and moves on. */
void history_void(ph_core* core, struct feed* feed, struct cursor* cursor, const ph_id* member);
/* The number of the frame that has a position, or of the oldest one. */
uint64_t history_frame_at(const struct feed* feed, uint64_t position);
/* The number of the first frame that was sent at this time or later. */
uint64_t history_frame_since(const struct feed* feed, uint64_t time);
/* The position must lie from the floor on, and before the unsent messages. */
struct cursor history_seek(const struct feed* feed, uint64_t position);
/* Whether the message there is too long for a frame. */
bool history_is_fragmented(const ph_core* core, const struct feed* feed, uint64_t position);
/* A router must search that message from its start. The first fragment of a new count makes all
 * providers begin anew, and they ask for the rest. */
void history_refragment(ph_core* core, struct feed* feed, uint64_t position);
/* Marks the message there; SUSPECT also the rest of its frame. */
void history_mark(const struct feed* feed, uint64_t position, uint8_t mark);
/* Whether the history can grow while it keeps this frame. */
bool history_has_room(const ph_core* core, const struct feed* feed, uint64_t frame);
/* Counts the bytes that members need, among those of all feeds. */
void history_reserve(ph_core* core, struct feed* feed);
/* Forgets the frames that nobody needs. Returns when to do it again. */
uint64_t history_trim(ph_core* core, struct feed* feed);
/* Counts the unsent messages as lost, and frees all. */
void history_close(ph_core* core, struct feed* feed);

/* --- feed_status.c --- */
/* Never 0. */
static inline uint32_t stamp_of(uint64_t now) {
    return (uint32_t)now | 1;
}

enum status_reason {
    STATUS_NEW_MEMBER,
    STATUS_AFTER_PROGRESS,
    STATUS_RETRY,          /* of a poll, after `wait` */
    STATUS_OVER_BUDGET,    /* the rate limit has refused a poll */
    STATUS_GAP_AWAITED,    /* its gap has got no repair, and the feed is in a hurry */
    STATUS_LAZY,           /* it will probably report unasked */
    STATUS_AFTER_SUSPECT,  /* a round that probes for a policy or a narrow path */
    STATUS_ENDS_PACED,     /* one status serves all turns of a paced round */
    STATUS_RETRY_OF_ROUND, /* the status behind a round has just been sent */
};

/* Sets `ask_at`, before which the member gets no further status. */
void status_plan(ph_core* core,
                 const struct feed* feed,
                 struct member* member,
                 enum status_reason reason);
/* Sends a status, which the member answers. `size`: of its datagram; 0: it is not padded. */
void status_ask(ph_core* core, const struct feed* feed, const struct member* member, unsigned size);
/* The last status of a feed. */
void status_end(ph_core* core, const struct feed* feed, const struct member* member);

/* --- feed_pacing.c --- */
/* Finds how far the feed may go, and passes members. Returns when to do it again. */
uint64_t feed_review_pacing(ph_core* core, struct feed* feed);
/* These two change the member's window. */
void member_confirms(struct member* member, uint64_t frames);
void member_loses(const struct feed* feed, struct member* member);

/* --- feed_subscribers.c --- */
/* Asks members, leaves some behind, and reviews the pace. */
void subscribers_review(ph_core* core, struct feed* feed);

/* --- feed_list.c --- */
struct query;
/* Finds a member, or adds it as an unheard one. NULL: there is no room. */
struct member* subscribers_get(ph_core* core, struct feed* feed, const ph_id* id, bool listed);
/* Starts a query, unless one runs or has begun within `age`. It waits if many are open. */
void subscribers_list(ph_core* core, struct feed* feed, uint64_t age);
void subscribers_list_waiting(ph_core* core);
/* Repairs wait for the open query, so it is sent once more if it is older than the timeout. */
void subscribers_retry_list(ph_core* core, struct feed* feed, uint64_t timeout);
ph_error subscribers_take_page(ph_core* core, struct query* query, const struct frame* reply);
/* The query has ended. */
void subscribers_listed(ph_core* core, const struct query* query, ph_error error);
/* The time between two queries during a burst. */
uint64_t subscribers_refresh(const struct feed* feed);
/* The same while a subscriber is silent. It grows with the number of feeds that may be waiting. */
uint64_t subscribers_relist_wait(const ph_core* core, const struct feed* feed, uint64_t least);

/* An earlier client that has joined since the last query would get a pack that it cannot read. */
static inline bool knows_all(const struct feed* feed, uint64_t now) {
    return has_only_members(feed) && now < feed->listed_at + 3 * subscribers_refresh(feed);
}

/* --- feed_outcome.c --- */
/* The live subscribers that are unconfirmed. */
struct awaited {
    uint64_t from; /* the lowest position that one of them lacks; NEVER: there are none */
    bool overdue;  /* one is unavailable, or has ignored a status */
};

/* Keeps the list fresh, and lowers `next` to its next step. True: flush and close must wait. */
bool outcome_review(ph_core* core, struct feed* feed, struct awaited awaited, uint64_t* next);
/* Whether a later list may have subscribers that are owed messages. */
bool outcome_may_lack_subscribers(const struct feed* feed, uint64_t now);
/* Tells the program if the feed ends unconfirmed. */
void outcome_close(ph_core* core, struct feed* feed);
/* Whether messages from before the last feeds_hurry() are still on their way. */
bool feeds_are_flushing(const ph_core* core);
/* For the end of a flush: whether a feed is unconfirmed, and the program has not been told. */
bool feeds_take_failure(ph_core* core);

/* --- feed_sharing.c --- */

/* Whether a retransmission to the capability may still bring the member this position. */
bool sharing_covers(const ph_core* core,
                    const struct feed* feed,
                    const struct member* member,
                    uint64_t position);
/* A basic subscriber rules out sharing, so a new frame that repairs displace would cost one further
 * repair per member. True: new frames wait. */
bool sharing_holds_back(const ph_core* core, const struct feed* feed);
/* Sets `shares_repairs` for a new round. Returns 0, or until when the decision must wait. */
uint64_t sharing_decide(ph_core* core, struct feed* feed, struct member* member);

/* Whether an earlier shared round has begun with the member's first missing frame. */
bool sharing_is_retry(const struct feed* feed, const struct member* member);

/* --- feed_congestion.c --- */

/* Frames to all that ignore the member's window can fill its path. */
static inline bool is_flooded(const ph_core* core,
                              const struct feed* feed,
                              const struct member* member) {
    return (member->standing != KEEPS_UP || member->lead != 0) &&
           core->now < feed->sent_at + RTT_MAX_MS * MS;
}

/* For the gaps of any report. */
void congestion_count_first_copies(
    ph_core* core, struct feed* feed, struct member* member, const struct gap* gaps, size_t count);
/* For those of the report that ends the member's round. */
void congestion_count_round(ph_core* core,
                            struct feed* feed,
                            const struct member* member,
                            const struct gap* gaps,
                            size_t count);

/* --- feed_repairs.c --- */

/* Repairs the gap that has waited. Returns when to call it next. */
uint64_t repairs_due(ph_core* core, struct feed* feed, struct member* member);
/* Repairs the gaps that have waited for the pacer, for the members in turn. */
void repairs_use_pacer_round(ph_core* core, struct feed* feed);
void repairs_take_ack(ph_core* core, const struct frame* frame, uint64_t came_at);
/* Takes a router's error, if it is about a feed. */
void repairs_error(ph_core* core, const struct frame* error);

/* --- subscription_quotas.c --- */
/* Counts a new subscription for its sender. False: no memory. */
bool publisher_join(ph_core* core, struct subscription* subscription, const ph_id* id);
void publisher_leave(ph_core* core, struct subscription* subscription);
/* Sets how much a subscription uses. */
void stock_use(ph_core* core,
               struct subscription* subscription,
               enum feed_stock kind,
               size_t amount);
/* A subscription of the sender that holds most, within a factor of two. NULL: that sender holds no
 * more than `beyond`. */
struct subscription* stock_loser(const ph_core* core, enum feed_stock kind, size_t beyond);

/* --- subscription_order.c --- */
/* False: the frame is malformed. */
bool piece_read(struct piece* piece, const struct frame* frame, uint64_t now);
/* Gives the program its messages, or holds the piece until its turn. */
void subscription_take(ph_core* core, struct subscription* subscription, const struct piece* piece);
/* Hands over the held pieces whose turn it is, and passes what lies below the floor. */
void subscription_release(ph_core* core, struct subscription* subscription);
/* Writes up to FEED_GAPS_MAX ranges that are missing, and have been overtaken by `known_by`. */
uint8_t* subscription_gaps(const struct subscription* subscription, uint64_t known_by, uint8_t* at);
/* When the first gap that is younger than the window reaches that age, or NEVER. */
uint64_t subscription_next_gap_at(const struct subscription* subscription,
                                  uint64_t now,
                                  uint64_t window);
void subscription_count_missed(ph_core* core, struct subscription* subscription, uint64_t count);
/* Makes the event for `untold`, unless many wait for the program. */
void subscription_tell(ph_core* core, struct subscription* subscription);
void subscription_drop_partial(ph_core* core, struct subscription* subscription);
void subscription_drop_held(ph_core* core, struct subscription* subscription);

/* --- subscriptions.c --- */
/* False: it is an ordinary frame after all. */
bool subscriptions_frame(ph_core* core, const struct frame* frame);
uint64_t subscriptions_due(ph_core* core);
/* Tells the senders not to wait for this agent, and deletes all. */
void subscriptions_end(ph_core* core);

/* --- feeds.c --- */
void feeds_open(ph_core* core);
ph_error feeds_send(ph_core* core, const struct outgoing* message);
/* Whether a further topic would displace one that is still unconfirmed. */
bool feeds_are_full(const ph_core* core);
/* Whether the program may add a message without waiting. */
bool feeds_have_room(const ph_core* core, const ph_address* to);
/* Asks the providers now, since the program waits until they have all messages. */
void feeds_hurry(ph_core* core, uint64_t now);
/* The pacer lets it send: first repairs, then new frames. */
void feed_use_pacer_round(ph_core* core, struct feed* feed);
uint64_t feeds_due(ph_core* core);
/* Tells the providers what they will not get, and deletes all feeds and subscriptions. */
void feeds_end(ph_core* core);
