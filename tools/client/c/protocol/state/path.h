/* SPDX-License-Identifier: BSD-3-Clause */
/* What an agent knows of each destination. A path is freed only at the end of ph_core_due(). */
#pragma once

#include "protocol/base/congestion.h"
#include "protocol/state/pacer.h"
#include "protocol/state/pool.h"
#include "protocol/state/quota.h"

/* Microseconds. A message that follows another within BATCH_GAP is delayed for batching, by at most
 * BATCH_WAIT. */
enum { BATCH_GAP = 50, BATCH_WAIT = 200 };

/* Small messages that will leave in one frame. */
struct batch {
    uint8_t* bytes;
    size_t used;
    unsigned records;
    uint8_t priority;
    struct trace trace;
    uint64_t conversation, timeout;
    uint64_t number;   /* message id of the first message */
    size_t last_bytes; /* size of the latest message, even if that was in an earlier batch */
    bool uneven;       /* some message differed in size from the one before it */
    uint64_t due_at;
};

/* State for batching messages to a capability. */
struct flow {
    /* Used in the path of a capability. */
    uint64_t last_at, count; /* current stream of messages: time of the latest, and their number */
    uint64_t leads; /* batch groups of the current stream whose first message (lead) was ACKed */
    /* Until these times, all messages or traced messages are sent without batching. */
    uint64_t alone_until, traced_alone_until;
    size_t overdue; /* number of overdue leads */
    /* Used in the path of an agent. */
    uint32_t batches_of;  /* the agent's incarnation that accepts batches for its capabilities */
    bool has_acked_batch; /* the agent has ACKed such a batch */
    /* The agent has sent the first message of a batch group, so ACKs to it say that batches are
     * accepted. */
    bool has_led;
    /* The agent has sent a trace context, so ACKs to it have ACCEPTS_TRACED_BATCHES. */
    bool has_traced;
    uint32_t traced_batches_of; /* the agent's incarnation that has sent ACCEPTS_TRACED_BATCHES */
    /* Used in both kinds of path. */
    uint32_t last_trace; /* digest of the last trace context sent to this destination */
};

/* A provider, and when a query last listed it. */
struct listed {
    ph_id id;
    uint64_t at;
    bool is_current; /* the list that next_vanished() is examining includes this provider */
};

/* The values are those of the wire format. */
enum departure_verdict { PEER_UNEXPLAINED, PEER_MAY_RUN, PEER_GONE, PEER_BEHIND_STATIC_ROUTE };

/* What the router has said of a missing provider. See deliveries/departures.c. */
struct departure {
    enum departure_verdict verdict;
    uint64_t told_at; /* when the router gave the verdict; 0 if it has not */
    uint64_t gone_at;
    uint64_t ask_at; /* earliest time to ask the router again */
};

/* Signs that messages to a capability are lost. See transport/outage.c. */
struct outage {
    bool has_extended; /* an extended provider has responded */
    unsigned overdue;  /* messages without an ACK */
    /* An outage is suspected until then, but only while a message is overdue. */
    uint64_t suspected_until;
    uint64_t confirmed_until;
    /* Until then, the capability counts as having a basic provider, which may ignore probes. */
    uint64_t basic_until;
};

/* Path MTU discovery: the datagram size of a path, and the probes that test it. */
struct sizing {
    unsigned datagram_bytes;   /* longest datagram that arrives, as far as is known */
    bool confirmed;            /* the last round of probes confirmed `datagram_bytes` */
    unsigned long_retransmits; /* retransmissions of long frames since the last round */
    bool has_oversized;        /* a message may still be fragmented for a larger size */
    unsigned round;            /* number of the probe round in flight; 0 if none */
    /* Consecutive rounds without any ACK, and without an ACK for the current size. */
    unsigned rounds_silent, rounds_lost;
    unsigned longest_probe; /* size of the largest probe ACKed in these rounds */
    ph_address* to;         /* address for probes to a capability; otherwise NULL */
    uint64_t conversation;
    uint32_t secret;   /* random part of the probes' message ids; 0 before the first probe */
    uint64_t probe_at; /* earliest start of the next round */
    uint64_t raise_at; /* when to try larger sizes again */
};

/* Datagrams above the standard size. See transport/jumbo.c. */
struct jumbo {
    uint64_t changed_at;   /* time of the last probe or fallback; 0 if none */
    uint16_t bytes;        /* jumbo datagram size; 0 if disabled */
    uint16_t probed_bytes; /* size of the outstanding probe */
    uint8_t fragments;     /* fragments sent since the last probe */
    uint8_t backoff_step;
};

