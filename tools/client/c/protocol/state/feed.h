/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages to all providers. A feed is what one sender sends to one capability, and a subscription
 * is what a provider knows of a feed. routing/messages-to-all.md has the rules. */
#pragma once

#include "protocol/base/containers.h"
#include "protocol/state/pacer.h"

enum { TLV_PIECE = 64, TLV_PACING, TLV_STATUS, TLV_PROGRESS, TLV_VOID };

enum { TLV_SUBSCRIBERS_AFTER = 69, TLV_SUBSCRIBER }; /* in a query and its reply */

enum { TLV_LEFT_OUT = 75 }; /* in an error: not all listeners have got the frame */

enum { PIECE_BYTES = 8, PACING_BYTES = 6, STATUS_BYTES = 30, PROGRESS_BYTES = 21, GAP_BYTES = 16 };

enum { FEED_GAPS_MAX = 8 }; /* in one report */

enum { UNPLACED = 1, LEAVES = 2 }; /* flags of a report */

/* The attempt bits of a frame. A router's error repeats them. */
enum {
    WANTS_ACK = 1 << ATTEMPT_SHIFT,
    IS_RETRANSMIT = 2 << ATTEMPT_SHIFT,
};

/* A message id has the id of the feed, and then the number of the message. A position has that
 * number, and then an offset in the message. */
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

/* The first position at which a message begins, from this one on. */
static inline uint64_t next_message_at(uint64_t position) {
    return position_of(number_at(position) + (offset_at(position) != 0 ? 1 : 0));
}

static inline bool is_of_feed(const struct frame* frame) {
    return (frame->flags & (EXTENDED | PART | ACKNOWLEDGE)) == (EXTENDED | PART);
}

/* The time over which so many providers spread their reports. */
static inline uint64_t spread_of(size_t subscribers) {
    return subscribers > 64 ? 20 * (uint64_t)subscribers : 0;
}

/* --- the sender --- */

/* Consecutive messages of one conversation and priority, as records. A long message is alone. */
struct bundle {
    struct bundle* next;
    uint64_t conversation;
    struct trace trace;
    uint8_t priority;
    size_t long_bytes;         /* its record has the length 0 */
    unsigned refragmentations; /* how often its messages were divided anew */
    uint64_t fragmented_at;
    uint64_t offset; /* bytes of all earlier bundles of the feed */
    size_t used, size;
    uint8_t data[];
};

/* Marks in the first byte of a record. */
enum { REJECTED = 0x80, SUSPECT = 0x40 }; /* a policy drops it; it is repeated outside of packs */

struct cursor {
    uint64_t position;
    struct bundle* bundle; /* NULL: the feed has none */
    size_t at;             /* of the record */
};

/* A frame that went to all. It ends where the next one begins. */
struct sent {
    struct cursor start;
    uint64_t at;
    uint64_t shared_at;                   /* of its last retransmission to the capability, or 0 */
    uint8_t shared_rounds, failed_rounds; /* that have begun with it */
    bool is_unshareable; /* that has not helped, so each member needs rounds of its own */
};

enum {
    LISTED_EXTENDED = 1,
    LISTED_ROUTER_OUT = 2,
    LISTED_ROUTER_ALIVE = 4, /* out of service, but a live cluster member */
    LISTED_SILENT = 8,
    LISTED_DRAINING = 16,
    LISTED_STOPPED = 32,
    LISTED_NOTIFIED = 64, /* it gets a notice after each outage */
    LISTED_UNAVAILABLE = LISTED_ROUTER_OUT | LISTED_SILENT | LISTED_DRAINING | LISTED_STOPPED,
};

/* An entry of the router's list. */
struct subscriber {
    ph_id id;
    uint8_t flags;
    uint64_t changed_at;
};

enum standing {
    UNHEARD,     /* listed, and never heard: its client may be an earlier one */
    KEEPS_UP,    /* the history keeps what it lacks, and the feed may wait for it */
    LEFT_BEHIND, /* it gets repetitions, but the feed does not wait */
    HAS_LEFT,    /* it offers the capability no longer */
};

/* The positions that a member lacks. */
struct gap {
    uint64_t from, until;
};

enum { RETAINED_GAPS = 4 };

#define PASSED NEVER /* as a lead: only the history limits it */

