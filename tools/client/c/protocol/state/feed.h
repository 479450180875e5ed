/* SPDX-License-Identifier: BSD-3-Clause */
/* Pub/sub state. A feed is what one publisher sends to one capability, and a subscription is what a
 * subscriber knows of a feed. routing/messages-to-all.md has the rules. */
#pragma once

#include "protocol/base/containers.h"
#include "protocol/state/pacer.h"

enum { TLV_PIECE = 64, TLV_PACING, TLV_STATUS, TLV_PROGRESS, TLV_VOID };

enum { TLV_SUBSCRIBERS_AFTER = 69, TLV_SUBSCRIBER }; /* in a query and its response */

enum { TLV_LEFT_OUT = 75 }; /* in a router error: not all subscribers got the frame */

enum { PIECE_BYTES = 8, PACING_BYTES = 6, STATUS_BYTES = 30, PROGRESS_BYTES = 21, GAP_BYTES = 16 };

enum { FEED_GAPS_MAX = 8 }; /* gaps in one ACK */

enum { UNPLACED = 1, LEAVES = 2 }; /* ACK flags: start position unknown; subscriber is leaving */

/* Pub/sub uses the attempt bits of a frame as flags. A router's error echoes them. */
enum {
    WANTS_ACK = 1 << ATTEMPT_SHIFT,
    IS_RETRANSMIT = 2 << ATTEMPT_SHIFT,
};

/* A message id consists of the feed id and the message number. A position consists of the message
 * number and a byte offset in that message. */
enum { NUMBER_BITS = 40, OFFSET_BITS = 24, FEED_IDS = 1 << 24 };

static inline uint64_t position_of(uint64_t message_id) {
    return message_id << OFFSET_BITS;
}

static inline uint64_t number_at(uint64_t position) {
    return position >> OFFSET_BITS;
}

static inline size_t offset_at(uint64_t position) {
    return position & ((1U << OFFSET_BITS) - 1);
}

/* Rounds a position up to the start of a message. */
static inline uint64_t next_message_at(uint64_t position) {
    return position_of(number_at(position) + (offset_at(position) != 0 ? 1 : 0));
}

static inline bool is_of_feed(const struct frame* frame) {
    return (frame->flags & (EXTENDED | PART | ACKNOWLEDGE)) == (EXTENDED | PART);
}

/* The ACK spread: the time over which this many subscribers spread their ACKs. */
static inline uint64_t spread_of(size_t subscribers) {
    return subscribers > 64 ? 20 * (uint64_t)subscribers : 0;
}

/* --- publisher --- */

/* Stores consecutive messages of one conversation and priority as records. A long message has a
 * bundle to itself. */
struct bundle {
    struct bundle* next;
    uint64_t conversation;
    struct trace trace;
    uint8_t priority;
    size_t long_bytes;         /* size of the long message, whose record then states the length 0 */
    unsigned refragmentations; /* how often its messages were fragmented anew */
    uint64_t fragmented_at;
    uint64_t offset; /* bytes of all earlier bundles of the feed */
    size_t used, size;
    uint8_t data[];
};

/* Flags in the first byte of a record. REJECTED: a policy drops the message. SUSPECT: the message's
 * frame does not get through, so the message is retransmitted outside of batches. */
enum { REJECTED = 0x80, SUSPECT = 0x40 };

/* A position in a feed, and where its message is stored. */
struct cursor {
    uint64_t position;
    struct bundle* bundle; /* NULL if the feed has no bundle */
    size_t at;             /* offset of the record in bundle->data */
};

/* History entry for a frame sent to all subscribers. The frame ends where the next one begins. */
struct sent {
    struct cursor start;
    uint64_t at;
    uint64_t shared_at; /* time of the last retransmission to the capability, or 0 */
    /* Rounds of retransmissions to all subscribers (shared repairs) that began with this frame. */
    uint8_t shared_rounds, failed_rounds;
    /* Retransmissions to all subscribers have not helped, so each member gets its own. */
    bool is_unshareable;
};

enum {
    LISTED_EXTENDED = 1,
    LISTED_ROUTER_OUT = 2,
    LISTED_ROUTER_ALIVE = 4, /* out of service, but a live cluster member */
    LISTED_SILENT = 8,
    LISTED_DRAINING = 16,
    LISTED_STOPPED = 32,
    LISTED_NOTIFIED = 64, /* its router tells it when publishers may have presumed it dead */
    LISTED_UNAVAILABLE = LISTED_ROUTER_OUT | LISTED_SILENT | LISTED_DRAINING | LISTED_STOPPED,
};

