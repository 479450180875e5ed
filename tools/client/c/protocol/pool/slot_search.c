/* SPDX-License-Identifier: BSD-3-Clause */
/* Looks for a free slot on behalf of the oldest queued request to a capability. The router selects
 * the receiver of each probe, so its strategies and access rules apply as to the request. */
#include <stdlib.h>

#include "protocol/common/common.h"
#include "protocol/pool/pool.h"
#include "protocol/transport/transport.h"

enum {
    BURST = 4,         /* probes between two pauses */
    SOLE_MISSES = 8,   /* so many in a row at the request's own provider suggest that it is alone */
    CROWD_CALLERS = 8, /* if more wait at one provider, each of them probes less often */
    COUNTED_MAX = 32,  /* requests of a pool; more do not make its caller probe faster */
    LARGE_BYTES = 64 << 10,
};

static const uint64_t kPauseFirst = 50 * MS, kPauseMax = 400 * MS, kCrowdedPauseMax = 5000 * MS;
static const uint64_t kPausePerPool = 20 * MS;   /* bounds the probes for many capabilities */
static const uint64_t kLook = 25 * MS;           /* at a pool that has no queued request */
static const uint64_t kSlowUpload = 50 * MS;     /* plus four RTTs for slow start */
static const uint64_t kSparingPause = 1000 * MS; /* half the rate of the pings for one request */
static const uint64_t kLimitLasts = 30000 * MS;  /* after a rate limit has refused a frame */
static const uint64_t kReported =
    4 * QUEUED_MS * MS; /* by then a queued request is known as such */

static unsigned strategy_of(const struct delivery* request) {
    return (unsigned)(request->to.addressing >> 4) % STRATEGIES;
}

static struct pool* pool_of(const struct delivery* request) {
    return request->origin->pools[strategy_of(request)];
}

/* A standalone request moves with new ids, so a silent provider could run it again. */
static bool may_move(const struct delivery* request) {
    return request->state == IN_HAND && is_for_any(request) && !is_redirected(request) &&
           !has_parts(request) && !recall_was_tried(request) &&
           !(request->is_standalone && request->has_left_silent_provider);
}

static void probe_at(ph_core* core, struct pool* pool, uint64_t at) {
    pool->next_at = at;
    core->moves.pools_at = earlier(core->moves.pools_at, at);
}

/* Without memory, the request stays where it is. */
static void enter_pool(ph_core* core, struct delivery* request, bool is_oldest) {
    struct pool** const pool = &request->origin->pools[strategy_of(request)];
    if (!request->is_standalone || is_listed(&request->mobility.in_pool) || !may_move(request)) {
        return;
    }
    if (*pool == NULL) {
        if ((*pool = calloc(1, sizeof **pool)) == NULL) {
            return;
        }
        list_clear(&(*pool)->requests);
    }
    (is_oldest ? list_prepend : list_append)(&(*pool)->requests, &request->mobility.in_pool);
    if (!is_listed(&(*pool)->link)) {
        list_append(&core->moves.pools, &(*pool)->link);
        probe_at(core, *pool, (*pool)->next_at);
    }
}

static void note_upload(ph_core* core, const struct delivery* upload, uint64_t until) {
    core->moves.uploading_until = latest(core->moves.uploading_until, until);
    core->moves.upload_bytes = upload->bytes;
}

void pool_upload_progressed(ph_core* core, const struct delivery* upload) {
    const struct path* const path = upload->path;
    if (core->now > upload->copies.first_at + kSlowUpload + 4 * (uint64_t)path->trip.least) {
        note_upload(core, upload, core->now + path_timeout(core, path));
    }
}

/* A move sends the payload again. While uploads of a similar size wait for the uplink, that delays
 * them by as much as it gains. A draining provider may not run the request at all. */
static bool would_delay_uploads(const ph_core* core, const struct delivery* request) {
    return core->now < core->moves.uploading_until && request->fragments.count > 1 &&
           request->bytes >= earlier(core->moves.upload_bytes / 8, LARGE_BYTES) &&
           (request->path->queue.flags & IS_DRAINING) == 0;
}

/* Also drops the requests that seem to have started. If that is wrong, their provider names them
 * later as the head of its queue. NULL: none is queued. */
static struct delivery* oldest_queued(const ph_core* core, struct pool* pool) {
    for (struct link *at = pool->requests.next, *next; at != &pool->requests; at = next) {
        struct delivery* const request = OWNER(at, struct delivery, mobility.in_pool);
        next = at->next;
        if (request->state != IN_HAND) {
            continue;
        }
        const uint64_t accepted_at = request->mobility.accepted_at;
        if (!is_behind_head(request)) {
            if (core->now >= accepted_at + kReported) {
                list_remove(at);
            }
        } else if (may_move(request) && !request->path->queue.awaits_recall &&
                   is_responsive(core, request->path) && !would_delay_uploads(core, request)) {
            return request;
        }
    }
    return NULL;
}

