/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages on their way, and the sequences that keep them in order. Both are freed only at the end
 * of ph_core_due(), so they stay valid while others end. */
#pragma once

#include "protocol/state/path.h"

enum role {
    FOR_PROGRAM, /* an acknowledged message, or a pack */
    A_REQUEST,
    AN_ANSWER,
    A_PART,
    /* Probes. */
    FINDER,   /* finds the receiver of a careful message */
    QUESTION, /* in a search */
    NOTICE,   /* a ping or a cancellation */
};

enum progress {
    WAITING,     /* for its turn in the sequence, or for the answer to a probe */
    SENDING,     /* has frames to send, or on their way */
    BACKING_OFF, /* was refused; its timer puts it back into the window */
    REPEATING,   /* its timer repeats the first frame, outside the window */
    EARLY,       /* is complete at the receiver, and waits there for its turn */
    IN_HAND,     /* a request that its provider has taken */
    ENDED,
};

struct fragment {
    struct link link;  /* in the flight of `path`; without that, among the lost ones */
    struct path* path; /* NULL: it is not on its way */
    struct delivery* delivery;
    uint64_t number, at; /* of its frame */
    bool repeated;
};

struct delivery {
    struct entry by_ids;
    struct entry by_ticket; /* of a request */
    struct link in_core;    /* open; or ended, until it is freed */
    struct link in_path, ready, in_sequence, parked, in_search;
    struct link picked; /* in the list of a function that changes the others */
    struct timer timer;

    enum role role;
    ph_address to;
    uint64_t conversation, number;
    uint8_t performative;
    uint16_t flags;
    struct trace trace;
    ph_repeat repeat;
    uint64_t deadline;
    uint64_t patience;   /* each report moves the deadline so far ahead */
    bool careful;        /* is sent only when its receiver is known */
    bool has_context;    /* its caller expects PH_NOT_DELIVERED at a timeout */
    unsigned records;    /* messages in it, if it is packed */
    struct path* origin; /* of `to` */
    struct job* job;     /* of an answer or a part */
    struct stream* stream;

    bool batched;             /* it is a batch to a capability, or a piece of one */
    bool once;                /* its program has asked for no acknowledgement */
    bool leads, overdue;      /* it asks its provider whether that takes packs */
    struct delivery* partner; /* the followers of a lead, and the lead of followers */
    struct link leading;      /* while it has followers */

    enum progress state;
    bool held;         /* its frames go to an agent, and not to the capability */
    struct path* path; /* of that destination */
    struct sequence* sequence;
    bool numbered; /* it is open in the sequence */
    uint32_t turn;
    struct delivery* probe; /* that it waits for; of a probe that FINDER: the one that waits */
    struct search* search;  /* for it; of a probe that QUESTION: its search */
    bool asks_everyone;
    bool searched;   /* since the first copy */
    bool was_silent; /* no provider has said anything of it for a while */

    bool follows; /* a policy redirects its frames, and any agent may report them */
    bool has_taker, has_left;
    ph_id taker; /* the agent that does so */
    ph_id left;  /* the receiver from before the redirect */

    size_t payload_bytes; /* with the headers, if they are sent */
    unsigned count, fragment_bytes;
    uint64_t divided_at;
    unsigned sent;  /* fragments that were sent at least once */
    unsigned limit; /* that may be sent */
    unsigned in_flight;
    struct fragment* fragments;
    struct fragment only; /* if there is one */
    uint8_t* arrived;     /* a bit for each, behind `fragments`; NULL for `only` */
    unsigned settled;     /* bytes of `arrived` that are full */
    struct link lost;     /* fragments to be sent again, but for the first */
    bool again;           /* the first one is */
    bool resent;          /* another one was */
    bool grounded;        /* only the first one is sent until a report comes */

    unsigned attempt; /* counts the copies of the first frame */
    unsigned open;    /* a bit for each attempt that nobody has refused; bit 0: for older ones */
    bool named;       /* the last one had the capability's name */
    bool whole;       /* all fragments were sent */
    bool doubt;       /* an agent that is gone may have got it */
    bool limited;     /* a rate limit has refused a frame of it */
    uint64_t first_at, first_number; /* of the first copy */
    uint64_t wait, again_at;
    ph_error code;  /* of the router, with which it has failed */
    ph_error error; /* in the list of failed ones */

    size_t bytes, header_bytes;
    uint8_t data[]; /* then the headers */
};

static inline bool is_probe(const struct delivery* delivery) {
    return delivery->role >= FINDER;
}