/* One entry of the router's subscriber list. */
struct subscriber {
    ph_id id;
    uint8_t flags;
    uint64_t changed_at;
};

/* How the publisher treats a subscriber. */
enum member_state {
    UNCONFIRMED, /* listed, but has sent no ACK; may be a basic or older client */
    KEEPS_UP,    /* the history keeps the frames that the member lacks; the feed may wait for it */
    LEFT_BEHIND, /* gets retransmissions, but the feed does not wait for it */
    HAS_LEFT,    /* no longer offers the capability */
};

/* A range of positions that a member lacks. */
struct gap {
    uint64_t from, until;
};

enum { RETAINED_GAPS = 4 };

/* Value of member.lead for a bypassed member: the feed ignores the member's window, and is limited
 * only by the history. */
#define BYPASSED NEVER

/* What the publisher knows of one subscriber of a feed. */
struct member {
    ph_id id;
    enum member_state state;
    uint32_t incarnation;
    bool listed;             /* the last subscriber query listed the member as available */
    bool was_listed;         /* some subscriber query has listed the member */
    bool extended;           /* listed as an extended client, so it responds to status frames */
    bool is_notified;        /* see LISTED_NOTIFIED */
    bool is_original;        /* listed as silent, with an offer that is older than the feed */
    bool wants_start;        /* its last ACK had the flag UNPLACED */
    bool is_placing;         /* its start position is open until it responds to a status frame */
    uint64_t since;          /* when the publisher learned of this subscriber */
    uint64_t absent_at;      /* since when queries have not listed it; NEVER while they do */
    uint64_t next;           /* the member has received everything before this position */
    uint64_t frame;          /* number of the frame that contains `next` */
    unsigned receive_window; /* in frames */
    uint64_t rtt;            /* minimum RTT; 0 if not measured */
    bool was_behind;         /* the member lacked frames at the last check (feed.reviewed_at) */
    uint64_t stuck;          /* time for which it has been behind without progress */
    uint64_t debt;           /* total time for which it has delayed the other members; decays */
    bool must_respond;       /* poll it at `ask_at` even if it is not behind */
    uint64_t ask_at, wait;
    unsigned asks; /* status frames sent to the member while it was UNCONFIRMED */
    /* Congestion window in frames, and ACKed frames that count towards its next increase. */
    unsigned window, growth;
    uint64_t recovery; /* losses before this position have already shrunk the window; 0 if none */
    uint64_t lead;     /* frames by which the feed may exceed this member's window, or BYPASSED */
    /* Recent time for which this member blocked the feed while most others were idle. Too much of
     * it gets the member bypassed (see BYPASSED). */
    uint64_t blame;
    /* The frames that this member lacks have filled the history during the current burst, so
     * `blame` does not grow. */
    bool has_filled;
    /* Frame numbers as of the last check of the members. `limit` is the first frame that must wait
     * for this member. Up to `idle_until`, the member uses at most a fifth of its window. */
    uint64_t limit, idle_until;
    /* The member counts as alive until a query made at or after this time. 0 if the last query did
     * not list it. */
    uint64_t expected_until;
    uint64_t known_frames;       /* frame count in the latest status that the member has ACKed */
    uint64_t heard_at, moved_at; /* times of its last ACK, and of its last ACK with progress */
    uint64_t responded_at;       /* send time of the latest status that the member has ACKed */
    uint64_t keepalive_at;       /* when it was last sent a keepalive status */

    /* The first gaps in its last ACK; `until` is 0 in unused entries. */
    struct gap gaps[RETAINED_GAPS];
    uint64_t repair_at; /* repairs wait until then; 0: no wait; NEVER: they wait for the pacer */
    /* Original transmissions before this position are already counted in the pacer as arrived or
     * lost. */
    uint64_t counted;
    uint64_t gathered; /* gaps before this position have already waited for other members' ACKs */

