/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages on their way, and the sequences that keep them in order. Both are freed only at the end
 * of ph_core_due(), so they stay valid while others end. */
#pragma once

#include "frames/records.h"
#include "protocol/state/events.h"
#include "protocol/state/path.h"

/* A delivery is made for each message, so its states take one byte each. */
#define ONE_BYTE __attribute__((packed))

enum ONE_BYTE role {
    ROLE_MESSAGE,     /* an acknowledged one, or a pack of them */
    ROLE_BEST_EFFORT, /* the same, but the program is not told if it fails */
    ROLE_REQUEST,
    ROLE_REPLY,
    ROLE_REPLY_PART,
    /* Probes. */
    ROLE_DISCOVERY_PROBE, /* finds the receiver of a message, and learns whether that is extended */
    ROLE_STATUS_PROBE,    /* asks a provider whether it has a message */
    ROLE_CONTROL_PROBE,   /* a ping or a cancellation */
};

/* It is changed only by delivery_set_state(). */
enum ONE_BYTE delivery_state {
    WAITING, /* for its turn in the sequence, its lead, its ROLE_DISCOVERY_PROBE, or a free slot */
    SENDING, /* has frames to send, or on their way */
    BACKING_OFF,    /* was refused; its timer puts it back into the window */
    RETRANSMITTING, /* its timer repeats the first frame, outside the window */
    OUT_OF_ORDER,   /* is complete at the receiver, and waits there for its turn */
    RETAINED,       /* an answer that was sent once; its caller asks again if it is lost */
    ACCEPTED,       /* a request that its provider has taken */
    ENDED,
};

/* Where the frames of a delivery go. */
struct route {
    enum ONE_BYTE { VIA_CAPABILITY, DIRECT /* to an agent's id */ } kind;

    enum ONE_BYTE { AT_ONCE, WHEN_RECEIVER_IS_KNOWN } start;

    enum ONE_BYTE { FAIL_IF_ABSENT, WAIT_IF_ABSENT /* its destination */ } absence;

    /* Of a ROLE_DISCOVERY_PROBE. In an outage it is optional: its message can also be sent without
     * it. */
    enum ONE_BYTE { PROBE_REQUIRED, PROBE_OPTIONAL } need;

    bool overdue;       /* it is counted in the outage of its path */
    bool has_slot_mark; /* its frames have the bit FREE_SLOT */
    struct link in_path, ready;
    struct delivery* probe; /* the ROLE_DISCOVERY_PROBE that it waits for; of a
                               ROLE_DISCOVERY_PROBE: the one that waits */
    ph_id last_receiver;    /* for errors, once it has left that agent's path; nil: unknown */
};

/* A policy gives the frames to another capability, so any agent may report them. */
struct redirect {
    enum ONE_BYTE { NOT_REDIRECTED, TARGET_UNKNOWN, TARGET_KNOWN } state;

    bool has_previous;
    ph_id target;   /* the agent that reports them */
    ph_id previous; /* the receiver from before the redirect, which may keep fragments */
};

/* The place of a delivery in its sequence. */
struct place {
    enum ONE_BYTE { UNNUMBERED, NUMBERED /* it is open in the sequence */ } state;

    uint32_t seq;
    struct link link, parked;
    struct sequence* left; /* the one whose `departed` it is */
};

/* The part that a delivery has in a batch. */
struct batching {
    enum ONE_BYTE {
        UNBATCHED,
        BATCHED,      /* a batch to a capability, or a piece of one */
        LEAD,         /* a piece that asks its provider whether that takes packs */
        OVERDUE_LEAD, /* no batch begins until it ends */
    } state;

    struct delivery* partner; /* the followers of a lead, and the lead of followers */
    struct link leading;      /* while it has followers */
};

/* What all searches for one message have found out. See deliveries/suspects.c. */
struct search_history {
    uint64_t first_at;  /* of the copy that it is about */
    bool surveyed;      /* providers were asked ahead of a search */
    struct link survey; /* those status probes */
    ph_id* cleared;     /* providers that do not have the message, sorted */
    size_t cleared_count;
};