struct member {
    ph_id id;
    enum standing standing;
    uint32_t incarnation;
    bool listed;        /* by the last query, as available */
    bool was_listed;    /* by any query */
    bool extended;      /* the router says so: it answers statuses */
    bool is_notified;   /* see LISTED_NOTIFIED */
    bool is_original;   /* it was listed as silent, and its offer is older than the feed */
    bool wants_start;   /* its last report was unplaced */
    bool is_placing;    /* its start position awaits the response to a status */
    uint64_t since;     /* it is known */
    uint64_t absent_at; /* since when queries lack it; NEVER: they do not */
    uint64_t next;      /* it has all before this position */
    uint64_t frame;     /* the number of the frame with that position */
    unsigned room;      /* frames */
    uint64_t rtt;       /* the least; 0: not measured */
    bool was_behind;    /* at the last review */
    uint64_t stuck;     /* time without progress */
    uint64_t debt;      /* time for which the others have waited */
    bool must_respond;  /* it is asked at `ask_at`, whatever the feed does */
    uint64_t ask_at, wait;
    unsigned asks; /* while it was unheard */
    unsigned window, growth;
    uint64_t recovery; /* losses before this position have shrunk the window; 0: none has */
    uint64_t lead;     /* frames by which the feed may exceed the window */
    uint64_t blame;    /* time for which it has lately kept most others idle */
    bool has_filled;   /* the history, in this burst; then it gets no blame */
    /* As of the last review: the first frame that must wait for it, and up to which frame it is
     * nearly idle. */
    uint64_t limit, idle_until;
    /* It counts as alive until a query from this time on. 0: the last query has lacked it. */
    uint64_t expected_until;
    uint64_t known_frames;       /* it has answered a status that announced so many */
    uint64_t heard_at, moved_at; /* of its last report, and of the last one with progress */
    uint64_t responded_at;       /* when the last status was sent that it has answered */
    uint64_t keepalive_at;       /* of the last one */

    struct gap gaps[RETAINED_GAPS]; /* the first ones of its last report; unused ones end at 0 */
    uint64_t repair_at; /* they wait until then; 0: they do not wait; NEVER: for the pacer */
    uint64_t counted;   /* the pacer knows the fate of its first copies before this position */
    uint64_t gathered;  /* gaps before this position have waited for the reports of others */

    /* A round of repetitions lasts until the status behind them is answered. */
    uint64_t repaired; /* position; 0: there is no round */
    uint32_t repaired_stamp;
    uint64_t repaired_at;   /* of the first frame in the round */
    bool shares_repairs;    /* this round goes to the capability */
    unsigned retransmits;   /* frames in the round */
    unsigned tries;         /* rounds without progress */
    unsigned longest;       /* status that it has got in them */
    uint64_t narrow_until;  /* padded statuses have not reached it, so it is not passed before */
    unsigned restarts;      /* of the long message at `next` */
    uint64_t retransmitted; /* frames before this position count as repeated once */
    uint64_t paid_until;    /* its own allowance for further repetitions is spent until then */
};

struct feed {
    struct entry by_capability, by_id;
    struct link by_age, to_list;
    struct timer timer;
    ph_address to;
    uint32_t id;
    uint8_t priority;      /* of statuses: the highest since all messages were last confirmed */
    uint64_t conversation; /* of messages that name none */
    uint64_t began_at;

    struct bundle *oldest, *newest;
    uint64_t messages;    /* that were accepted */
    struct cursor unsent; /* all before it has gone to all */
    size_t queued;        /* bytes from there on */
    size_t retained;      /* bytes of all bundles and frames */
    size_t reserved;      /* those from `needed` on that were sent */
    struct sent* history; /* a ring; its size is a power of two */
    size_t history_size;
    uint64_t first_frame, frames; /* the numbers of the oldest one in it, and of the next one */
    uint64_t sent_at, dropped_at; /* of the last frame, and of the last one that is forgotten */

    struct member* members; /* sorted by id */
    size_t member_count, member_size;
    bool listing, has_list;
    bool was_list_retried;            /* the open query, ahead of its own timer */
    size_t listed_count, list_length; /* available subscribers, and all entries */
    uint64_t listing_at, listed_at;   /* when the last query began; when one last had a result */
    uint64_t listed_frames;           /* `frames` at `listing_at` */
    unsigned dense;                   /* frames since then that have followed another one closely */
    uint64_t long_at;                 /* when a long message last began */