    /* A repair round is a series of retransmissions followed by a status frame. The round lasts
     * until the member ACKs that status. */
    uint64_t repaired; /* position up to which this round has retransmitted; 0 if no round */
    uint32_t repaired_stamp;
    uint64_t repaired_at; /* send time of the round's first frame */
    bool shares_repairs;  /* this round's retransmissions go to all subscribers */
    unsigned retransmits; /* frames retransmitted in this round */
    unsigned tries;       /* rounds without progress */
    unsigned longest;     /* size of the largest padded status received during those rounds */
    /* The member is not bypassed before this time, because padded status frames did not reach
     * it. */
    uint64_t narrow_until;
    unsigned restarts;      /* reassembly restarts of the fragmented message at `next` */
    uint64_t retransmitted; /* frames before this position count as retransmitted once */
    uint64_t paid_until;    /* token bucket for its further retransmissions; see spend() */
};

/* Publisher-side state of the messages to all subscribers of one capability. */
struct feed {
    struct entry by_capability, by_id;
    struct link by_age, to_list;
    struct timer timer;
    ph_address to;
    uint32_t id;
    /* Priority of status frames: the highest message priority since all messages were last
     * confirmed. */
    uint8_t priority;
    uint64_t conversation; /* conversation id for messages that name none */
    uint64_t began_at;

    struct bundle *oldest, *newest;
    uint64_t messages;    /* count of messages accepted from the application */
    struct cursor unsent; /* first position that has not been sent to the capability */
    size_t queued;        /* bytes from `unsent` on */
    size_t retained;      /* bytes of all bundles and frames */
    size_t reserved;      /* bytes sent from frame `needed` on, which the history must keep */
    struct sent* history; /* ring of sent frames; its size is a power of two */
    size_t history_size;
    /* Numbers of the oldest frame in `history`, and of the next frame. */
    uint64_t first_frame, frames;
    /* Send times of the newest frame, and of the newest frame that was dropped from the history. */
    uint64_t sent_at, dropped_at;

    struct member* members; /* sorted by id */
    size_t member_count, member_size;
    bool listing, has_list;
    bool was_list_retried;            /* the open query was retried ahead of its own timer */
    size_t listed_count, list_length; /* available subscribers, and all entries */
    /* When the last subscriber query began, and when a query last returned a result. */
    uint64_t listing_at, listed_at;
    uint64_t listed_frames; /* `frames` at `listing_at` */
    unsigned dense;         /* frames since `listing_at` that followed another within 1 ms */
    uint64_t long_at;       /* when a long message last began */

    uint64_t listing_position; /* `unsent.position` at `listing_at` */
    /* `listing_at` and `listing_position` of the last successful query. */
    uint64_t covered_at, covered;
    /* `listed_frames` of the last result that the router did not flag as unsettled (possibly
     * incomplete). */
    uint64_t verified_frames;
    uint64_t unverified_at; /* when a list from an unsettled router last reset `verified_frames` */
    uint64_t confirmed;     /* position; all live subscribers know of the messages before it */
    uint64_t flush_until;   /* position; the end of the messages at the last flush */
    uint64_t watch_until;   /* until then, queries look for absent subscribers that return */
    uint64_t progress_at;   /* when a subscriber last appeared or confirmed something */
    /* The feed has had subscribers, so its message numbering is kept: they can then count the
     * messages in a later gap. */
    bool had_subscribers;
    bool unconfirmed;       /* a live subscriber may not know of all frames */
    uint64_t failed_frames; /* `frames` when the application was last told of `unconfirmed` */

    /* Results of the last scheduled check (review) of the members. */
    uint64_t reviewed_at, review_at;
    uint64_t limit;  /* the number of the first frame that must wait */
    uint64_t needed; /* the first frame that some member in the state KEEPS_UP lacks */
    /* The next three are minimums over the members that set the pace: those that keep up and are
     * not bypassed. */
    uint64_t slowest; /* member.frame + member.lead */
    unsigned window;  /* congestion window, in frames */
    unsigned allowed; /* window_for(), which includes the receive and fan-out windows */
    /* Time since the last frame for which some, but not all, of these members have blocked the
     * feed. */
    uint64_t waited;
    /* Members that set the pace, and how many of them block the next frame. */
    size_t pacing, holding_back;
    size_t unconfirmed_members;
    /* UNCONFIRMED basic clients, which would mistake a retransmission for a new message. */
    size_t basic;
    uint64_t unconfirmed_listed_at; /* when the newest UNCONFIRMED subscriber was listed */
    bool has_laggards;              /* a subscriber that does not keep up may need the history */
    bool is_repairing;              /* a live member lacks frames, and has room for them */
    bool unsettled;                 /* a subscriber is still expected to confirm messages */
    uint64_t debt;                  /* highest recent member.debt; a new member starts with it */