/* What was done since the first copy to find the provider that has it. */
struct searching {
    enum ONE_BYTE {
        NOT_SEARCHED,
        SILENT, /* no provider has said anything of it for a while */
        SEARCHED,
        SEARCHED_AFTER_SILENCE,
    } state;

    enum ONE_BYTE { ASK_UNAVAILABLE, ASK_ALL } scope; /* of the providers */

    bool unobserved;       /* this process stalled before it could list the providers */
    uint32_t gone_counted; /* `gone` of the search that used up the last retry, or 0 */
    uint64_t retried_at;   /* when it last left a provider that had acknowledged it, or 0 */
    struct search_history* search_history;
    struct search* running; /* of a ROLE_STATUS_PROBE: the search that asks */
    struct link link;       /* of a ROLE_STATUS_PROBE, in that search or in a survey */
};

struct fragment {
    struct link link;  /* in the flight of `path`; without that, among the lost ones */
    struct path* path; /* NULL: it is not on its way */
    struct delivery* delivery;
    uint64_t number, at; /* of its frame */
    bool retransmitted;
    uint8_t weight; /* see standard_frames() */
};

/* How a delivery is divided, and which of its fragments must be sent. */
struct fragments {
    enum ONE_BYTE { FIRST_NOT_DUE, FIRST_DUE /* it must be sent again */ } first;

    enum ONE_BYTE { SEND_ALL, SEND_FIRST_ONLY /* until a report comes */ } mode;

    bool resent;           /* a later one was sent again, so errors may be about that */
    bool disabled_jumbo;   /* their missing ACK has disabled jumbo datagrams on the path */
    size_t payload_bytes;  /* with the headers, if they are sent */
    unsigned count, bytes; /* all but the last have that length */
    uint64_t fragmented_at;
    unsigned sent;  /* at least once */
    unsigned limit; /* that may be sent */
    unsigned in_flight;
    unsigned settled; /* bytes of `arrived` that are full */
    struct fragment* each;
    struct fragment only; /* if there is one */
    uint8_t* arrived;     /* a bit for each, behind `each`; NULL for `only` */
    struct link lost;     /* to be sent again, but for the first */
};

/* The copies of the first frame. They tell whether the message can have arrived. */
struct copies {
    enum ONE_BYTE { PARTLY_SENT, WHOLLY_SENT } extent;

    bool named;           /* one had the capability's name */
    bool limited;         /* a rate limit has refused a frame */
    bool maybe_elsewhere; /* a receiver that it has left may have got it */
    unsigned attempt;     /* of the last one */
    unsigned open; /* a bit for each attempt that nobody has refused; bit 0: for older ones */
    uint64_t first_at, first_number; /* of the first one */
};

/* While a delivery backs off or is repeated. */
struct retry {
    uint64_t wait, at;
    uint8_t refusal;  /* the last ph_error since a report of progress */
    unsigned bounces; /* times that it went back to its capability undelivered */
};

struct delivery {
    struct entry by_ids;
    struct entry by_ticket; /* of a request */
    struct link unindexed;  /* a request that is in neither table yet */
    struct link in_core;    /* open; or ended, until it is freed */
    struct link picked;     /* in the list of a function that changes the others */
    struct timer timer;

    /* What is sent. */
    enum role role;
    uint8_t performative;
    uint8_t priority;
    bool is_standalone; /* a request without a named conversation */
    bool has_left_silent_provider;
    uint16_t flags;
    unsigned records; /* messages in it, if it is packed */
    ph_address to;
    struct trace trace;
    uint64_t conversation, number;
    ph_repeat retry_policy;
    unsigned retries_left;  /* further providers that may get a request */
    uint32_t returned_by;   /* the incarnation that has given it back; 0: none */
    ph_error timeout_error; /* if it has certainly not arrived by its deadline */
    uint64_t deadline;
    uint64_t idle_timeout; /* each report moves the deadline so far ahead */

    /* What it belongs to. */
    struct path* origin; /* of `to` */
    struct path* path;   /* that its frames take now */
    struct sequence* sequence;
    struct job* job; /* of an answer or a part */
    struct stream* stream;