/* The callers that wait at a provider all probe, so they divide one probe per kPauseMax among them,
 * in proportion to their requests. No pause is longer than the wait so far. */
static uint64_t contended_pause(const ph_core* core,
                                const struct pool* pool,
                                const struct delivery* oldest,
                                uint64_t callers) {
    uint64_t requests = 1;
    for (const struct link* at = oldest->mobility.in_pool.next;
         at != &pool->requests && requests < COUNTED_MAX;
         at = at->next) {
        ++requests;
    }
    const uint64_t waited = core->now - earlier(core->now, oldest->mobility.accepted_at);
    return earlier(earlier(kPauseMax * callers / requests, kSparingPause), waited);
}

/* `callers`: how many wait at the provider that has responded. */
static void count_miss(ph_core* core, struct pool* pool, uint64_t callers, uint64_t least_pause) {
    const uint64_t limited_at = core->deliveries.paused_until;
    uint64_t pause = 0;
    pool->probe = 0;
    if (callers > CROWD_CALLERS) {
        pause = earlier(kPauseMax * callers / CROWD_CALLERS, kCrowdedPauseMax);
    } else if (pool->holder_misses >= SOLE_MISSES) {
        pause = kPauseMax;
    } else if (++pool->misses % BURST == 0) {
        pause = earlier(kPauseFirst << earlier(pool->misses / BURST - 1, 8), kPauseMax);
    }
    const bool is_limited = limited_at != 0 && core->now < limited_at + kLimitLasts;
    pause = latest(pause, is_limited ? kSparingPause : least_pause);
    if (pause != 0) {
        pause = jitter(core, latest(pause, core->moves.searching * kPausePerPool));
    }
    probe_at(core, pool, core->now + pause);
}

/* Under the priority strategy, only the router knows whether the provider is a standby by now. */
static void set_hint(struct pool* pool, const struct delivery* request, const struct path* peer) {
    pool->has_hint = strategy_of(request) != PH_PRIORITY;
    pool->hint = peer->id;
}

static void send_probe(ph_core* core, struct pool* pool, const struct delivery* request) {
    if (core->now > pool->probed_at + kSparingPause + kPauseMax) {
        pool->misses = 0;
    }
    pool->probe = random_id(core) | 1;
    pool->probed_at = core->now;
    pool->next_at =
        core->now + latest(2 * path_timeout(core, request->origin), core->deliveries.busy_timeout);
    signal_probe(core,
                 request,
                 pool->has_hint ? &pool->hint : NULL,
                 &(struct signal){
                     .kind = FIND_SLOT, .conversation = random_id(core), .number = pool->probe});
    pool->has_hint = false;
}

static void serve_pool(ph_core* core, struct pool* pool) {
    if (pool->probe != 0) { /* it is lost, or an older provider has it */
        count_miss(core, pool, 0, 0);
        if (core->now < pool->next_at) {
            return;
        }
    }
    const struct delivery* const request = oldest_queued(core, pool);
    if (request == NULL || core->out.blocked || throttle_is_recent(core, core->now) ||
        core->now < request->origin->outage.basic_until) {
        pool->has_hint = false;
        pool->next_at = core->now + kLook;
    } else {
        send_probe(core, pool, request);
    }
}

uint64_t pools_due(ph_core* core) {
    struct moves* const all = &core->moves;
    if (core->now >= all->backlog_until) {
        return NEVER;
    }
    if (core->now < all->pools_at) {
        return all->pools_at;
    }
    uint64_t first = NEVER;
    size_t searching = 0;
    for (struct link *at = all->pools.next, *next; at != &all->pools; at = next) {
        struct pool* const pool = OWNER(at, struct pool, link);
        next = at->next;
        if (list_is_empty(&pool->requests)) {
            list_remove(at);
            continue;
        }
        if (core->now >= pool->next_at) {
            serve_pool(core, pool);
        }
        searching += pool->next_at > core->now + kLook ? 1 : 0;
        first = earlier(first, pool->next_at);
    }
    all->searching = searching;
    return all->pools_at = first;
}

static struct pool* pool_with_probe(const ph_core* core, uint64_t probe) {
    const struct link* const pools = &core->moves.pools;
    for (struct link* at = pools->next; at != pools && probe != 0; at = at->next) {
        if (OWNER(at, struct pool, link)->probe == probe) {
            return OWNER(at, struct pool, link);
        }
    }
    return NULL;
}