    uint64_t paid_until; /* token bucket for retransmissions that all members share; see spend() */
    uint64_t furthest;   /* the highest position that a member has confirmed */
    uint64_t poll_at;    /* next poll, under congestion, for a frame that no member has confirmed */
    /* End position of the last message that a member was told to skip. */
    uint64_t voided;
    uint64_t left_out_below; /* TLV_LEFT_OUT errors for lower message numbers are already counted */
    uint64_t tells_at; /* when the application may next be told that subscribers were left out */
    uint64_t direct_until; /* token bucket for unicast frames; see feed_admit_unicast() */
    unsigned fan_out_window;
    unsigned unmarked; /* frames since the last one with WANTS_ACK */
    unsigned run;      /* frames since the last pause */
    unsigned tokens;   /* frames that may leave before `tokens_at`, if no window paces them */
    uint64_t tokens_at;
    unsigned size; /* datagram size in bytes that reaches all members */
    /* When a lowered `size` is raised again; NEVER if it is not lowered. */
    uint64_t raise_at;
    uint64_t batches_at; /* no batch is sent earlier, because a router has refused one */
    /* Until this time, all retransmissions go to the capability, because a router of an earlier
     * release is on the path. */
    uint64_t old_router_until;

    struct paced_flow paced; /* paces repairs, and new frames only with `paces_new_frames` */
    bool paces_new_frames;   /* the last lost frame seems to have reached no subscriber */
    unsigned payload_bytes;  /* moving average of the payload per frame */
    /* Positions up to which original transmissions are counted as arrived, and as lost, from the
     * ACK of any member. */
    uint64_t arrived_until, lost_until;
    uint64_t lost_from;      /* position at which the latest loss in an ACK starts */
    uint64_t unshared_until; /* paced repairs of frames below this number go to single members */
    /* Index of the member whose repairs go first when the pacer next lets this feed send. */
    size_t next_repaired;

    bool hurried;        /* the application waits until all messages are confirmed */
    bool has_same_trace; /* the last two messages have the same trace context, or none */
};

/* The frame allowance that all feeds share after a rate limit. See feeds/feed_budget.c. */
struct feed_budget {
    uint64_t period; /* number of the current period */
    /* Frames sent in this period, frames sent in the previous period, and the limit per period. */
    uint64_t used, used_before, allowance;
    bool was_full;           /* the previous period used up its allowance */
    uint64_t safe_allowance; /* `allowance` as set by the last refusal */
    uint64_t refused_at, limited_until;
    uint64_t polls_paid_until;
    /* Queueing delays: by how much the last query and the last status exceeded their minimum
     * RTTs. */
    uint64_t query_delay, status_delay, status_delay_at;
    uint64_t least_query_time; /* minimum RTT of a query at the current router; 0 if not measured */
    unsigned router;
};

struct feeds {
    struct feed_budget budget;
    struct table by_capability, by_id;
    struct link by_age;
    struct timers timers;
    struct feed* last;  /* the feed that got the latest message */
    uint32_t begun;     /* count of feeds started so far */
    uint64_t secret[2]; /* key from which feed ids are derived */
    size_t queued, retained, reserved, members, unsettled; /* totals over all feeds */
    unsigned listings;                                     /* open queries */
    unsigned more_listings; /* additional open queries allowed on a path with a high RTT */
    struct link to_list;    /* feeds that wait to start a query */
    uint64_t page_at;       /* when the last page of a subscriber list arrived */
    bool were_full;         /* see feeds_are_full() */
    bool closing;
    uint64_t closing_at;
};

enum {
    FEED_WINDOW_FIRST = 64,
    FEED_WINDOW_MIN = 16,
    FEED_WINDOW_MAX = 1024, /* frames */
    /* A member is left behind after this long without progress, or with this much `debt`. */
    LEAVE_BEHIND_MS = 2000,
    TOLERATED_MS = 50,    /* a member may delay the others this long without adding to its `debt` */
    UNCONFIRMED_MS = 200, /* a subscriber without an ACK for this long probably never sends one */
    LAZY_MS = 300,        /* within this time, a subscriber sends an ACK without being polled */
    QUIET_MS = 20, /* idle time after a burst before members that lack its last frames are polled */
    RTT_MAX_MS = 250,  /* upper bound on the RTT assumed for a member */
    ROUND_WAIT_MS = 5, /* pause between repair rounds that brought no progress */
    POLL_MAX_MS = 250, /* longest interval between polls of a member that the feed waits for */
    FEED_BURST = 8,
    FAN_OUT_WINDOW_MIN = 8,
    /* Longest time that a router should need to copy one window of frames to all subscribers. */
    FAN_OUT_ROUND_MS = 40,
};

