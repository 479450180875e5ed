/* SPDX-License-Identifier: BSD-3-Clause */
/* Counts each request as queued, then as running, and at most once as completed. */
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

void count_discard(struct job* job) {
    if (is_counted(job)) {
        --*gauge_of(&job->count);
        job->count.offer = NULL;
    }
}

void count_end(struct job* job, bool failed, uint64_t now) {
    if (is_counted(job) && job->count.is_running) {
        struct completions* const completed = &job->count.offer->completed;
        const uint64_t duration = now - earlier(now, job->count.started_at);
        unsigned bucket = 0;
        while (duration > kBucketLimits[bucket]) {
            ++bucket;
        }
        ++completed->buckets[bucket];
        ++completed->count;
        completed->duration += duration;
        completed->failed += (failed || now >= job->deadline) && !job->count.is_cancelled ? 1 : 0;
    }
    count_discard(job);
}

void count_unwanted(const ph_core* core, struct job* job) {
    const struct account* const inbox = &core->inbox.account[job->account];
    job->count.is_cancelled |= core->now < job->deadline;
    /* The program may still skip a request of its current batch. */
    if (!job->count.is_running || inbox->loans == 0 || job->count.started_at != inbox->taken_at) {
        count_end(job, false, core->now);
    }
}
