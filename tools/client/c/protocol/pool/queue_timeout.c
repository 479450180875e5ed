/* SPDX-License-Identifier: BSD-3-Clause */
/* Rejects the requests that have waited for a handler for too long, so that an overloaded provider
 * spends its slots on requests that can still meet their deadlines. */
#include "protocol/common/common.h"
#include "protocol/deliveries/deliveries.h"
#include "protocol/pool/pool.h"

/* After this many requests have missed their deadlines mainly by waiting in the queue, the
 * application is advised to set a queue timeout. */
enum { MISSES_FOR_ADVICE = 10 };

/* Scans for timed-out requests are at least kSweepGap apart, plus kSweepPerItem microseconds for
 * each caller and each request in queue_timeout.held. */
static const uint64_t kSweepGap = 1 * MS;
static const uint64_t kSweepPerItem = 5;
/* Minimum time before the advice to set a queue timeout is repeated. */
static const uint64_t kAdviseAgain = 600000 * MS;

void ph_core_set_queue_timeout(ph_core* core, uint64_t timeout) {
    core->queue_timeout.limit = timeout != NEVER ? timeout : 0;
    core->queue_timeout.sweep_at = 0;
}

void queue_timeout_hold(ph_core* core, struct job* job, bool is_held) {
    struct queue_timeout* const state = &core->queue_timeout;
    if (job == NULL || state->limit == 0 || (job->stage != JOB_STARTED && job->stage != JOB_DONE)) {
        return;
    }
    list_remove(&job->in_stage);
    if (is_held) {
        list_append(&state->held, &job->in_stage);
        state->sweep_at = min_u64(state->sweep_at, add_saturating(job->came_at, state->limit));
    }
}

/* Rejects the job if its queue timeout has passed, and then returns NEVER. Otherwise returns when
 * the timeout expires. */
static uint64_t reject_if_due(ph_core* core, struct job* job) {
    static const ph_header kHeaders[] = {
        {PH_CODE_HEADER, "overloaded"}, {PH_UNBEGUN_HEADER, ""}, {0}};
    const uint64_t due_at = add_saturating(job->came_at, core->queue_timeout.limit);
    if (core->now < due_at) {
        return due_at;
    }
    if (is_wanted(job, core->now) && (job->stage != JOB_QUEUED || inbox_may_remove(core, job))) {
        count_rejected(job, core->now);
        job_fail(
            core, job, "the provider is overloaded: its queue timeout has passed", kHeaders, 0);
    }
    return NEVER;
}

static void sweep(ph_core* core) {
    struct queue_timeout* const state = &core->queue_timeout;
    uint64_t first = add_saturating(core->now, state->limit), gap = kSweepGap;
    for (struct link* at = core->callers.all.next; at != &core->callers.all; at = at->next) {
        for (unsigned account = 0; account < ACCOUNTS; ++account) {
            const struct link* const jobs =
                &CONTAINER_OF(at, struct sender, calling)->queue.jobs[account];
            uint64_t due_at = NEVER;
            for (struct link *each = jobs->next, *next; each != jobs && due_at == NEVER;
                 each = next) {
                next = each->next;
                due_at = reject_if_due(core, CONTAINER_OF(each, struct job, in_stage));
            }
            first = min_u64(first, due_at);
        }
        gap += kSweepPerItem;
    }
    for (struct link *at = state->held.next, *next; at != &state->held; at = next) {
        next = at->next;
        const uint64_t due_at = reject_if_due(core, CONTAINER_OF(at, struct job, in_stage));
        if (due_at == NEVER) {
            list_remove(at);
        }
        first = min_u64(first, due_at);
        gap += kSweepPerItem;
    }
    state->sweep_at = max_u64(first, core->now + gap);
}

static void advise(ph_core* core) {
    struct queue_timeout* const state = &core->queue_timeout;
    if (state->misses >= MISSES_FOR_ADVICE && core->now >= state->advise_at) {
        state->advise_at = core->now + kAdviseAgain;
        identity_notify(&core->identity,
                        PH_FAILED,
                        "%u requests have missed their deadlines after waiting for a handler. Add "
                        "replicas, or reject such requests early with queue_timeout (JavaScript: "
                        "queueTimeout; C: ph_set_queue_timeout)",
                        state->misses);
    }
    state->misses = core->now < state->advise_at ? 0 : state->misses;
}

uint64_t queue_timeout_due(ph_core* core) {
    struct queue_timeout* const state = &core->queue_timeout;
    if (state->limit == 0) {
        advise(core);
        return NEVER;
    }
    if ((core->backlog.jobs == 0 && list_is_empty(&state->held)) || core->ended) {
        return NEVER;
    }
    if (core->now >= state->sweep_at) {
        sweep(core);
    }
    return state->sweep_at;
}