static inline struct sent* sent_frame(const struct feed* feed, uint64_t number) {
    return &feed->history[number & (feed->history_size - 1)];
}

/* The position at which a frame begins. For an unsent frame, this is the first unsent position. */
static inline uint64_t start_of_frame(const struct feed* feed, uint64_t number) {
    return number < feed->frames ? sent_frame(feed, number)->start.position : feed->unsent.position;
}

/* The oldest position in the history. Nothing before it can be retransmitted. */
static inline uint64_t floor_of(const struct feed* feed) {
    return start_of_frame(feed, feed->first_frame);
}

static inline uint64_t message_id_at(const struct feed* feed, uint64_t position) {
    return (uint64_t)feed->id << NUMBER_BITS | number_at(position);
}

/* Whether every listed subscriber has sent an ACK, and so understands the frames of a feed. */
static inline bool has_only_members(const struct feed* feed) {
    return feed->has_list && feed->unconfirmed_members == 0 && feed->member_count != 0;
}

static inline size_t subscriber_count(const struct feed* feed) {
    return feed->has_list ? feed->listed_count : feed->member_count;
}

/* Whether an extended subscriber may lack messages without knowing it. */
static inline bool is_unconfirmed(const struct feed* feed, const struct member* member) {
    return member->extended && member->state != HAS_LEFT &&
           (member->state == UNCONFIRMED || member->is_placing ||
            (member->next < feed->unsent.position && member->known_frames < feed->frames));
}

/* Whether a router needs so long to make the copies that the feed could overload it. */
static inline bool is_large_fan_out(const struct feed* feed) {
    return spread_of(subscriber_count(feed)) != 0;
}

static inline uint64_t timeout_for(const struct feed* feed, const struct member* member) {
    return (QUIET_MS + (is_large_fan_out(feed) ? 2 * FAN_OUT_ROUND_MS : 0)) * MS + 2 * member->rtt +
           spread_of(subscriber_count(feed));
}

/* Takes `cost` from a token bucket of size `credit`; both are durations. `*paid_until` is the time
 * at which the bucket is full again. Returns false if the bucket is empty. */
static inline bool spend(uint64_t* paid_until, uint64_t cost, uint64_t credit, uint64_t now) {
    if (*paid_until >= now + credit) {
        return false;
    }
    *paid_until = max_u64(*paid_until, now) + cost;
    return true;
}

/* How many frames may be in flight to a member. */
static inline unsigned window_for(const struct feed* feed, const struct member* member) {
    return (unsigned)min_u64(min_u64(member->window, member->receive_window),
                             is_large_fan_out(feed) ? feed->fan_out_window : NEVER);
}

/* Paces frames to single members of a large fan-out at 20,000 per second, `burst` at a time. Counts
 * the frame, or returns false if it must wait. */
static inline bool feed_admit_unicast(struct feed* feed, unsigned burst, uint64_t now) {
    const uint64_t each = 50;
    if (is_large_fan_out(feed) && feed->direct_until >= now + burst * each) {
        return false;
    }
    feed->direct_until = is_large_fan_out(feed) ? max_u64(feed->direct_until, now) + each : 0;
    return true;
}

/* A router of an earlier release drops a frame for more than 64 subscribers, and reports that only
 * if the frame has WANT_ERROR. */
static inline bool may_exceed_old_limit(const struct feed* feed) {
    return feed->unconfirmed_members > 64;
}

/* Whether an agent may be treated as a subscriber. Any agent can send an ACK, so only the router's
 * subscriber list shows that the agent is entitled to the feed. */
static inline bool may_listen(const struct feed* feed, const struct member* member) {
    return member->was_listed || !feed->has_list;
}

/* --- subscriber --- */

/* Limited resources that publishers share: subscriptions, and bytes of buffered frames. */
enum feed_stock { FEED_PLACES, FEED_HELD, FEED_STOCKS };

enum { STOCK_RANKS = 27 };