/* Whether a router chooses its receiver. */
static inline bool is_for_any(const struct delivery* delivery) {
    return delivery->to.addressing != TO_AGENT;
}

/* Whether one known agent reports its frames, so that a missing report means a loss. */
static inline bool is_bound(const struct delivery* delivery) {
    return delivery->follows ? delivery->has_taker : delivery->held;
}

/* Whether a copy may have reached the program where it is sent to now. */
static inline bool may_have_arrived(const struct delivery* delivery) {
    return delivery->whole && delivery->open != 0;
}

static inline bool is_undelivered(const struct delivery* delivery) {
    return !delivery->doubt && !may_have_arrived(delivery);
}

/* Of the first missing one. A report about them is no longer than a fragment. */
static inline unsigned fragments_ahead(const struct delivery* delivery) {
    return (unsigned)earlier(FRAGMENTS_AHEAD, 8 * (uint64_t)(delivery->fragment_bytes - 32));
}

enum { RECORD_HEAD = 19 }; /* each record of a batch has its length and its own ids */

/* Whether it has several messages to a capability. */
static inline bool is_batch(const struct delivery* delivery) {
    return (delivery->flags & PACKED) != 0 && (delivery->to.addressing & 15) == TO_ANY;
}

/* The agent that has some of a message. NULL: that is not known. */
static inline const ph_id* receiver_of(const struct delivery* delivery) {
    if (delivery->follows && delivery->has_taker) {
        return &delivery->taker;
    }
    return delivery->held && delivery->path != NULL ? &delivery->path->id : NULL;
}

/* The acknowledged messages of one conversation with one destination. */
struct sequence {
    struct entry entry;
    struct link by_age;
    ph_id to;
    uint64_t conversation;
    size_t users; /* deliveries */
    bool held;    /* a provider has reported; or else it goes to an agent */
    ph_id holder;
    bool basic; /* the provider's client keeps no order, and takes nothing by its id */
    uint32_t run, next_turn;
    struct link waiting, open;
    /* Open ones that were refused for lack of room. Each that arrives lets two of them go. */
    struct link parked;
    uint64_t heard_at;
};

/* NULL: none is open. */
static inline struct delivery* first_open(const struct sequence* sequence) {
    return list_is_empty(&sequence->open)
               ? NULL
               : OWNER(sequence->open.next, struct delivery, in_sequence);
}

/* Finds out whether another provider has a message. */
struct search {
    struct link link; /* waits for a query to begin, or to end */
    struct delivery* delivery;
    bool has_candidate;
    ph_id candidate;
    uint8_t flags; /* of the query; 0: any other provider may begin the message */
    struct link probes;
};

struct deliveries {
    struct table by_ids, by_ticket, paths, sequences;
    struct link open, ended, paths_by_age, sequences_by_age;
    struct link scheduled; /* paths that deliveries_due() will serve */
    struct link packing;   /* paths with packs */
    struct link batches;   /* that still take messages */
    struct link leads;     /* with followers */
    uint64_t leads_look_at;
    struct timers timers;
    uint64_t due_at;         /* the first of them, after the last deliveries_due() */
    uint64_t stalled_until;  /* see has_stalled() */
    uint64_t paused_until;   /* see throttle.c; 0: it has never paused */
    unsigned datagram_bytes; /* that the agent's own network takes */
    uint64_t busy_timeout;   /* the least for a few frames, while the host is busy; else 0 */
    unsigned burst_frames;   /* long ones that a socket's buffer holds; 0: not known */
    uint64_t timeouts;       /* of all paths */
    unsigned round;          /* the number of the last round of probes */
    struct recent recent[RECENT];
    size_t recent_count;
    size_t bytes;        /* of messages that have not arrived, without probes */
    size_t packed_bytes; /* of acknowledged messages that wait for others */
    size_t answer_bytes;
    bool has_room;       /* somewhere, for the first time since it was full */
    uint64_t progress;   /* grows when messages or fragments are reported */
    size_t lost;         /* messages since ph_core_failure() */
    ph_error lost_error; /* of the first one */
    bool keeps_failed;   /* for ph_finish() */
    struct link failed;
};

enum {
    ON_THE_WAY_MAX = 4 << 20,      /* bytes to one destination; ph_send() then waits for half */
    ALL_ON_THE_WAY_MAX = 64 << 20, /* to all */
    PATIENCE_MS = 30000,           /* without a report, for messages that have no deadline */
    IF_SILENT_MS = 2000,           /* then a request with PH_IF_SILENT goes to another provider */
    ONCE_MS = 3000,                /* for a batch of messages without acknowledgement */
};