    uint64_t listing_position;    /* of the unsent messages at `listing_at` */
    uint64_t covered_at, covered; /* that time and position, of the last query with a result */
    uint64_t verified_frames;     /* `listed_frames` of the last result from a settled router */
    uint64_t unverified_at;       /* when an unsettled list last reset it to 0 */
    uint64_t confirmed;     /* position; all live subscribers know of the messages before it */
    uint64_t flush_until;   /* position; the end of the messages at the last flush */
    uint64_t watch_until;   /* queries look for subscribers that were absent */
    uint64_t progress_at;   /* a subscriber has appeared, or confirmed something */
    bool had_subscribers;   /* they can count a later gap only if its numbering continues */
    bool unconfirmed;       /* a live subscriber may not know of all frames */
    uint64_t failed_frames; /* `frames` when the program was last told of that */

    /* What the last review of the members has found. */
    uint64_t reviewed_at, review_at;
    uint64_t limit;  /* the number of the first frame that must wait */
    uint64_t needed; /* the first frame that a member that keeps up lacks */
    /* Of the members that set the pace: they keep up, and are not passed. */
    uint64_t slowest; /* the least sum of frame and lead */
    unsigned window;  /* the least */
    unsigned allowed; /* the same, with room and crowd */
    uint64_t waited;  /* time since the last frame in which only some have held the feed back */
    size_t pacing, holding_back;
    size_t unheard;
    size_t basic;        /* those of them that would take a retransmission for a new message */
    uint64_t unheard_at; /* when the last one was listed */
    bool has_laggards;   /* someone else may need the history */
    bool is_repairing;   /* a live member lacks frames, and has room for them */
    bool unsettled;      /* a provider is still expected to confirm messages */
    uint64_t debt;       /* the highest of late; a new member begins with it */

    uint64_t paid_until;     /* like that of a member, for the allowance that all have in common */
    uint64_t furthest;       /* the highest position that a member has confirmed */
    uint64_t poll_at;        /* under congestion, for a frame that no member has confirmed */
    uint64_t voided;         /* the end of the last message that was given up for a member */
    uint64_t left_out_below; /* messages before this number are counted, if listeners lack them */
    uint64_t tells_at;       /* when the program may be told of that again */
    uint64_t direct_until;   /* frames to single members of a crowd have used the time until then */
    unsigned fan_out_window;
    unsigned unmarked; /* frames since the last one that wanted reports */
    unsigned run;      /* frames since the last pause */
    unsigned tokens;   /* frames that may leave before `tokens_at`, if no window paces them */
    uint64_t tokens_at;
    unsigned size; /* of datagrams that reach all members */
    uint64_t raise_at;
    uint64_t batches_at; /* a router has refused a pack, so none is sent before */
    /* A router of an earlier release is on the way. All repetitions then go to the capability. */
    uint64_t old_router_until;

    struct paced_flow paced; /* its repairs; new frames only with `paces_new_frames` */
    bool paces_new_frames;   /* the last loss was before the fan-out */
    unsigned payload_bytes;  /* a moving average over its frames */
    /* Positions of first copies. Some member has reported the frame before each end as received, or
     * as lost. */
    uint64_t arrived_until, lost_until;
    uint64_t lost_from;      /* the start of the last reported loss */
    uint64_t unshared_until; /* a frame number; paced repairs before it go to single members */
    size_t next_repaired;    /* the index of the member that goes first in the pacer's next turn */

    bool hurried;        /* the program waits until it is settled */
    bool has_same_trace; /* the last two messages have the same trace context, or none */
};

/* See feeds/feed_budget.c. */
struct feed_budget {
    uint64_t period;                       /* the number of the current one */
    uint64_t used, used_before, allowance; /* frames in it, in the one before, and at most */
    bool was_full;                         /* the one before */
    uint64_t safe_allowance;               /* as set by the last refusal */
    uint64_t refused_at, limited_until;
    uint64_t polls_paid_until;
    /* By how much the last query and the last status have exceeded their least round trips. */
    uint64_t query_delay, status_delay, status_delay_at;
    uint64_t least_query_time; /* at the current router; 0: not measured */
    unsigned router;
};

