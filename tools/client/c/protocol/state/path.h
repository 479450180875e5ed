/* SPDX-License-Identifier: BSD-3-Clause */
/* What an agent knows of each destination. A path is freed only at the end of ph_core_due(). */
#pragma once

#include "protocol/base/congestion.h"
#include "protocol/state/pacer.h"
#include "protocol/state/pool.h"
#include "protocol/state/quota.h"

/* Microseconds. A message that follows another one within the first time waits for further ones,
 * at most for the second. */
enum { BATCH_GAP = 50, BATCH_WAIT = 200 };

/* Small messages that will leave in one frame. */
struct batch {
    uint8_t* bytes;
    size_t used;
    unsigned records;
    uint8_t priority;
    struct trace trace;
    uint64_t conversation, timeout;
    uint64_t number;   /* of the first message */
    size_t last_bytes; /* of the last message, also of an earlier pack */
    bool uneven;       /* its messages differ in length, from each other or from that one */
    uint64_t due_at;
};

/* What is known for packs to a capability. */
struct flow {
    /* Of the capability. */
    uint64_t last_at, count; /* the messages of the present stream */
    uint64_t leads;          /* of that stream, which providers have reported */
    uint64_t alone_until, traced_alone_until;
    size_t overdue; /* leads */
    /* Of an agent. */
    uint32_t batches_of;  /* the incarnation that takes such packs */
    bool has_acked_batch; /* it has reported one */
    bool has_led;         /* it has sent a lead, so reports tell it that packs are taken */
    bool has_traced;      /* it has sent a trace context, so ACKs have ACCEPTS_TRACED_BATCHES */
    uint32_t traced_batches_of; /* the incarnation that has sent that flag */
    /* Of either. */
    uint32_t last_trace; /* a digest of the last context that was sent to it */
};

/* A provider, and when a query last had it. */
struct listed {
    ph_id id;
    uint64_t at;
    bool is_current; /* see next_vanished() */
};

/* The values are those of the wire format. */
enum departure_verdict { PEER_UNEXPLAINED, PEER_MAY_RUN, PEER_GONE, PEER_BEHIND_STATIC_ROUTE };

/* What the router has said of a missing provider. See deliveries/departures.c. */
struct departure {
    enum departure_verdict verdict;
    uint64_t told_at; /* 0: it has said nothing */
    uint64_t gone_at;
    uint64_t ask_at; /* not before */
};

/* Signs that messages to a capability are lost. See transport/outage.c. */
struct outage {
    bool has_extended;        /* an extended provider has responded */
    unsigned overdue;         /* messages without an ACK */
    uint64_t suspected_until; /* applies only while a message is overdue */
    uint64_t confirmed_until;
    uint64_t basic_until; /* a basic provider has responded, which may ignore probes */
};

/* The size of a path's datagrams, and its probes. */
struct sizing {
    unsigned datagram_bytes;   /* the longest that arrives, as far as is known */
    bool confirmed;            /* by the last round of probes */
    unsigned long_retransmits; /* since then */
    bool has_oversized;        /* a message may be divided for a larger size */
    unsigned round;            /* the number of the one that is on its way; 0: none */
    /* In a row: without any report, and without that of the size. */
    unsigned rounds_silent, rounds_lost;
    unsigned longest_probe; /* that was reported in these rounds */
    ph_address* to;         /* of probes to a capability; else NULL */
    uint64_t conversation;
    uint32_t secret;   /* in the message ids of the probes; 0: none was sent */
    uint64_t probe_at; /* no round begins before */
    uint64_t raise_at; /* then larger sizes are tried */
};

/* Datagrams above the standard size. See transport/jumbo.c. */
struct jumbo {
    uint64_t changed_at;   /* the last probe or fallback; 0: none */
    uint16_t bytes;        /* of a datagram; 0: disabled */
    uint16_t probed_bytes; /* of the outstanding probe */
    uint8_t fragments;     /* sent since the last probe */
    uint8_t backoff_step;
};

