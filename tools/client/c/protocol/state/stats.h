/* SPDX-License-Identifier: BSD-3-Clause */
/* A provider's request counts, and the reports that carry them to its router. */
#pragma once

#include "protocol/base/containers.h"

enum { DURATION_BUCKETS = 8 };

struct request_gauges {
    uint32_t queued, running;
};

/* The requests that have completed since the last report. */
struct completions {
    uint32_t count, failed;
    uint64_t duration;
    uint32_t buckets[DURATION_BUCKETS];
};

/* The requests, queued or running, that were given up since the last report. */
struct abandonments {
    uint32_t expired, cancelled;
    uint32_t rejected; /* requests that exceeded the queue timeout */
};

/* Request counters of one offered capability or name pattern. They exist while the offer has
 * unfinished requests or unreported counts, even after it is withdrawn. */
struct offer_stats {
    struct link link;
    struct request_gauges gauges, reported;
    struct completions completed;
    struct abandonments abandoned;
    bool is_pattern;
    char name[];
};

/* How a request is counted in the statistics, embedded in its job. */
struct job_count {
    /* The counters to update; NULL if the request is not, or no longer, counted. */
    struct offer_stats* offer;
    /* Start time of the request. Once `is_completed` is set, the time up to which its duration has
     * been counted. */
    uint64_t started_at;
    uint32_t seen_for; /* microseconds from `started_at` until the handler was last seen running */
    bool is_running;
    bool is_expired, is_cancelled; /* only the event that came first is set */
    bool is_completed;             /* counted as completed, although its handler may still run */
};

struct stats {
    struct link offers;
    size_t offer_count;
    struct cached_offer* cache; /* maps capability ids to offers; may be NULL */
    /* Number of queued requests that have no struct job yet, because their callers are basic
     * clients (no flag EXTENDED). */
    size_t jobless;
    uint32_t token;    /* from the router's TLV_STATS_TOKEN; 0: the router accepts no reports */
    uint64_t sequence; /* sequence number of the newest report */
    struct link unacknowledged; /* reports that the router has not acknowledged, oldest first */
    uint64_t report_at;         /* when the next report is due; 0 if not scheduled */
    uint64_t sent_at, backoff;
    /* When the closing agent began to wait for the ACK of its final report; 0 if it has not. */
    uint64_t closing_since;
};
