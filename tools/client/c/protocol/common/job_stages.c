/* SPDX-License-Identifier: BSD-3-Clause */
/* Tracks how far each accepted request is, and what its caller is told of the queue. */
#include "protocol/common/common.h"

static const uint64_t kFastQueue = 1000 * MS; /* replaces QUEUED_MS in a queue that moves fast */

static void leave_stage(ph_core* core, struct job* job) {
    list_remove(&job->in_stage);
    if (job->stage == JOB_QUEUED) {
        --job->caller->queue.counts[job->account];
        --core->backlog.jobs;
    } else if (job->stage == JOB_IN_SLOT) {
        share_return(core, job->caller, HANDLERS, 1);
    } else if (job->stage == JOB_RECALLED) {
        --core->backlog.unconfirmed;
    }
}

void job_set_stage(ph_core* core, struct job* job, enum job_stage stage) {
    leave_stage(core, job);
    job->stage = stage;
    if (stage == JOB_QUEUED) {
        struct caller_queue* const queue = &job->caller->queue;
        list_append(&queue->jobs[job->account], &job->in_stage);
        queue->sweep_at = earlier(queue->sweep_at, job->deadline);
        ++queue->counts[job->account];
        ++core->backlog.jobs;
    } else if (stage == JOB_IN_SLOT) {
        list_append(&core->slots.occupied, &job->in_stage);
        share_take(core, job->caller, HANDLERS, 1);
    } else if (stage == JOB_RECALLED) {
        ++core->backlog.unconfirmed;
        count_discard(job, core->now);
    } else if (stage != JOB_STARTED) {
        job_leave_order(job);
    }
}

const struct job* queue_head(const struct sender* caller, unsigned account) {
    const struct link* const jobs = &caller->queue.jobs[account];
    return list_is_empty(jobs) ? NULL : OWNER(jobs->next, struct job, in_stage);
}

uint64_t queue_status(const ph_core* core, const struct sender* caller) {
    const bool is_fast =
        core->backlog.moves_fast && core->now < core->backlog.looked_at + QUEUED_MS * MS;
    const uint64_t wait = is_fast ? kFastQueue : core->offers.draining ? 0 : QUEUED_MS * MS;
    for (unsigned account = 0; account < ACCOUNTS; ++account) {
        const struct job* const head = queue_head(caller, account);
        if (head != NULL && core->now >= head->came_at + wait && !is_listed(&head->unreported)) {
            return head->key.number;
        }
    }
    return is_fast ? QUEUE_NOT_TOLD : NONE_QUEUED;
}