static void probe_responded(ph_core* core, struct path* peer, const struct signal* response) {
    struct pool* const pool = pool_with_probe(core, response->number);
    struct delivery* const request = pool != NULL ? oldest_queued(core, pool) : NULL;
    if (request == NULL) {
        return;
    }
    /* A draining provider may not last until the request has finished, so any queue is better. */
    const bool is_better =
        response->kind == SLOT_FREE ||
        (response->kind == SLOTS_FULL && (request->path->queue.flags & IS_DRAINING) != 0);
    pool->holder_misses = peer == request->path ? pool->holder_misses + 1 : 0;
    if (!is_better || peer == request->path) {
        const uint64_t callers = response->kind == SLOT_FREE ? 0 : response->value;
        const bool is_contended = callers > (peer->in_hand != 0 ? 1U : 0U) && pool->misses != 0;
        count_miss(
            core, pool, callers, is_contended ? contended_pause(core, pool, request, callers) : 0);
        return;
    }
    pool->probe = pool->misses = 0;
    if (response->kind == SLOT_FREE && response->value > 1) {
        set_hint(pool, request, peer);
    }
    probe_at(core, pool, core->now + path_timeout(core, request->path));
    recall_start(core, request, &peer->id);
}

/* After a withdrawal, later turns may be at another provider already. This one then stays. */
static void recall_turn(ph_core* core, struct delivery* request) {
    const struct sequence* const sequence = request->sequence;
    if (sequence != NULL && may_move(request) && sequence->direct &&
        same_id(&sequence->receiver, &request->path->id)) {
        recall_start(core, request, NULL);
    }
}

void pool_accepted(ph_core* core, struct delivery* request) {
    struct remote_queue* const queue = &request->path->queue;
    request->mobility.accepted_at = queue->accepted_at = latest(core->now, queue->accepted_at + 1);
    enter_pool(core, request, false);
    if ((queue->flags & HANDS_OVER) != 0) {
        recall_turn(core, request);
    }
}

void pool_replied(ph_core* core, const struct delivery* request) {
    const struct remote_queue* const queue = &request->path->queue;
    struct pool* const pool = pool_of(request);
    if (pool != NULL && core->now < core->moves.backlog_until && request->is_standalone &&
        !is_redirected(request) && queue->state == QUEUE_EMPTY && queue->flags == 0 &&
        core->now >= request->mobility.accepted_at + QUEUED_MS * MS) {
        set_hint(pool, request, request->path);
        if (pool->probe == 0) {
            probe_at(core, pool, core->now);
        }
    }
}

void pool_ack_flags(ph_core* core, struct path* peer, const struct frame* frame) {
    struct remote_queue* const queue = &peer->queue;
    if ((frame->flags & ~queue->flags & HANDS_OVER) != 0) {
        for (struct link* at = peer->deliveries.next; at != &peer->deliveries; at = at->next) {
            recall_turn(core, OWNER(at, struct delivery, route.in_path));
        }
    }
    queue->flags = frame->flags & (IS_DRAINING | HANDS_OVER);
}

static void take_queue_status(ph_core* core, struct path* peer, const struct frame* frame) {
    struct remote_queue* const queue = &peer->queue;
    queue->awaits_recall = false;
    if (frame->number <= NONE_QUEUED) {
        queue->state = frame->number == NONE_QUEUED ? QUEUE_EMPTY : QUEUE_UNKNOWN;
        return;
    }
    struct delivery* const head = request_in_hand(core, frame->number, peer);
    if (head != NULL) {
        /* After a lost notice, the requests behind the head may have left their pools too. */
        for (struct link* at = peer->deliveries.previous;
             queue->state != QUEUE_OCCUPIED && at != &head->route.in_path;
             at = at->previous) {
            enter_pool(core, OWNER(at, struct delivery, route.in_path), true);
        }
        queue->state = QUEUE_OCCUPIED;
        queue->head_at = head->mobility.accepted_at;
        queue->head_is_for_id = head->to.capability[0] == 0;
        enter_pool(core, head, true);
    } else if (queue->state == QUEUE_EMPTY) { /* the head has ended, or its ACK is lost */
        queue->state = QUEUE_UNKNOWN;
    }
    core->moves.backlog_until = latest(core->moves.backlog_until, responsive_until(core, peer));
}

void pool_ack_frame(ph_core* core, struct path* peer, const struct frame* frame) {
    take_queue_status(core, peer, frame);
    struct signal response;
    if (!signal_read(frame, &response)) {
        return;
    }
    if (response.kind == RECALLED || response.kind == NOT_RECALLED) {
        const struct delivery* const request = recall_responded(core, peer, &response);
        if (request != NULL && request->is_standalone && pool_of(request)->probe == 0) {
            probe_at(core, pool_of(request), core->now);
        }
    } else {
        probe_responded(core, peer, &response);
    }
}
