/* SPDX-License-Identifier: BSD-3-Clause */
/* Pub/sub. A feed is the messages from one publisher to all subscribers of one capability. The
 * publisher tracks each subscriber as a member, and a subscriber tracks each feed as a
 * subscription. routing/pubsub-protocol.md defines the protocol. Times are in microseconds unless
 * named otherwise. */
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

/* The kinds of frames that compete under a router's rate limit, highest precedence first:
 * retransmissions, new frames, and polls of subscribers. */
enum feed_traffic { FEED_REPAIR, FEED_NEW, FEED_STATUS };

static inline bool is_rate_limited(const ph_core* core) {
    return core->now < core->feeds.budget.limited_until;
}

/* Estimates the queueing delay on the publisher's own link; 0 if no subscriber has responded to a
 * poll in the last 5 s. Takes the smaller of the delays measured for polls and for router queries,
 * because a slow subscriber delays only polls, and a busy router only queries. */
static inline uint64_t queueing_delay(const ph_core* core) {
    const struct feed_budget* const budget = &core->feeds.budget;
    return core->now < budget->status_delay_at + 5000 * MS
               ? min_u64(budget->query_delay, budget->status_delay)
               : 0;
}

static inline bool is_congested(const ph_core* core) {
    return is_rate_limited(core) || queueing_delay(core) > TOLERATED_MS * MS ||
           core->now < core->feeds.budget.congested_until;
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
/* Counts one frame against the frames per period that a router's rate limit allows. False: the
 * frame must wait. */
bool budget_take(ph_core* core, enum feed_traffic kind);
/* Lowers the frames allowed per period after a router has refused a frame as rate-limited. */
void budget_refused(ph_core* core);
/* Whether a new frame must wait, to stay safely below a router's rate limit. For feeds in which a
 * refused frame would cost one retransmission per subscriber. */
bool budget_defers_costly(ph_core* core);
/* Takes a token for polling a subscriber that has ignored the previous poll. False: no token is
 * left. Each response to a poll refunds one token. */
bool budget_take_poll(ph_core* core, bool is_long_silent);
/* Records by how much a subscriber's response to a poll took longer than its minimum RTT. */
void budget_status_responded(ph_core* core, uint64_t delay);
void budget_query_responded(ph_core* core, uint64_t rtt);

/* --- feed_history.c --- */
/* Options for building one frame from a feed's stored messages. */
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
/* Sends a void frame, which tells a subscriber to skip the message at the cursor, and advances the
 * cursor. */
void history_void(ph_core* core, struct feed* feed, struct cursor* cursor, const ph_id* member);
/* Returns the number of the frame that contains `position`. For a position that is no longer
 * stored, returns the oldest stored frame, and for an unsent one `feed->frames`. */
uint64_t history_frame_at(const struct feed* feed, uint64_t position);
/* The number of the first frame that was sent at this time or later. */
uint64_t history_frame_since(const struct feed* feed, uint64_t time);
/* Returns a cursor at `position`, which must have been sent and still be in the history. */
struct cursor history_seek(const struct feed* feed, uint64_t position);
/* Whether the message at `position` is too long for one frame. */
bool history_is_fragmented(const ph_core* core, const struct feed* feed, uint64_t position);
/* Splits the message at `position` into smaller fragments, because a router's policy must scan it
 * again from its start. Sends only the first fragment: its new fragment count makes all subscribers
 * restart reassembly and request the rest. */
void history_refragment(ph_core* core, struct feed* feed, uint64_t position);
/* Whether the message was refragmented so recently that a router may be refusing it again, while
 * history_refragment() still ignores that as a late error. */
bool history_may_refragment_soon(const struct feed* feed, uint64_t position, uint64_t now);
/* Marks the message at `position` as REJECTED (a policy drops it) or SUSPECT (retransmit it outside
 * of batches). SUSPECT also applies to the later messages of its frame. */
void history_mark(const struct feed* feed, uint64_t position, uint8_t mark);
/* Whether the retransmission buffer may grow while it keeps all frames numbered `frame` and
 * higher. */
bool history_has_room(const ph_core* core, const struct feed* feed, uint64_t frame);
/* Updates `reserved`, the history bytes that members still need, for this feed and in total. */
void history_reserve(ph_core* core, struct feed* feed);
/* Frees the frames that nobody needs any more. Returns when to call it next, or NEVER. */
uint64_t history_trim(ph_core* core, struct feed* feed);
/* Counts the unsent messages as lost, and frees the history. */
void history_close(ph_core* core, struct feed* feed);

/* --- feed_status.c --- */
/* Returns the timestamp that a status frame (a poll) carries and its ACK echoes. Never 0, which
 * marks the status frame that ends a feed. */
static inline uint32_t stamp_of(uint64_t now) {
    return (uint32_t)now | 1;
}

enum status_reason {
    STATUS_NEW_MEMBER,
    STATUS_AFTER_PROGRESS,
    STATUS_RETRY,          /* a poll was sent; retry it after `member->wait` */
    STATUS_OVER_BUDGET,    /* budget_take_poll() has refused a poll */
    STATUS_GAP_AWAITED,    /* retransmissions are deferred, but the ACK is needed soon */
    STATUS_LAZY,           /* the member will probably send an ACK without a poll */
    STATUS_AFTER_SUSPECT,  /* retransmissions keep failing; a policy or the MTU is suspected */
    STATUS_ENDS_PACED,     /* one poll follows retransmissions that the pacer spreads out */
    STATUS_RETRY_OF_ROUND, /* retry the poll that follows retransmissions, if unanswered */
};

/* Sets `member->ask_at`, the earliest time for the subscriber's next poll, according to
 * `reason`. */
void status_plan(ph_core* core,
                 const struct feed* feed,
                 struct member* member,
                 enum status_reason reason);
/* Polls a subscriber: sends a status frame, to which it responds with an ACK. The datagram is
 * padded to `size` bytes to probe the path MTU; 0: no padding. */
void status_ask(ph_core* core, const struct feed* feed, const struct member* member, unsigned size);
/* Called when a feed is deleted. If the subscriber lacks messages, sends it a final status frame,
 * so that it counts them as missed. */
void status_end(ph_core* core, const struct feed* feed, const struct member* member);

/* --- feed_pacing.c --- */
/* Recomputes `feed->limit`, the first frame that flow control holds back, and stops waiting for
 * slow subscribers. Returns when to call it next, or NEVER. */
uint64_t feed_review_pacing(ph_core* core, struct feed* feed);
/* Grow the member's congestion window for acknowledged frames, and shrink it after a loss. */
void member_confirms(struct member* member, uint64_t frames);
void member_loses(const struct feed* feed, struct member* member);

/* --- feed_subscribers.c --- */
/* Checks all subscribers of a feed: polls those whose ACK is overdue, stops waiting for slow ones,
 * sends due retransmissions and updates flow control. */
void subscribers_review(ph_core* core, struct feed* feed);

/* --- feed_list.c --- */
struct query;
/* Finds a member, or adds it as UNCONFIRMED. `listed`: the router lists it as available. Returns
 * NULL at the member limit or without memory. */
struct member* subscribers_get(ph_core* core, struct feed* feed, const ph_id* id, bool listed);
/* Starts a subscriber query, unless one is open or began less than `age` ago. The feed waits in
 * `feeds.to_list` if too many queries are open. */
void subscribers_list(ph_core* core, struct feed* feed, uint64_t age);
/* Starts the subscriber queries of the feeds waiting in `feeds.to_list`, up to the limit on
 * concurrent queries. */
void subscribers_list_waiting(ph_core* core);
/* Retransmits the feed's open subscriber query once if it is older than `timeout`. Called while
 * retransmissions of messages wait for the query's result. */
void subscribers_retry_list(ph_core* core, struct feed* feed, uint64_t timeout);
ph_error subscribers_take_page(ph_core* core, struct query* query, const struct frame* reply);
/* Updates the feed's members from a finished subscriber query, unless it has failed. */
void subscribers_listed(ph_core* core, const struct query* query, ph_error error);
/* The interval between subscriber queries during a burst. */
uint64_t subscribers_refresh(const struct feed* feed);
/* The interval between queries while a subscriber is silent: at least `least`, and longer the more
 * feeds await ACKs. */
uint64_t subscribers_relist_wait(const ph_core* core, const struct feed* feed, uint64_t least);

/* Whether the subscriber list is recent, and every subscriber on it has sent an ACK. Batching needs
 * this: a subscriber that has joined since the last query may be a basic client, which may be
 * unable to parse a batch. */
static inline bool knows_all(const struct feed* feed, uint64_t now) {
    return has_only_members(feed) && now < feed->listed_at + 3 * subscribers_refresh(feed);
}

/* --- feed_outcome.c --- */
/* Summary of the live subscribers that may lack messages without knowing it. */
struct awaited {
    uint64_t from; /* the lowest position that one of them lacks; NEVER: there are none */
    bool overdue;  /* at least one of them is unavailable, or has ignored a poll */
};

/* Keeps the subscriber list fresh, and lowers `*next` to the time at which to call this function
 * again. True: flush and close must still wait for this feed. */
bool outcome_review(ph_core* core, struct feed* feed, struct awaited awaited, uint64_t* next);
/* Whether a later subscriber list may reveal subscribers that should have received sent
 * messages. */
bool outcome_may_lack_subscribers(const struct feed* feed, uint64_t now);
/* Called when a feed is deleted. Reports a failure to the application if a live subscriber may lack
 * messages without knowing it. */
void outcome_close(ph_core* core, struct feed* feed);
/* Whether a feed still awaits ACKs for messages published before the last feeds_hurry(). */
bool feeds_are_flushing(const ph_core* core);
/* Called at the end of a flush. PH_NO_ANSWER: a feed has given up waiting for its subscribers to
 * confirm its messages. Other errors come from feed_losses.c. Each failure is returned once. */
ph_error feeds_take_failure(ph_core* core);

/* --- feed_losses.c --- */

void losses_tell_binding(ph_core* core, const struct feed* feed, ph_error error);
/* A router's fan-out limit has kept message `number` from some subscribers. */
void losses_left_out(ph_core* core, struct feed* feed, uint64_t number);
/* The latest subscriber list shows that all live subscribers reject this agent's tenant. */
void losses_rejected(ph_core* core, struct feed* feed, enum rejection rejection);

/* --- feed_sharing.c --- */

/* Whether a recent retransmission to all subscribers may still deliver the frame at `position` to
 * this subscriber, which then needs no retransmission of its own yet. */
bool sharing_covers(const ph_core* core,
                    const struct feed* feed,
                    const struct member* member,
                    uint64_t position);
/* Whether new frames must wait for retransmissions under congestion. If a subscriber is a basic
 * client, which cannot detect duplicates, nothing is retransmitted to all at once. Each new frame
 * lost to congestion would then cost one retransmission per subscriber. */
bool sharing_holds_back(const ph_core* core, const struct feed* feed);
/* Decides whether the subscriber's next retransmissions go to all subscribers, and sets
 * `member->shares_repairs` if so. Returns 0 once decided, or else the time at which to try
 * again. */
uint64_t sharing_decide(ph_core* core, struct feed* feed, struct member* member);

/* Whether the subscriber's first missing frame has started more than one round of retransmissions
 * to all subscribers. */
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
/* Tells the pacer which retransmissions have arrived or were lost, from the gaps in the
 * subscriber's response to the poll that followed them. */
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
/* Sets how much of a limited resource (`kind`: subscription entries or buffered bytes) the
 * subscription uses, and updates the totals for its publisher and for this agent. */
void stock_use(ph_core* core,
               struct subscription* subscription,
               enum feed_stock kind,
               size_t amount);
/* Selects a subscription to evict from. Finds the publisher that uses the most of the resource
 * `kind`, within a factor of two, and returns its longest-idle subscription. NULL: that publisher's
 * use does not exceed the amount `beyond`. */
struct subscription* stock_loser(const ph_core* core, enum feed_stock kind, size_t beyond);

/* --- subscription_order.c --- */
/* Parses a feed's frame into `piece`: a message, a batch, a fragment, or a notice to skip a message
 * (void). False: the frame is malformed. */
bool piece_read(struct piece* piece, const struct frame* frame, uint64_t now);
/* Delivers a received frame (`piece`) to the application, or buffers it if it is out of order or
 * there is no room for it. */
void subscription_take(ph_core* core, struct subscription* subscription, const struct piece* piece);
/* Delivers the buffered frames that are now in order. Missing messages before `subscription->floor`
 * are no longer awaited, and are counted as missed. */
void subscription_release(ph_core* core, struct subscription* subscription);
/* Writes up to FEED_GAPS_MAX missing ranges at `at`, and returns the end of the output. Stops at a
 * gap if the frame after it arrived later than the time `known_by`, since so recent a gap may be
 * mere reordering. */
uint8_t* subscription_gaps(const struct subscription* subscription, uint64_t known_by, uint8_t* at);
/* A gap counts as loss rather than reordering once it is `window` microseconds old. Returns when
 * the first younger gap reaches that age, or NEVER. */
uint64_t subscription_next_gap_at(const struct subscription* subscription,
                                  uint64_t now,
                                  uint64_t window);
void subscription_count_missed(ph_core* core, struct subscription* subscription, uint64_t count);
/* Queues an EVENT_MISSED for the missed messages that have not been reported yet (`untold`), unless
 * too many such events are queued. */
void subscription_tell(ph_core* core, struct subscription* subscription);
void subscription_drop_partial(ph_core* core, struct subscription* subscription);
void subscription_drop_held(ph_core* core, struct subscription* subscription);

/* --- subscriptions.c --- */
/* Handles a received frame that has the pub/sub flags (is_of_feed()). False: the caller must treat
 * it as an ordinary message, for example because a policy has redirected it. */
bool subscriptions_frame(ph_core* core, const struct frame* frame);
uint64_t subscriptions_due(ph_core* core);
/* Tells the publishers not to wait for this agent, and deletes all subscriptions. */
void subscriptions_end(ph_core* core);

/* --- feeds.c --- */
void feeds_open(ph_core* core);
ph_error feeds_send(ph_core* core, const struct outgoing* message);
/* Whether creating a feed must wait: the table of feeds is nearly full, and the longest-idle feed
 * cannot be closed because it awaits ACKs. */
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
