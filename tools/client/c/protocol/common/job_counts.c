/* SPDX-License-Identifier: BSD-3-Clause */
/* Counts each request as queued, then as running, at most once as completed, and at most once
 * as expired, cancelled or rejected. */
#include "protocol/common/common.h"

static const uint64_t kBucketLimits[DURATION_BUCKETS] = {
    5 * MS, 25 * MS, 100 * MS, 500 * MS, 2500 * MS, 10000 * MS, 60000 * MS, NEVER};

static uint32_t* gauge_of(const struct job_count* count) {
    return count->is_running ? &count->offer->gauges.running : &count->offer->gauges.queued;
}

static bool is_counted(const struct job* job) {
    return job != NULL && job->count.offer != NULL;
}

void count_running(struct job* job, bool is_running, uint64_t now) {
    if (is_counted(job)) {
        --*gauge_of(&job->count);
        job->count.is_running = is_running;
        job->count.started_at = now;
        ++*gauge_of(&job->count);
    }
}

void count_basic_start(ph_core* core, const struct block* block, struct job* job, uint64_t now) {
    if (block->stats == NULL) {
        return;
    }
    --core->stats.jobless;
    if (job == NULL || is_counted(job)) {
        --block->stats->gauges.queued;
        return;
    }
    job->count = (struct job_count){.offer = block->stats};
    count_running(job, true, now);
}

static bool awaits_outcome(const struct job_count* count) {
    return !count->is_expired && !count->is_cancelled && !count->is_completed;
}

static void count_abandonment(struct job* job, bool is_cancelled, uint64_t now) {
    struct job_count* const count = &job->count;
    if (!awaits_outcome(count)) {
        return;
    }
    count->is_expired = now >= job->deadline;
    count->is_cancelled = is_cancelled && !count->is_expired;
    count->offer->abandoned.expired += count->is_expired ? 1 : 0;
    count->offer->abandoned.cancelled += count->is_cancelled ? 1 : 0;
}

void count_discard(struct job* job, uint64_t now) {
    if (is_counted(job)) {
        count_abandonment(job, false, now);
        --*gauge_of(&job->count);
        job->count.offer = NULL;
    }
}

void count_rejected(struct job* job, uint64_t now) {
    if (is_counted(job)) {
        ++job->count.offer->abandoned.rejected;
        count_discard(job, now);
    }
}

/* A job may count as completed while its handler still runs. A later call for that job adds only
 * the time since the previous call, so that the mean duration stays correct. */
void count_completed(struct job* job, bool failed, uint64_t now) {
    if (!is_counted(job) || !job->count.is_running) {
        return;
    }
    count_abandonment(job, false, now);
    struct completions* const completed = &job->count.offer->completed;
    const uint64_t duration = now - min_u64(now, job->count.started_at);
    completed->duration += duration;
    job->count.started_at += duration;
    job->count.seen_for = 0;
    if (!job->count.is_completed) {
        unsigned bucket = 0;
        while (duration > kBucketLimits[bucket]) {
            ++bucket;
        }
        ++completed->buckets[bucket];
        ++completed->count;
        completed->failed += (failed || job->count.is_expired) && !job->count.is_cancelled ? 1 : 0;
        job->count.is_completed = true;
    }
}

void count_end(struct job* job, bool failed, uint64_t now) {
    count_completed(job, failed, now);
    count_discard(job, now);
}

/* Whether the job is in the batch of messages that the application is processing. The application
 * may still skip such a request. */
static bool is_in_current_batch(const ph_core* core, const struct job* job) {
    const struct account* const inbox = &core->inbox.account[job->account];
    return inbox->loans != 0 && job->count.started_at == inbox->taken_at;
}

static bool has_handler(const ph_core* core, const struct job* job) {
    return job->count.is_running &&
           (job->is_held || atomic_load(&job->holders) > 1 || is_in_current_batch(core, job));
}

void count_unwanted(const ph_core* core, struct job* job) {
    if (!is_counted(job)) {
        return;
    }
    const bool is_first = awaits_outcome(&job->count);
    count_abandonment(job, true, core->now);
    if (has_handler(core, job)) {
        const uint64_t running_for = core->now - min_u64(core->now, job->count.started_at);
        job->count.seen_for = (uint32_t)min_u64(running_for, UINT32_MAX);
    } else {
        /* No handler has the job. The core is not told when a C application frees a request without
         * a reply, so a repeated call uses the time when the handler was last seen running. */
        count_end(job, false, is_first ? core->now : job->count.started_at + job->count.seen_for);
    }
}

void count_overdue(const ph_core* core, struct job* job) {
    count_unwanted(core, job);
    if (!is_in_current_batch(core, job)) {
        count_completed(job, false, core->now);
    }
}
