/* SPDX-License-Identifier: BSD-3-Clause */
/* Tracks which requests of this caller are queued at their providers, and picks the one to move. */
#include <stdlib.h>

#include "protocol/common/common.h"
#include "protocol/pool/pool.h"
#include "protocol/transport/transport.h"

/* While a slow upload occupies the uplink, a fragmented request is not moved to another provider if
 * it has at least this many bytes, or at least an eighth of that upload's size. A request at a
 * draining provider is exempt. */
enum { LARGE_BYTES = 64 << 10 };

/* Sending a fragmented message counts as a slow upload once it has taken this long, plus four RTTs
 * for slow start. */
static const uint64_t kSlowUpload = 50 * MS;
/* A request is presumed to have started if its provider has not reported it as queued within this
 * time of accepting it. */
static const uint64_t kReported = 200 * MS;

/* Whether the request may move to another provider. A request outside a named conversation
 * (standalone) must not move after a retry that was caused by a silent provider: the move changes
 * its conversation id, so that provider would not detect a duplicate and could run it again. */
static bool may_move(const struct delivery* request) {
    return request->state == ACCEPTED && is_for_any(request) && !is_redirected(request) &&
           !has_parts(request) && !recall_was_tried(request) &&
           !(request->is_standalone && request->has_left_silent_provider);
}

/* Adds the request to its pool's candidates for a move, if it may move and is not part of a named
 * conversation. If allocation fails, the request just stays at its provider. */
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
        list_clear(&(*pool)->last_retries);
        list_clear(&(*pool)->free_providers);
    }
    (is_oldest ? list_prepend : list_append)(&(*pool)->requests, &request->mobility.in_pool);
    if (!is_listed(&(*pool)->link)) {
        pool_serve_at(&core->moves, *pool, (*pool)->next_at);
    }
}

static void note_upload(ph_core* core, const struct delivery* upload, uint64_t until) {
    core->moves.uploading_until = max_u64(core->moves.uploading_until, until);
    core->moves.upload_bytes = upload->bytes;
}

void pool_upload_progressed(ph_core* core, const struct delivery* upload) {
    const struct path* const path = upload->path;
    if (core->now >
        upload->copies.first_at + kSlowUpload + 4 * (uint64_t)path->congestion.rtt.least) {
        note_upload(core, upload, core->now + path_timeout(core, path));
    }
}

/* Whether moving the request, which sends its payload again, would delay other uploads. While
 * uploads of a similar size wait for the uplink, a move costs them as much time as it saves. A
 * request at a draining provider is exempt, because that provider may not run it at all. */
static bool would_delay_uploads(const ph_core* core, const struct delivery* request) {
    return core->now < core->moves.uploading_until && request->fragments.count > 1 &&
           request->bytes >= min_u64(core->moves.upload_bytes / 8, LARGE_BYTES) &&
           (request->path->as_provider.queue.flags & IS_DRAINING) == 0;
}

static bool can_recall(const ph_core* core, const struct delivery* request) {
    return may_move(request) && is_responsive(core, request->path) &&
           !would_delay_uploads(core, request);
}

/* Returns the request to take back from the provider of `oldest`: normally `oldest` itself, but the
 * newest queued one if a request there has recently started before its recall arrived. */
static struct delivery* reachable_in_time(const ph_core* core, struct delivery* oldest) {
    for (struct link* at = oldest->path->deliveries.previous;
         core->now < oldest->path->as_provider.queue.recalls_late_until &&
         at != &oldest->route.in_path;
         at = at->previous) {
        struct delivery* const each = CONTAINER_OF(at, struct delivery, route.in_path);
        if (is_listed(&each->mobility.in_pool) && pool_of(each) == pool_of(oldest) &&
            can_recall(core, each) && is_behind_head(each)) {
            return each;
        }
    }
    return oldest;
}

/* As a side effect, removes from the pool the requests that seem to have started. One that is in
 * fact still queued is added again when its provider reports it as this caller's oldest queued
 * request. */