/* A round of probes to a capability, or a frame that was sent once. */
struct recent {
    ph_id path;
    uint64_t conversation, number;
};

enum { RECENT = 16 };

/* An agent or a capability. All messages to it share its window. */
struct path {
    struct entry entry;
    struct link by_age, scheduled, batch_pending, ack_pending, ack_pending_late;
    struct timer timer;
    ph_id id;
    size_t users, bytes; /* deliveries whose origin it is, and their unreported data */

    bool basic; /* the agent's frames lack the flag EXTENDED */
    bool reads_batches;
    uint8_t priority;                           /* of its probes */
    uint32_t incarnation, previous_incarnation; /* 0: not known */
    uint64_t incarnation_at;                    /* when the agent last stated it */
    bool named;                                 /* frames to the capability need its name */
    uint64_t batched_at;                        /* the last message */
    uint64_t asked_at;                          /* whether it unpacks */
    struct batch batch[2];                      /* messages without and with acknowledgement */
    struct pending_acks* pending_acks;          /* for the agent */

    struct outage outage;
    struct flow flow;
    struct sizing sizing;
    struct jumbo jumbo;
    struct rtt_estimator trip;
    struct window window;
    struct paced_flow paced;
    struct overflow overflow;
    struct link flight, ready, deliveries;
    size_t delivery_count;
    uint64_t next_number; /* the first is 1 */
    unsigned in_flight;   /* in standard frames */
    uint64_t largest_arrived;
    uint64_t largest_acked; /* the receiver has told of all frames before it that it has got */
    unsigned reordering;
    unsigned timeouts; /* in a row */
    uint64_t sent_at, heard_at, watch_at, pinged_at;
    double paced_until;

    struct link retained;   /* answers, by `route.ready` */
    unsigned long_retained; /* since the agent's last report */
    uint64_t retransmits_replies_until;

    struct delivery* retried; /* routers refuse the destination; only this one is repeated */
    uint64_t retry_wait;
    uint64_t denied_at; /* since when they say that it does not exist */
    ph_error code;      /* of their last error, until a report comes */
    uint64_t code_at;
    uint64_t absent_at; /* of the first error in the current series */
    bool unreachable;
    bool gone; /* the agent, until a frame of it comes */
    /* Routers have forgotten it, but it may live: its lease has ended, or its router has failed. */
    bool lapsed;
    struct departure departure;
    uint64_t gone_since;
    uint64_t closed_at;    /* it has said that it deregisters, so it has not lapsed; or 0 */
    uint64_t troubled_at;  /* it last searched for a message here, or was unreachable; or 0 */
    struct listed* listed; /* providers, sorted by id */
    size_t listed_count;
    uint64_t listed_at;
    uint64_t fully_listed_at; /* the last `listed_at` whose list was read to its end */
    uint64_t unlisted_at;     /* the last `listed_at` whose list was too long to be read */
    size_t accepted;          /* requests */
    struct delivery* ping;
    struct remote_queue queue;      /* of a provider */
    struct free_slots free_slots;   /* of a provider */
    struct pool* pools[STRATEGIES]; /* of a capability; NULL until a request is accepted */

    struct sender sender;
};

static inline struct path* path_of(const struct sender* sender) {
    return CONTAINER_OF(sender, struct path, sender);
}

static inline void path_set_gone(struct path* path, bool gone, uint64_t now) {
    path->gone_since = path->gone ? path->gone_since : now;
    path->gone = gone;
}

/* Probes serve all messages of a path, so they have the highest priority since it was last idle. */
static inline void path_note_priority(struct path* path, uint8_t priority) {
    path->priority = higher_priority(priority, path->delivery_count != 0 ? path->priority : 0);
}

/* Whether the messages to a capability may be packed now. */
static inline bool may_batch(const struct path* capability, uint64_t now) {
    return capability->flow.overdue == 0 && now >= capability->flow.alone_until;
}