/* Maps a conversation id and message id back to a path. Used for path MTU probes to a capability,
 * and for frames that are sent only once. */
struct recent {
    ph_id path;
    uint64_t conversation, number;
};

enum { RECENT = 16 };

/* State for one destination: an agent or a capability. All messages to it share one window. */
struct path {
    struct entry entry;
    struct link by_age, scheduled, batch_pending, ack_pending, ack_pending_late;
    struct timer timer;
    ph_id id;
    size_t users, bytes; /* deliveries with this path as `origin`, and their unACKed bytes */

    bool basic; /* the agent's frames lack the flag EXTENDED */
    bool reads_batches;
    uint8_t priority;                           /* priority for probes; see path_note_priority() */
    uint32_t incarnation, previous_incarnation; /* 0: not known */
    uint64_t incarnation_at;                    /* when the agent last stated its incarnation */
    bool named;                                 /* frames to the capability need its name */
    uint64_t batched_at;                        /* time of the last message that could be batched */
    uint64_t asked_at;     /* when the agent was last asked whether it accepts batches */
    struct batch batch[2]; /* messages without and with acknowledgement */
    struct pending_acks* pending_acks; /* ACKs owed to this agent */

    struct outage outage;
    struct flow flow;
    struct sizing sizing;
    struct jumbo jumbo;
    struct rtt_estimator rtt;
    struct window window;
    struct paced_flow paced;
    struct overflow overflow;
    struct link flight, ready, deliveries;
    size_t delivery_count;
    uint64_t next_number; /* number for the next frame on this path; starts at 1 */
    unsigned in_flight;   /* frames in flight; a jumbo frame counts as several */
    uint64_t largest_arrived;
    /* The receiver has ACKed every frame with a lower number that it has received. */
    uint64_t largest_acked;
    /* A frame counts as lost once a frame this many numbers later is ACKed. */
    unsigned reordering;
    unsigned timeouts; /* consecutive RTO expiries */
    uint64_t sent_at, heard_at, watch_at, pinged_at;
    double paced_until;

    struct link retained;   /* retained replies to this agent, linked by route.ready */
    unsigned long_retained; /* long retained replies sent since the agent's last ACK */
    /* Until this time, no new reply to this agent enters the state RETAINED, because an earlier
     * reply had to be retransmitted. */
    uint64_t retains_no_reply_until;

    /* The one delivery that is resent while routers refuse the destination. */
    struct delivery* retried;
    uint64_t retry_wait;
    uint64_t denied_at; /* since when routers say that the destination does not exist, or NEVER */
    ph_error code;      /* latest router error; cleared by an ACK */
    uint64_t code_at;
    uint64_t absent_at; /* time of the first router error in the current series */
    bool unreachable;
    bool gone; /* the agent counts as gone, until a frame arrives from it */
    /* Routers have forgotten the agent, but it may be alive: its lease ended, or its router
     * failed. */
    bool lapsed;
    struct departure departure;
    uint64_t gone_since;
    uint64_t closed_at; /* when the agent announced its deregistration (not a lapse), or 0 */
    /* When the destination last sent a status probe to this agent, or was unreachable; 0 if
     * never. */
    uint64_t troubled_at;
    struct listed* listed; /* providers, sorted by id */
    size_t listed_count;
    uint64_t listed_at;
    uint64_t fully_listed_at; /* the last `listed_at` whose list was read to its end */
    uint64_t unlisted_at;     /* the last `listed_at` whose list was too long to be read */
    size_t accepted;          /* requests that this provider has accepted and not yet replied to */
    struct delivery* ping;
    struct remote_queue queue;      /* used if the destination is a provider */
    struct free_slots free_slots;   /* used if the destination is a provider */
    struct pool* pools[STRATEGIES]; /* capabilities only; NULL until a request is accepted */

    struct sender sender;
};

static inline struct path* path_of(const struct sender* sender) {
    return CONTAINER_OF(sender, struct path, sender);
}

static inline void path_set_gone(struct path* path, bool gone, uint64_t now) {
    path->gone_since = path->gone ? path->gone_since : now;
    path->gone = gone;
}

/* Probes serve all messages of a path, so they get the highest priority of any message since the
 * path was last idle. */
static inline void path_note_priority(struct path* path, uint8_t priority) {
    path->priority = higher_priority(priority, path->delivery_count != 0 ? path->priority : 0);
}

/* Whether messages to the capability may be batched now. */
static inline bool may_batch(const struct path* capability, uint64_t now) {
    return capability->flow.overdue == 0 && now >= capability->flow.alone_until;
}
