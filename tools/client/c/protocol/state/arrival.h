/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages from other agents, until the program has them. */
#pragma once

#include "protocol/state/events.h"

/* A frame that is being handled, or a whole message. */
struct arrival {
    struct frame frame;
    struct sender* sender;
    uint64_t hash; /* of its key */
    uint64_t came_at;
    unsigned index, count; /* of a fragment */
    struct order* order;   /* NULL: it has no turn */
    uint32_t seq;
    bool is_part;
    uint64_t request;     /* of a part */
    uint32_t incarnation; /* of a part's sender */
    const char* name;     /* of the capability, once it is admitted */
    struct job* job;      /* of a request, once it is taken */
    ph_message* message;  /* has the data; NULL: they lie in the datagram */
};

/* One run of one sender's conversation. */
struct order {
    struct entry entry;
    struct link by_age, holding;
    struct key key; /* with the run as its number */
    uint32_t next;
    struct link out_of_order;
    uint64_t heard_at;

    /* For a handover. */
    struct link jobs; /* unanswered ones, in their order */
    bool has_one_way;
    uint32_t last_one_way; /* the turn of the last message that is no request */
    bool is_handed_over;   /* it takes no further message */
};

static inline bool is_out_of_order(const struct arrival* arrival) {
    return arrival->order != NULL && arrival->seq != arrival->order->next;
}

/* A long message of which some fragments have arrived. */
struct transfer {
    struct entry entry;
    struct link by_age;   /* of its last fragment */
    struct arrival first; /* later ones may go to the agent instead of the capability */
    unsigned count, received, highest, held;
    unsigned attempt; /* of the first fragment */
    unsigned unacked;
    size_t fragment_bytes, room; /* 0: only the last fragment has come, which tells neither */
    uint64_t begun_at, progress_at;
    /* For a basic sender. */
    unsigned granted;
    unsigned gap; /* the first missing fragment that was not asked for yet */
    uint64_t asked_at, wait;
    uint8_t bits[];
};

struct seen {
    uint64_t* hash;
    size_t size, count;
    uint64_t since;
};

/* A message for which a router has chosen this provider. */
struct chosen {
    struct key key;
    uint8_t priority;
    uint64_t until; /* later, a sender without its report asks all providers */
};

enum { CHOSEN_MAX = 64 };

struct arrivals {
    struct seen seen[2]; /* now, and before */
    struct table transfers, orders, out_of_order, jobs;
    struct link transfers_by_age, orders_by_age, holding, jobs_by_age;
    size_t open_bytes;
    /* Room is kept for the first message that found none, or shorter ones would starve it. */
    uint64_t next_hash, next_until;
    size_t next_bytes;
    size_t jobs_tidy_at;
    uint64_t out_of_order_tidy_at;
    uint64_t check_at;                                 /* nothing is due before, but for reports */
    struct link ack_pending, urgent, ack_pending_late; /* paths */
    uint64_t ack_at;      /* no report of `ack_pending` is due before */
    uint64_t ack_late_at; /* then all of `ack_pending_late` leave */
    unsigned chosen_count;
    struct chosen chosen[CHOSEN_MAX]; /* a ring of the last ones */
};

enum { STALLED_MS = 2000 }; /* of silence, after which a message may lose its room */

enum { GIVE_UP_MS = 30000 }; /* after which incomplete and early messages are dropped */
