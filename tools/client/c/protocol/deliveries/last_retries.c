/* SPDX-License-Identifier: BSD-3-Clause */
/* Holds a request's last retry at the caller until a provider has an idle handler, for a limited
 * time, to keep it out of the providers' queues. When a provider crashes, each request in its queue
 * loses a retry, so one request that keeps crashing providers could otherwise fail all requests
 * queued behind it. pool/slot_search.c finds the idle providers. */
#include "protocol/deliveries/deliveries.h"
#include "protocol/transport/transport.h"

/* The longest time that a request's last retry waits for a provider with an idle handler. It also
 * waits at most half of the time left until its deadline. */
static const uint64_t kWaitMax = 30000 * MS;
/* Time allowed for detecting that a provider is gone, counted from its last ACK. */
static const uint64_t kDetection = 2000 * MS;

static bool is_last_retry(const struct delivery* request) {
    return request->is_standalone && is_for_any(request) && !is_redirected(request) &&
           request->copies.maybe_elsewhere && request->retries_left == 0 &&
           request->retry_policy >= PH_IF_SILENT && !request->has_left_silent_provider;
}

bool last_retry_must_wait(const ph_core* core, const struct delivery* request) {
    const struct pool* const pool = is_last_retry(request) ? pool_of(request) : NULL;
    return pool != NULL && core->now >= request->origin->outage.basic_until &&
           ((pool->backlog_until != 0 && core->now < pool->backlog_until + kDetection) ||
            !list_is_empty(&pool->last_retries));
}

void last_retry_wait(ph_core* core, struct delivery* request) {
    assert(request->state == WAITING && request->path == NULL);
    struct pool* const pool = pool_of(request);
    const uint64_t remaining = request->deadline - min_u64(request->deadline, core->now);
    request->retry.at = core->now + min_u64(remaining / 2, kWaitMax);
    delivery_set_timer(core, request);
    core->moves.last_retries_until = max_u64(core->moves.last_retries_until, request->retry.at);
    if (list_is_empty(&pool->last_retries)) {
        pool->silent_probes = 0;
        pool_serve_at(&core->moves, pool, pool->probe == 0 ? core->now : pool->next_at);
    }
    list_append(&pool->last_retries, &request->mobility.in_pool);
}

void last_retry_send(ph_core* core, struct delivery* request, const ph_id* provider) {
    list_remove(&request->mobility.in_pool);
    request->retry.at = NEVER;
    request_send_to_slot(core, request, provider);
}

void last_retries_give_up(ph_core* core, struct pool* pool) {
    for (struct link *at = pool->last_retries.next, *next; at != &pool->last_retries; at = next) {
        struct delivery* const request = CONTAINER_OF(at, struct delivery, mobility.in_pool);
        next = at->next;
        if (request->route.absence == FAIL_IF_ABSENT) {
            last_retry_send(core, request, NULL);
        }
    }
}
