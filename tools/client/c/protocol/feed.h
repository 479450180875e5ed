/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages to all providers. A feed is what one sender sends to one capability, and a subscription
 * is what a provider knows of a feed. routing/messages-to-all.md has the rules. */
#pragma once

#include "protocol/containers.h"

enum { TLV_PIECE = 64, TLV_PACING, TLV_STATUS, TLV_PROGRESS, TLV_VOID };

enum { PIECE_BYTES = 8, PACING_BYTES = 6, STATUS_BYTES = 30, PROGRESS_BYTES = 21, GAP_BYTES = 16 };

enum { FEED_GAPS_MAX = 8 }; /* in one report */

enum { UNPLACED = 1, LEAVES = 2 }; /* flags of a report */

/* The attempt bits of a frame. A router's error repeats them. */
enum {
    WANTS_REPORT = 1 << ATTEMPT_SHIFT,
    REPEATS_ONE = 2 << ATTEMPT_SHIFT,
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
static inline uint64_t spread_of(size_t audience) {
    return audience > 64 ? 20 * (uint64_t)audience : 0;
}

/* --- the sender --- */

/* Consecutive messages of one conversation, as records. A long message is alone in its bundle. */
struct bundle {
    struct bundle* next;
    uint64_t conversation;
    struct trace trace;
    size_t long_bytes;  /* its record has the length 0 */
    unsigned divisions; /* how often its messages were divided anew */
    uint64_t divided_at;
    size_t used, size;
    uint8_t data[];
};

/* Marks in the first byte of a record. */
enum { STRUCK = 0x80, SUSPECT = 0x40 }; /* a policy drops it; it is repeated outside of packs */

struct cursor {
    uint64_t position;
    struct bundle* bundle; /* NULL: the feed has none */
    size_t at;             /* of the record */
};

/* A frame that went to all. It ends where the next one begins. */
struct sent {
    struct cursor start;
    uint64_t at;
};

enum standing {
    STRANGER,    /* listed, and never heard: its client may be an earlier one */
    KEEPS_UP,    /* the feed waits for it */
    LEFT_BEHIND, /* it gets repetitions, but the feed does not wait */
    HAS_LEFT,    /* it offers the capability no longer */
};

struct member {
    ph_id id;
    enum standing standing;
    uint32_t incarnation;
    bool listed;         /* by the last query */
    uint64_t since;      /* it is known */
    uint64_t absent_at;  /* since when queries lack it; NEVER: they do not */
    uint64_t next;       /* it has all before this position */
    uint64_t frame;      /* the number of the frame with that position */
    unsigned room;       /* frames */
    uint64_t round_trip; /* the least; 0: not measured */
    bool was_behind;     /* at the last review */
    uint64_t stuck;      /* time without progress */
    uint64_t debt;       /* time for which the others have waited */
    bool must_answer;    /* it is asked at `ask_at`, whatever the feed does */
    uint64_t ask_at, wait;
    unsigned calls; /* that went to a stranger */
    /* A round of repetitions lasts until the status behind them is answered. */
    uint64_t repaired; /* position; 0: there is no round */
    uint32_t repaired_stamp;
    unsigned repeats; /* frames in the round */
    unsigned tries;   /* rounds without progress */
    unsigned longest; /* status that it has got in them */
};

struct feed {
    struct entry by_capability, by_id;
    struct link by_age;
    struct timer timer;
    ph_address to;
    uint32_t id;
    uint64_t conversation; /* of messages that name none */
    uint64_t began_at;

    struct bundle *oldest, *newest;
    uint64_t messages;    /* that were accepted */
    struct cursor unsent; /* all before it has gone to all */
    size_t queued;        /* bytes from there on */
    size_t kept;          /* bytes of all bundles and frames */
    struct sent* history; /* a ring; its size is a power of two */
    size_t history_size;
    uint64_t first_frame, frames; /* the numbers of the oldest one in it, and of the next one */
    uint64_t sent_at, dropped_at; /* of the last frame, and of the last one that is forgotten */

    struct member* members; /* sorted by id */
    size_t member_count, member_size;
    bool listing, has_list;
    uint64_t listing_at, listed_at; /* when the last query began; when one last had a result */
    uint64_t listed_frames;         /* `frames` at `listing_at` */
    unsigned dense;                 /* frames since then that have followed another one closely */
    uint64_t long_at;               /* when a long message last began */

    /* What the last review of the members has found. */
    uint64_t reviewed_at, review_at;
    uint64_t limit;   /* the number of the first frame that must wait */
    uint64_t slowest; /* the first frame that a member that keeps up lacks */
    unsigned allowed; /* the least window of these members */
    size_t keeping_up, holding_back, strangers;
    uint64_t strangers_at; /* when the last one was listed */
    bool has_laggards;     /* someone else may need the history */
    bool unsettled;        /* a provider is still expected to confirm messages */