    /* How far it is. */
    enum delivery_state state;
    struct route route;
    struct redirect redirect;
    struct place place;
    struct batching batching;
    struct searching search;
    struct fragments fragments;
    struct copies copies;
    struct retry retry;
    struct mobility mobility;
    enum timeout_cause cause;
    ph_error code;  /* of the router, with which it has failed */
    ph_error error; /* in the list of failed ones */

    size_t bytes, header_bytes;
    uint8_t data[]; /* then the headers */
};

static inline bool may_become(const struct delivery* delivery, enum delivery_state state) {
    if (delivery->state == ENDED || (state != SENDING && delivery->fragments.in_flight != 0)) {
        return false;
    }
    if (state == WAITING || state == ENDED) {
        return delivery->path == NULL;
    }
    if (delivery->path == NULL || delivery->state == ACCEPTED) {
        return false;
    }
    if (state == RETAINED) {
        return delivery->state == WAITING && delivery->role == ROLE_REPLY;
    }
    return delivery->state == WAITING ? state == SENDING
                                      : state != ACCEPTED || delivery->role == ROLE_REQUEST;
}

static inline void delivery_set_state(struct delivery* delivery, enum delivery_state state) {
    assert(may_become(delivery, state));
    delivery->state = state;
}

static inline bool is_probe(const struct delivery* delivery) {
    return delivery->role >= ROLE_DISCOVERY_PROBE;
}

/* Whether it may go to a further provider, after one may have begun it. */
static inline bool has_retries(const struct delivery* delivery) {
    return delivery->role != ROLE_REQUEST || delivery->retries_left != 0;
}

static inline void count_retry(struct delivery* delivery) {
    delivery->retries_left -= delivery->retries_left != 0 ? 1 : 0;
    delivery->search.gone_counted = 0;
}

/* The memory of an answer or a part, with its fragments and its job. */
static inline size_t reply_weight(size_t payload_bytes) {
    return payload_bytes + payload_bytes / 16 + sizeof(struct delivery) + sizeof(struct job);
}

/* Whether its timer repeats the request until something of its provider comes. */
static inline bool asks_again(const struct delivery* request) {
    return request->role == ROLE_REQUEST && request->retry_policy != PH_NEVER &&
           request->fragments.count == 1;
}

/* Whether a router chooses its receiver. */
static inline bool is_for_any(const struct delivery* delivery) {
    return delivery->to.addressing != TO_AGENT;
}

static inline bool is_direct(const struct delivery* delivery) {
    return delivery->route.kind == DIRECT;
}

static inline bool is_redirected(const struct delivery* delivery) {
    return delivery->redirect.state != NOT_REDIRECTED;
}

static inline bool is_numbered(const struct delivery* delivery) {
    return delivery->place.state == NUMBERED;
}

static inline bool is_lead(const struct delivery* delivery) {
    return delivery->batching.state >= LEAD;
}

static inline bool is_best_effort(const struct delivery* delivery) {
    return delivery->role == ROLE_BEST_EFFORT;
}

static inline bool has_been_silent(const struct delivery* delivery) {
    return delivery->search.state == SILENT || delivery->search.state == SEARCHED_AFTER_SILENCE;
}

static inline bool is_wholly_sent(const struct delivery* delivery) {
    return delivery->copies.extent == WHOLLY_SENT;
}

/* Whether one known agent reports its frames, so that a missing report means a loss. */
static inline bool is_bound(const struct delivery* delivery) {
    return is_redirected(delivery) ? delivery->redirect.state == TARGET_KNOWN : is_direct(delivery);
}

/* Whether another provider has taken the request. This agent may have seen its ids in a copy that
 * it did not keep. */
static inline bool is_taken_by_another(const struct delivery* request, const ph_id* agent) {
    return request->state == ACCEPTED && request->retry_policy != PH_IF_SILENT &&
           !same_id(&request->path->id, agent);
}

/* Whether a copy may have reached the program where it is sent to now. */
static inline bool may_have_arrived(const struct delivery* delivery) {
    return is_wholly_sent(delivery) && delivery->copies.open != 0;
}