struct delivery* pool_next_request(const ph_core* core, struct pool* pool) {
    if (!list_is_empty(&pool->last_retries)) {
        return CONTAINER_OF(pool->last_retries.next, struct delivery, mobility.in_pool);
    }
    for (struct link *at = pool->requests.next, *next; at != &pool->requests; at = next) {
        struct delivery* const request = CONTAINER_OF(at, struct delivery, mobility.in_pool);
        next = at->next;
        if (request->state != ACCEPTED) {
            continue;
        }
        if (!is_behind_head(request)) {
            if (core->now >= request->mobility.accepted_at + kReported) {
                list_remove(at);
            }
        } else if (can_recall(core, request)) {
            return reachable_in_time(core, request);
        }
    }
    return NULL;
}

/* Takes back a request of a named conversation from a provider that is handing its conversations
 * over. Does nothing if later requests of the conversation may already be at another provider, for
 * example after the first provider has stopped offering the capability. */
static void recall_ordered(ph_core* core, struct delivery* request) {
    const struct sequence* const sequence = request->sequence;
    if (sequence != NULL && may_move(request) && sequence->direct &&
        same_id(&sequence->receiver, &request->path->id)) {
        recall_start(core, request, NULL);
    }
}

void pool_accepted(ph_core* core, struct delivery* request) {
    struct remote_queue* const queue = &request->path->as_provider.queue;
    request->mobility.accepted_at = queue->accepted_at = max_u64(core->now, queue->accepted_at + 1);
    free_slot_note_use(request, request->path);
    enter_pool(core, request, false);
    if ((queue->flags & HANDS_OVER) != 0) {
        recall_ordered(core, request);
    }
}

void pool_process_changed(struct path* peer) {
    peer->as_provider.queue =
        (struct remote_queue){.accepted_at = peer->as_provider.queue.accepted_at};
}

void pool_ack_flags(ph_core* core, struct path* peer, const struct frame* frame) {
    struct remote_queue* const queue = &peer->as_provider.queue;
    if ((frame->flags & ~queue->flags & HANDS_OVER) != 0) {
        for (struct link* at = peer->deliveries.next; at != &peer->deliveries; at = at->next) {
            recall_ordered(core, CONTAINER_OF(at, struct delivery, route.in_path));
        }
    }
    queue->flags = frame->flags & (IS_DRAINING | HANDS_OVER);
    presence_drain_stated(&peer->presence, (frame->flags & IS_DRAINING) != 0);
}

struct pool* pool_take_status(ph_core* core, struct path* peer, const struct frame* frame) {
    struct remote_queue* const queue = &peer->as_provider.queue;
    if (frame->number <= NONE_QUEUED) {
        queue->state = frame->number == NONE_QUEUED ? QUEUE_EMPTY : QUEUE_UNKNOWN;
        return NULL;
    }
    peer->as_provider.free_slots.count = 0;
    core->moves.backlog_until = max_u64(core->moves.backlog_until, responsive_until(core, peer));
    struct delivery* const head = accepted_request(core, frame->number, peer);
    if (head == NULL) { /* the reported request has ended, or its ACK was lost */
        queue->state = queue->state == QUEUE_EMPTY ? QUEUE_UNKNOWN : queue->state;
        return NULL;
    }
    /* `head` is this caller's oldest request that is queued at `peer`. If an earlier report of the
     * queue was lost, newer requests may have been presumed started and removed from their pools.
     * Add them again. */
    for (struct link* at = peer->deliveries.previous;
         queue->state != QUEUE_OCCUPIED && at != &head->route.in_path;
         at = at->previous) {
        enter_pool(core, CONTAINER_OF(at, struct delivery, route.in_path), true);
    }
    queue->state = QUEUE_OCCUPIED;
    queue->head_at = head->mobility.accepted_at;
    queue->head_is_for_id = head->to.capability[0] == 0;
    /* A request at a draining provider must move first, even before older ones. Unlink it, so that
     * enter_pool() puts it at the front. */
    if ((queue->flags & IS_DRAINING) != 0 && may_move(head)) {
        list_remove(&head->mobility.in_pool);
    }
    enter_pool(core, head, true);
    struct pool* const pool = pool_of(head);
    if (pool != NULL) {
        pool->backlog_until = max_u64(pool->backlog_until, responsive_until(core, peer));
    }
    return pool;
}
