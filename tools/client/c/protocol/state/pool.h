/* SPDX-License-Identifier: BSD-3-Clause */
/* State for moving queued requests between the providers of a capability. */
#pragma once

#include "protocol/base/containers.h"

enum {
    QUEUED_MS = 50,     /* providers of release 1.3.0 report a request as queued after this wait */
    QUEUE_TOLD_MS = 80, /* within this time, any provider tells the caller of a queued request */
};

/* --- caller --- */

/* What a provider's last ACK frame said about its queue. */
struct remote_queue {
    enum { QUEUE_UNKNOWN, QUEUE_EMPTY, QUEUE_OCCUPIED } state;

    uint16_t flags;      /* IS_DRAINING and HANDS_OVER */
    bool head_is_for_id; /* requests to an id may have a queue of their own */
    /* Set when a request starts before its recall arrives. Until this time, the newest queued
     * request is recalled instead of the oldest. */
    uint64_t recalls_late_until;
    uint64_t head_at;     /* mobility.accepted_at of the oldest queued request */
    uint64_t accepted_at; /* mobility.accepted_at of the newest request */
};

/* The free slots that a provider's replies have announced, and that this caller has not used. A
 * slot is capacity to start one request at once. */
struct free_slots {
    struct link link; /* node in free_providers of the pool of the last such reply */
    unsigned count;
    bool is_announced;     /* the reply that is being processed announces a slot */
    uint64_t announced_at; /* time of the last announcement; 0 if none */
};

enum { STRATEGIES = PH_LEAST_LOADED + 1 };

/* The providers of one capability under one strategy, and the search for a free slot there. */
struct pool {
    struct link link;     /* node in moves.pools while the pool has requests */
    struct link requests; /* accepted standalone requests that may be queued, oldest first */
    /* Requests on their last retry, which this caller holds until a provider has a free slot. */
    struct link last_retries;
    struct link free_providers; /* struct path, by their latest announcement; the newest first */
    uint64_t backlog_until;     /* until then, one of its requests counts as recently queued */
    uint64_t next_at;           /* time of the next probe, or timeout of the current one */
    uint64_t probe;             /* id of the outstanding probe, or 0 */
    uint64_t probed_at;
    unsigned misses;        /* consecutive probes that found no better provider */
    unsigned holder_misses; /* consecutive probes that reached the request's own provider */
    unsigned silent_probes; /* consecutive probes without a response */
    bool is_idle;           /* no request needs a probe, so `next_at` is not the end of a pause */
    bool has_hint;
    ph_id hint; /* a provider that probably has a free slot */
};

/* An attempt to take a request back. The provider may have dropped the request already, so the
 * attempt lasts until that provider responds or the request ends. */
struct recall {
    struct link link;
    struct delivery* request;
    uint32_t incarnation; /* the provider's incarnation */
    uint64_t send_at, wait;
    ph_id target;
    /* After this time, `target` is ignored and the router selects the next provider. */
    uint64_t target_until;
};

/* State for moving a request to another provider, embedded in its delivery. */
struct mobility {
    struct link in_pool;
    uint64_t accepted_at; /* strictly increasing among the requests at one provider */
    struct recall* recall;
    uint32_t retained_by; /* the incarnation that has refused a recall, or 0 */
};

struct moves {
    struct link pools, recalls;
    uint64_t pools_at, recalls_at; /* no pool, or no recall, is due earlier */
    uint64_t backlog_until; /* until then, some request counts as recently queued at a provider */
    uint64_t last_retries_until; /* no request stays in pool.last_retries beyond this time */
    size_t searching;            /* pools that are probing */
    /* Until then, a message that the uplink delays counts as progressing. */
    uint64_t uploading_until;
    size_t upload_bytes; /* size of that delayed message */
};

static inline void pool_serve_at(struct moves* all, struct pool* pool, uint64_t at) {
    if (!is_listed(&pool->link)) {
        list_append(&all->pools, &pool->link);
    }
    pool->next_at = at;
    all->pools_at = min_u64(all->pools_at, at);
}

/* --- provider --- */

enum { HEALTH_BUCKETS = 64, FAILING_SCORE = 100 };

/* Recent immediate failures of the handlers. */
struct health {
    uint8_t score[HEALTH_BUCKETS]; /* per capability: moving average of failures, up to 255 */
    /* Per capability: the time until which a failing capability accepts no moved request, and how
     * many such pauses have begun since its last success. */
    uint64_t paused_until[HEALTH_BUCKETS];
    uint8_t pauses[HEALTH_BUCKETS];
    unsigned failing; /* buckets at FAILING_SCORE or above */
    /* Duration and end of the period with a raised reported load. */
    uint64_t penalty, penalty_until;
};

struct slots {
    /* Number of slots (threads or waiting receive calls). Used if the inbox has no
     * `handlers_max`. */
    size_t count;
    struct link occupied; /* jobs that count against ph_set_slots() */
    bool is_stalled;      /* the application does not use its free slots */
    bool is_drained;      /* the router no longer selects this agent, so callers must not either */
    bool are_fast;        /* the last handler finished quickly */
    size_t promised;      /* free slots promised to callers that have probed */
    uint64_t promised_until;
};

/* The queued requests of all callers. */
struct backlog {
    size_t jobs;
    size_t started;   /* requests started since `checked_at` */
    bool moves_fast;  /* requests start at a high rate, so callers are told of a queue much later */
    bool needs_check; /* recheck the queue status of each caller even if no job is queued */
    /* A request that was reported to its caller as the head of the queue has left the queue. */
    bool has_news;
    uint64_t checked_at, told_at;
    size_t unconfirmed; /* recalled jobs whose callers may not know it */
    /* When this agent last reported a free slot to a probe; a request to its id may follow. */
    uint64_t selected_at;
    uint64_t recalled_at; /* when the last recall arrived */
};

struct queue_timeout {
    uint64_t limit;    /* longest time that a request may wait for a handler; 0 if unlimited */
    uint64_t sweep_at; /* no request exceeds the limit earlier */
    struct link held;  /* jobs that a binding has queued behind their conversation */
    /* Requests that have missed their deadlines after spending most of their time queued. A long
     * gap between two misses resets the count. */
    unsigned misses;
    uint64_t missed_at;
    uint64_t advise_at; /* earliest time to recommend the queue timeout in the log again */
};

/* Whether other agents provide a capability for which this agent has conversations to hand over. */
struct successors {
    struct link link;
    ph_address capability;
    bool is_known;
    size_t count;
    ph_id first;
    uint64_t list_at, used_at;
};

struct handover {
    bool is_active;
    bool is_serial; /* the application runs the handlers of a conversation one at a time */
    uint64_t begun_at;
    /* Until then, the handover waits for retries of messages that were refused because the list of
     * other providers had not arrived. */
    uint64_t retries_until;
    struct link capabilities; /* struct successors */
    size_t capability_count;
};