struct feeds {
    struct feed_budget budget;
    struct table by_capability, by_id;
    struct link by_age;
    struct timers timers;
    struct feed* last;                                     /* that got a message */
    uint32_t begun;                                        /* feeds so far */
    uint64_t secret[2];                                    /* of their ids */
    size_t queued, retained, reserved, members, unsettled; /* of all */
    unsigned listings;                                     /* open queries */
    unsigned more_listings;                                /* that may be open on a long path */
    struct link to_list;                                   /* feeds that wait to start one */
    uint64_t page_at;                                      /* of the last reply */
    bool were_full;                                        /* see feeds_are_full() */
    bool closing;
    uint64_t closing_at;
};

enum {
    FEED_WINDOW_FIRST = 64,
    FEED_WINDOW_MIN = 16,
    FEED_WINDOW_MAX = 1024, /* frames */
    LEAVE_BEHIND_MS = 2000,
    TOLERATED_MS = 50, /* a wait of the others that is no debt */
    UNHEARD_MS = 200,  /* after that, one that has not reported probably never will */
    LAZY_MS = 300,     /* by then a provider has reported unasked */
    QUIET_MS = 20,     /* after a burst; then the providers that lack its end are asked */
    RTT_MAX_MS = 250,  /* assumed of a member at most */
    ROUND_WAIT_MS = 5, /* between rounds that have brought no progress */
    POLL_MAX_MS = 250, /* between polls of a member that the feed waits for */
    FEED_BURST = 8,
    FAN_OUT_WINDOW_MIN = 8,
    FAN_OUT_ROUND_MS = 40, /* for which the copies of one window may occupy a router */
};

static inline struct sent* sent_frame(const struct feed* feed, uint64_t number) {
    return &feed->history[number & (feed->history_size - 1)];
}

/* Where a frame begins. One that was not sent yet begins behind all others. */
static inline uint64_t start_of_frame(const struct feed* feed, uint64_t number) {
    return number < feed->frames ? sent_frame(feed, number)->start.position : feed->unsent.position;
}

/* What lies before it cannot be repeated any more. */
static inline uint64_t floor_of(const struct feed* feed) {
    return start_of_frame(feed, feed->first_frame);
}

static inline uint64_t message_id_at(const struct feed* feed, uint64_t position) {
    return (uint64_t)feed->id << NUMBER_BITS | number_at(position);
}

/* Whether every provider reads the frames of a feed. */
static inline bool has_only_members(const struct feed* feed) {
    return feed->has_list && feed->unheard == 0 && feed->member_count != 0;
}

static inline size_t subscriber_count(const struct feed* feed) {
    return feed->has_list ? feed->listed_count : feed->member_count;
}

/* Whether an extended subscriber may lack messages without knowing it. */
static inline bool is_unconfirmed(const struct feed* feed, const struct member* member) {
    return member->extended && member->standing != HAS_LEFT &&
           (member->standing == UNHEARD || member->is_placing ||
            (member->next < feed->unsent.position && member->known_frames < feed->frames));
}

/* Then the copies take a router so long that the feed could overload it. */
static inline bool is_large_fan_out(const struct feed* feed) {
    return spread_of(subscriber_count(feed)) != 0;
}

static inline uint64_t timeout_for(const struct feed* feed, const struct member* member) {
    return (QUIET_MS + (is_large_fan_out(feed) ? 2 * FAN_OUT_ROUND_MS : 0)) * MS + 2 * member->rtt +
           spread_of(subscriber_count(feed));
}

/* A token bucket that holds `credit`. */
static inline bool spend(uint64_t* paid_until, uint64_t cost, uint64_t credit, uint64_t now) {
    if (*paid_until >= now + credit) {
        return false;
    }
    *paid_until = max_u64(*paid_until, now) + cost;
    return true;
}

/* The frames that may be on their way to a member. */
static inline unsigned window_for(const struct feed* feed, const struct member* member) {
    return (unsigned)min_u64(min_u64(member->window, member->room),
                             is_large_fan_out(feed) ? feed->fan_out_window : NEVER);
}