static inline bool is_undelivered(const struct delivery* delivery) {
    return !delivery->copies.maybe_elsewhere && !may_have_arrived(delivery);
}

static inline bool has_parts(const struct delivery* request) {
    return request->stream != NULL && request->stream->begun;
}

/* Whether it may go to another provider if this one is gone. */
static inline bool is_retryable(const struct delivery* delivery) {
    return !may_have_arrived(delivery) ||
           (delivery->retry_policy != PH_NEVER && has_retries(delivery) && !has_parts(delivery));
}

static inline unsigned strategy_of(const struct delivery* request) {
    return (unsigned)(request->to.addressing >> 4) % STRATEGIES;
}

/* NULL: no provider has accepted a request with this capability and strategy. */
static inline struct pool* pool_of(const struct delivery* request) {
    return request->origin->pools[strategy_of(request)];
}

/* Whether its provider has accepted it no earlier than its oldest queued request. */
static inline bool is_behind_head(const struct delivery* request) {
    const struct remote_queue* const queue = &request->path->queue;
    return queue->state == QUEUE_OCCUPIED && request->mobility.accepted_at >= queue->head_at;
}

static inline bool is_being_recalled(const struct delivery* request) {
    const struct recall* const recall = request->mobility.recall;
    return recall != NULL && request->state == ACCEPTED &&
           request->path->incarnation == recall->incarnation;
}

/* Of the first missing one. A report about them is no longer than a fragment. */
static inline unsigned fragments_ahead(const struct delivery* delivery) {
    return (unsigned)min_u64(FRAGMENTS_AHEAD, 8 * (uint64_t)(delivery->fragments.bytes - 32));
}

static inline struct records records_of(const struct delivery* delivery) {
    return (struct records){
        {delivery->conversation, delivery->number, delivery->data, delivery->bytes, 0},
        delivery->records,
        (delivery->flags & PACKED) != 0};
}

/* Whether it has several messages to a capability. */
static inline bool is_capability_batch(const struct delivery* delivery) {
    return (delivery->flags & PACKED) != 0 && (delivery->to.addressing & 15) == TO_ANY;
}

/* The agent that has some of a message. NULL: that is not known. */
static inline const ph_id* receiver_of(const struct delivery* delivery) {
    if (delivery->redirect.state == TARGET_KNOWN) {
        return &delivery->redirect.target;
    }
    return is_direct(delivery) && delivery->path != NULL ? &delivery->path->id : NULL;
}

/* The agent that an error names. Nil: routers choose it, and none has responded. */
static inline ph_id last_receiver_of(const struct delivery* delivery) {
    const ph_id* const receiver = receiver_of(delivery);
    if (receiver != NULL) {
        return *receiver;
    }
    return is_for_any(delivery) ? delivery->route.last_receiver : delivery->to.id;
}

/* The acknowledged messages of one conversation with one destination. */
struct sequence {
    struct entry entry;
    struct link by_age;
    ph_id to;
    uint64_t conversation;
    size_t users; /* deliveries */
    bool direct;  /* a provider has reported; or else it goes to an agent */
    ph_id receiver;
    bool basic; /* the provider's client keeps no order, and takes nothing by its id */
    uint32_t run, next_seq;
    struct link waiting, open, accepted;
    /* A request that has left a silent provider. The later turns wait until another has it. */
    struct delivery* departed;
    /* Open ones that were refused for lack of room. Each that arrives lets two of them go. */
    struct link parked;
    uint64_t heard_at;
};

/* NULL: none is open. */
static inline struct delivery* first_open(const struct sequence* sequence) {
    return list_is_empty(&sequence->open)
               ? NULL
               : CONTAINER_OF(sequence->open.next, struct delivery, place.link);
}

static inline void pick_open(struct link* picked, const struct sequence* sequence) {
    for (struct link* at = sequence->open.next; at != &sequence->open; at = at->next) {
        list_append(picked, &CONTAINER_OF(at, struct delivery, place.link)->picked);
    }
}