struct stock {
    size_t used;
    struct link ranks[STOCK_RANKS]; /* stock_quota lists, indexed by the logarithm of the amount */
};

/* How much of a shared resource (enum feed_stock) one publisher uses. */
struct stock_quota {
    struct link link;
    size_t amount;
    struct link subscriptions; /* stock_part of each subscription, the longest idle first */
};

/* How much of a shared resource (enum feed_stock) one subscription uses. */
struct stock_part {
    struct link link;
    size_t amount;
};

/* Counts the publishers or feeds that recently sent bursts. They divide the receive window. */
struct bursts {
    uint64_t period;   /* number of the current 100 ms period */
    unsigned count[2]; /* in this period, and in the one before */
};

/* A publisher, tracked while this subscriber knows one of its feeds. */
struct publisher {
    struct entry entry;
    ph_id id;
    struct stock_quota has[FEED_STOCKS];
    struct bursts feeds;
    /* Reordering window: how long to wait for a late frame; 0 if none was late. */
    uint64_t reordering;
    uint64_t reordered_at;
};

/* A frame of a feed, and the positions that it covers. */
struct piece {
    struct link link; /* node in subscription.held; the TLVs and data then follow this struct */
    uint64_t start, end;
    size_t total; /* bytes of the message, if it is a fragment */
    size_t each;  /* bytes of each non-final fragment of that message */
    uint64_t at;  /* arrival time */
    struct frame frame;
};

/* Subscriber-side state of one feed. */
struct subscription {
    struct entry entry;
    struct link by_age;
    struct timer timer;
    struct publisher* publisher;
    struct stock_part uses[FEED_STOCKS];
    uint32_t id;
    ph_address to;
    uint8_t priority; /* for the next ACK: the highest priority of the frames that it covers */

    bool placed;      /* the start position is known */
    bool is_retained; /* kept although idle, because the next frame may reveal a gap */
    bool left;        /* this agent no longer offers the capability */
    bool full;        /* a frame waits for buffer space, so ACKs state a receive window of 0 */
    /* Start position that was assumed because the publisher was silent. 0 if none was assumed, or
     * the publisher has stated the start since. */
    uint64_t guessed_start;
    uint64_t next;
    /* Positions: messages missing below `floor` count as missed; the publisher has sent up to
     * `top`. */
    uint64_t floor, top;
    struct link held; /* out-of-order pieces, sorted by start position */
    size_t held_count;
    ph_message* partial;   /* the message at `next` that is being reassembled, or NULL */
    struct piece last;     /* latest fragment of `partial`, without TLVs and data */
    struct sender* sender; /* valid while there is a `partial`, or a piece is being processed */
    struct link by_step;   /* node in subscriptions.by_step while there is a `partial` */
    uint64_t step_at;      /* when `partial` began, or last grew by another sixteenth */
    bool was_slow;         /* `partial` was evicted for growing too slowly */
    uint64_t missed;       /* messages missed since the last one given to the application */
    uint64_t untold;       /* missed messages not yet reported in an event */

    uint64_t heard_at, ack_at, reminded_at;
    uint64_t period;            /* bursts.period in which this feed was last counted */
    unsigned subscribers;       /* the feed's subscriber count; 0 if unknown */
    unsigned ignored_reminders; /* consecutive repeated ACKs without a status or progress */
    unsigned silent_reminders;  /* consecutive repeated ACKs without any frame from the publisher */
    uint32_t stamp;             /* stamp of the last status, to echo in the next ACK */
    unsigned longest;           /* size of the largest padded status since the last ACK */
};

/* The buffered piece with the lowest position, or NULL. */
static inline struct piece* first_held(const struct subscription* subscription) {
    return list_is_empty(&subscription->held)
               ? NULL
               : CONTAINER_OF(subscription->held.next, struct piece, link);
}

struct subscriptions {
    struct table table;
    struct link by_age;
    struct timers timers;
    struct table publishers;
    struct stock stocks[FEED_STOCKS];
    struct link by_step; /* subscriptions with a partial message, ordered by `step_at` */
    uint64_t missed;
    unsigned events; /* EVENT_MISSED events queued since the application last took all events */
    struct bursts senders;
    /* When the agent last had an outage, had no router, or had a router that was cut off. */
    uint64_t isolated_at;
    uint64_t released_at; /* all forgotten feeds were last heard before this time */
};
