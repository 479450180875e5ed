/* SPDX-License-Identifier: BSD-3-Clause */
/* What a provider knows of one feed. */
#pragma once

#include "protocol/internal.h"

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
    ph_id from;
    uint32_t id;
    ph_address to;

    bool placed; /* it knows where it begins */
    bool left;   /* the agent offers the capability no longer */
    bool full;   /* a frame waits for room */
    uint64_t next;
    uint64_t floor,
        top;          /* what is missing before the first is missed; the sender is at the second */
    struct link held; /* pieces, by their start */
    size_t held_count;
    ph_message* partial; /* the long message at `next` */
    struct piece last;   /* of its fragments; without TLVs and data */
    uint64_t missed;     /* since the last message for the program */

    uint64_t heard_at, report_at, reminded_at;
    uint64_t period;     /* in which it last counted among the senders */
    unsigned audience;   /* 0: not known */
    unsigned unanswered; /* reminders in a row */
    uint32_t stamp;      /* of the last status */
    unsigned longest;    /* of those since the last report */
};

/* --- subscription_order.c --- */
/* False: the frame is malformed. */
bool piece_read(struct piece* piece, const struct frame* frame, uint64_t now);
/* Gives the program its messages, or holds the piece until its turn. */
void subscription_take(ph_core* core, struct subscription* subscription, const struct piece* piece);
/* Hands over the held pieces whose turn it is, and passes what lies below the floor. */
void subscription_release(ph_core* core, struct subscription* subscription);
/* Writes up to FEED_GAPS_MAX ranges that are missing. */
uint8_t* subscription_gaps(const struct subscription* subscription, uint8_t* at);
void subscription_drop_partial(ph_core* core, struct subscription* subscription);
void subscription_drop_held(ph_core* core, struct subscription* subscription);

/* NULL: none is held. */
static inline struct piece* first_held(const struct subscription* subscription) {
    return list_is_empty(&subscription->held) ? NULL
                                              : OWNER(subscription->held.next, struct piece, link);
}