/* NULL: the list is empty. */
static inline struct delivery* take_picked(struct link* picked) {
    struct link* const at = list_take(picked);
    return at != NULL ? CONTAINER_OF(at, struct delivery, picked) : NULL;
}

/* Finds out whether another provider has a message. */
struct search {
    struct link link; /* waits for a query to begin, or to end */
    struct delivery* delivery;
    bool has_candidate;
    uint32_t gone; /* a digest of the dead providers that may have begun the message; 0: none */
    ph_id candidate;
    uint64_t started_at;
    uint8_t flags; /* of the query; 0: any other provider may begin the message */

    enum { NO_RECHECK, RECHECK_DUE, RECHECK_STARTED } recheck; /* of the provider list */

    /* Whether it asks the router for the few providers that may have been chosen. */
    enum { NARROW_IF_LONG, NARROW, WIDE } narrowing;

    struct link probes;
    ph_id* unasked; /* providers whose probes wait; the search is then in `paced_probes` */
    size_t unasked_count;
};

/* The probes of all searches with long provider lists share one window. */
struct paced_probes {
    struct link searches;
    unsigned open;       /* probes without a response */
    uint64_t expires_at; /* of those, since silent providers must not block the window */
};

struct deliveries {
    struct table by_ids, by_ticket, paths, sequences;
    struct link open, ended, paths_by_age, sequences_by_age;
    struct link unindexed;
    struct link scheduled;     /* paths that deliveries_due() will serve */
    struct link batch_pending; /* paths with packs */
    struct link batch_groups;  /* that still take messages */
    struct link leads;         /* with followers */
    uint64_t leads_look_at;
    struct timers timers;
    uint64_t due_at;                    /* the first of them, after the last deliveries_due() */
    uint64_t stalled_until;             /* see has_stalled() */
    uint64_t paused_until;              /* see throttle.c; 0: it has never paused */
    uint64_t retransmits_replies_until; /* see retained_replies.c */
    unsigned datagram_max;              /* by the option `mtu` */
    unsigned datagram_bytes;            /* the longest that this host can send to the router now */
    uint64_t busy_timeout; /* the least for a few frames, while the host is busy; else 0 */
    unsigned burst_frames; /* long ones that a socket's buffer holds; 0: not known */
    uint64_t timeouts;     /* of all paths */
    unsigned new_losses;   /* of frames in either direction; the host resets it */
    uint64_t sized_at;     /* when a retransmission last started a round of probes */
    unsigned round;        /* the number of the last round of probes */
    struct recent recent[RECENT];
    size_t recent_count;
    size_t bytes;         /* of messages that have not arrived, without probes */
    size_t batched_bytes; /* of acknowledged messages that wait for others */
    size_t own_bytes;     /* the part of `bytes` that is no answers */
    bool has_room;        /* somewhere, for the first time since it was full */
    uint64_t progress;    /* grows when messages or fragments are reported */
    size_t lost;          /* messages since ph_core_failure() */
    ph_error lost_error;  /* of the first one */
    bool keeps_failed;    /* for ph_finish() */
    struct link failed;

    /* Limits of jumbo datagrams; 0: unknown. */
    uint16_t host_jumbo_bytes, router_jumbo_bytes;
    bool has_explicit_mtu;
};

enum {
    UNACKED_BYTES_MAX = 4 << 20,      /* bytes to one destination; ph_send() then waits for half */
    ALL_UNACKED_BYTES_MAX = 64 << 20, /* to all */
    IDLE_TIMEOUT_MS = 30000,          /* without a report, for messages that have no deadline */
    IF_SILENT_MS = 2000, /* then a request with PH_IF_SILENT goes to another provider */
    ONCE_MS = 3000,      /* for a batch of messages without acknowledgement */
};

/* `timeout` as in struct outgoing. */
static inline void set_timeout(struct delivery* message, uint64_t timeout, uint64_t now) {
    message->idle_timeout = timeout == 0 ? IDLE_TIMEOUT_MS * MS : 0;
    message->deadline = add_saturating(now, timeout == 0 ? message->idle_timeout : timeout);
}