/* Counts a frame to a single member. False: in a crowd, `burst` of them have just been sent. */
static inline bool feed_admit_unicast(struct feed* feed, unsigned burst, uint64_t now) {
    const uint64_t each = 50;
    if (is_large_fan_out(feed) && feed->direct_until >= now + burst * each) {
        return false;
    }
    feed->direct_until = is_large_fan_out(feed) ? max_u64(feed->direct_until, now) + each : 0;
    return true;
}

/* A router of an earlier release drops a frame for over 64 listeners, and says so only if asked. */
static inline bool may_exceed_old_limit(const struct feed* feed) {
    return feed->unheard > 64;
}

/* Any agent can send a report. Only the router's list shows that it may know of the feed. */
static inline bool may_listen(const struct feed* feed, const struct member* member) {
    return member->was_listed || !feed->has_list;
}

/* --- the provider --- */

/* What the senders share: subscriptions, and bytes of held pieces. */
enum feed_stock { FEED_PLACES, FEED_HELD, FEED_STOCKS };

enum { STOCK_RANKS = 27 };

struct stock {
    size_t used;
    struct link ranks[STOCK_RANKS]; /* the shares, by the logarithm of their amounts */
};

/* Of one sender. */
struct stock_quota {
    struct link link;
    size_t amount;
    struct link subscriptions; /* their parts, the idlest first */
};

/* Of one subscription. */
struct stock_part {
    struct link link;
    size_t amount;
};

/* How many have sent bursts of late. */
struct bursts {
    uint64_t period;   /* counts tenths of a second */
    unsigned count[2]; /* in this period, and in the one before */
};

/* A sender, while the provider knows a feed of it. */
struct publisher {
    struct entry entry;
    ph_id id;
    struct stock_quota has[FEED_STOCKS];
    struct bursts feeds;
    uint64_t reordering; /* the time that its late frames need; 0: none has been late */
    uint64_t reordered_at;
};

/* A frame of a feed, and the positions that it covers. */
struct piece {
    struct link link; /* among the held ones; then its TLVs and data follow */
    uint64_t start, end;
    size_t total; /* bytes of the message, if it is a fragment */
    size_t each;  /* and of the fragments before the last */
    uint64_t at;  /* when it came */
    struct frame frame;
};

struct subscription {
    struct entry entry;
    struct link by_age;
    struct timer timer;
    struct publisher* publisher;
    struct stock_part uses[FEED_STOCKS];
    uint32_t id;
    ph_address to;
    uint8_t priority; /* of the next report: the highest of the frames that it covers */

    bool placed;      /* it knows where it begins */
    bool is_retained; /* although idle: the next frame may reveal a gap */
    bool left;        /* the agent offers the capability no longer */
    bool full;        /* a frame waits for room */
    /* Where it began when the sender was silent. 0: it has not, or the sender has spoken since. */
    uint64_t guessed_start;
    uint64_t next;
    uint64_t floor,
        top;          /* what is missing before the first is missed; the sender is at the second */
    struct link held; /* pieces, by their start */
    size_t held_count;
    ph_message* partial;   /* the long message at `next` */
    struct piece last;     /* of its fragments; without TLVs and data */
    struct sender* sender; /* valid while it has one, or takes a piece */
    struct link by_step;   /* while it has one */
    uint64_t step_at;      /* when that began, or had grown by another sixteenth */
    bool was_slow;         /* it has lost its place for that reason */
    uint64_t missed;       /* since the last message for the program */
    uint64_t untold;       /* missed messages that wait for their event */

    uint64_t heard_at, ack_at, reminded_at;
    uint64_t period;            /* in which it last counted among the bursts */
    unsigned subscribers;       /* 0: not known */
    unsigned ignored_reminders; /* reminders in a row */
    unsigned silent_reminders;  /* in a row, without a frame of any other feed of its publisher */
    uint32_t stamp;             /* of the last status */
    unsigned longest;           /* of those since the last report */
};

/* NULL: none is held. */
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
    struct link by_step; /* those with a long message, by `step_at` */
    uint64_t missed;
    unsigned events; /* about missed messages, since the program had taken all events */
    struct bursts senders;
    uint64_t isolated_at; /* the agent last had an outage, no router, or one that was cut off */
    uint64_t released_at; /* the feeds that it has released were last heard before this time */
};