    unsigned window, growth;
    uint64_t recovery; /* losses before this position have shrunk the window; 0: none has */
    unsigned unmarked; /* frames since the last one that wanted reports */
    unsigned run;      /* frames since the last pause */
    unsigned tokens;   /* frames that may leave before `tokens_at`, if no window paces them */
    uint64_t tokens_at;
    unsigned size; /* of datagrams that reach all members */
    uint64_t raise_at;
    uint64_t packs_at; /* a router has refused a pack, so none is sent before */
    /* A router of an earlier release is on the way. Repetitions then go to all, and these were the
     * last ones. */
    uint64_t old_router_until;
    uint64_t shared_from, shared_until, shared_at;
    bool hurried; /* the program waits until it is settled */
};

struct feeds {
    struct table by_capability, by_id;
    struct link by_age;
    struct timers timers;
    struct feed* last; /* that got a message */
    uint32_t next_id;
    size_t queued, kept, members, unsettled; /* of all */
    bool closing;
};

enum {
    FEED_WINDOW_FIRST = 64,
    FEED_WINDOW_MIN = 16,
    FEED_WINDOW_MAX = 1024, /* frames */
    LEAVE_BEHIND_MS = 2000,
    STRANGER_MS = 200, /* after that, one that has not reported probably never will */
    LAZY_MS = 300,     /* by then a provider has reported unasked */
    QUIET_MS = 20,     /* after a burst; then the providers that lack its end are asked */
    FEED_BURST = 8,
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
    return feed->has_list && feed->strangers == 0 && feed->member_count != 0;
}

/* --- feeds.c --- */
void feeds_open(ph_core* core);
ph_error feeds_send(ph_core* core,
                    const ph_address* to,
                    const void* data,
                    size_t bytes,
                    const struct trace* trace,
                    uint64_t conversation,
                    uint64_t now);
struct feed* feed_to(const ph_core* core, const ph_id* capability);
struct feed* feed_of(const ph_core* core, uint64_t message_id);
/* Whether the program may add a message without waiting. */
bool feeds_have_room(const ph_core* core, const ph_address* to);
/* Asks the providers now, since the program waits until they have all messages. */
void feeds_hurry(ph_core* core, uint64_t now);
/* Has the members reviewed at this time, or before. */
void feed_review_at(ph_core* core, struct feed* feed, uint64_t at);
void feed_set_unsettled(ph_core* core, struct feed* feed, bool unsettled);
uint64_t feeds_due(ph_core* core, uint64_t now);
/* Tells the providers what they will not get, and deletes all feeds and subscriptions. */
void feeds_end(ph_core* core, uint64_t now);

/* --- feed_history.c --- */
/* How the next frame is made. */
struct cut {
    const ph_id* member; /* that it is repeated for; NULL: it goes to all */
    bool via_all;        /* that repetition goes to the capability */
    uint64_t until;      /* a pack ends before this position */
    bool packs;
    unsigned whole; /* the longest datagram of a message that is not divided */
    uint16_t flags;
    uint32_t pause_ms; /* since the frame before */
};

/* False: no memory. */
bool history_add(ph_core* core,
                 struct feed* feed,
                 const void* data,
                 size_t bytes,
                 const struct trace* trace,
                 uint64_t conversation);
size_t history_pack_room(const struct feed* feed);
/* Sends the next frame to all. False: no memory. */
bool history_send(ph_core* core, struct feed* feed, const struct cut* cut, uint64_t now);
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
/* Marks the message there; SUSPECT also the rest of its frame. */
/* Whether the message there is too long for a frame. */
bool history_is_divided(const ph_core* core, const struct feed* feed, uint64_t position);
/* A router must search that message from its start. The first fragment of a new count makes all
 * providers begin anew, and they ask for the rest. */
void history_divide_anew(ph_core* core, struct feed* feed, uint64_t position, uint64_t now);
void history_mark(const struct feed* feed, uint64_t position, uint8_t mark);
/* Forgets the frames that nobody needs. Returns when to do it again. */
uint64_t history_trim(ph_core* core, struct feed* feed, uint64_t now);
/* Counts the unsent messages as lost, and frees all. */
void history_close(ph_core* core, struct feed* feed);

/* --- feed_audience.c --- */
/* Finds a member, or adds it as a stranger. NULL: there is no room. */
struct member* audience_get(ph_core* core, struct feed* feed, const ph_id* id, uint64_t now);
/* Starts a query, unless one runs or has begun within `age`. */
void audience_list(ph_core* core, struct feed* feed, uint64_t age, uint64_t now);
/* The result of that. `providers` is NULL if the query has failed. */
void audience_listed(ph_core* core,
                     const ph_id* capability,
                     const ph_provider* providers,
                     size_t count);
/* The time between two queries during a burst. */
uint64_t audience_refresh(const struct feed* feed);
/* Finds how far the feed may go, asks members, and leaves some behind. */
void audience_review(ph_core* core, struct feed* feed, uint64_t now);

/* --- feed_repairs.c --- */
/* Sends a status, which the member answers. `size`: of its datagram; 0: it is not padded. */
void repairs_ask(ph_core* core,
                 const struct feed* feed,
                 const struct member* member,
                 unsigned size,
                 uint64_t now);
/* The last status of a feed. */
void repairs_end(ph_core* core, const struct feed* feed, const struct member* member);
void repairs_report(ph_core* core, const struct frame* frame, uint64_t came_at, uint64_t now);
/* Takes a router's error, if it is about a feed. */
void repairs_error(ph_core* core, const struct frame* error, uint64_t now);

/* --- subscriptions.c: the provider --- */
struct subscriptions {
    struct table table;
    struct link by_age;
    struct timers timers;
    size_t held_bytes, long_bytes;
    uint64_t missed;
    uint64_t period;     /* counts tenths of a second */
    unsigned senders[2]; /* of bursts: in this period, and in the one before */
};

/* False: it is an ordinary frame after all. */
bool subscriptions_frame(ph_core* core, const struct frame* frame, uint64_t now);
uint64_t subscriptions_due(ph_core* core, uint64_t now);
/* Tells the senders not to wait for this agent, and deletes all. */
void subscriptions_end(ph_core* core, uint64_t now);
