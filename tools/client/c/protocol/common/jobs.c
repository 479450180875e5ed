/* SPDX-License-Identifier: BSD-3-Clause */
/* Tracks each accepted request as a job, until its caller has the reply. */
#include <stdlib.h>

#include "protocol/common/common.h"

enum {
    /* Limit on a job's buffered reply bytes while its handler may run ahead of a slow caller. */
    AHEAD_BYTES_MAX = 8 << 20,
    TIDY_FIRST = 1024,
    /* The oldest jobs are forgotten to keep the job count below this. The application is presumed
     * never to reply to them. */
    JOBS_MAX = 800000,
};

void reply_bytes_take(ph_core* core, struct sender* caller, struct job* job, size_t weight) {
    quota_take(core, caller, REPLY_BYTES, weight);
    if (job == NULL) {
        return;
    }
    if (job->weight == 0 && job->caller != NULL) {
        list_append(&caller->owed, &job->owed);
        job->progress_at = core->now;
        job->refused = false;
    }
    job->weight += weight;
}

void reply_bytes_return(ph_core* core, struct sender* caller, struct job* job, size_t weight) {
    quota_return(core, caller, REPLY_BYTES, weight);
    if (job != NULL && (job->weight -= weight) == 0) {
        list_remove(&job->owed);
    }
}

void job_drop_collected(ph_core* core, struct job* job) {
    if (job != NULL && job->collected != NULL) {
        reply_bytes_return(core, job->caller, job, job->collected_bytes);
        free(job->collected);
        job->collected = NULL;
        job->collected_bytes = job->collected_size = 0;
    }
}

/* Once the caller's quota of reply bytes is used up, a streamed reply continues one part at a time.
 * If the caller accepts no parts, they are concatenated, and free no quota until the reply is
 * complete. Such a reply therefore always continues if it is the caller's oldest, or if it blocks
 * other callers (`runs_ahead`). */
bool job_has_room(ph_core* core, const struct job* job) {
    if (job->caller != NULL && !job->takes_parts &&
        (job->runs_ahead || job->caller->owed.next == &job->owed)) {
        return true;
    }
    if (job->runs_ahead ? job->weight >= AHEAD_BYTES_MAX
                        : job->parts >= PARTS_MAX || job->part_bytes >= PART_BYTES_MAX) {
        return false;
    }
    return job->weight == 0 || job->caller == NULL ||
           quota_admits(core, job->caller, REPLY_BYTES, 1, STREAM_BYTES_MAX);
}

void job_block(ph_core* core, struct job* job, bool holds_up) {
    job->holds_up = holds_up;
    if (job->caller != NULL && !is_listed(&job->blocked)) {
        list_append(&core->callers.blocked, &job->blocked);
    }
}

void job_forget(ph_core* core, struct job* job) {
    if (is_listed(&job->by_age)) {
        count_end(job, false, core->now);
        job_drop_collected(core, job);
        job_set_stage(core, job, JOB_DONE);
        --job->caller->jobs;
        job->caller = NULL;
        list_remove(&job->awaiting_reply);
        list_remove(&job->owed);
        list_remove(&job->blocked);
        list_remove(&job->unacked);
        list_remove(&job->by_age);
        table_remove(&core->arrivals.jobs, &job->entry);
        job_release(job);
    }
}

void job_wake(ph_core* core, struct job* job) {
    list_remove(&job->blocked);
    core->deliveries.has_room = true; /* wakes a blocked ph_reply_part() */
    if (job->watched) {
        const struct event_detail detail = {.key = job->key};
        job->watched = !core_event_with(core, &(ph_event){.kind = EVENT_JOB}, &detail);
    }
}

void job_cancel(ph_core* core, struct job* job) {
    if (job != NULL) {
        atomic_store(&job->cancelled, true);
        count_unwanted(core, job);
        list_remove(&job->awaiting_reply);
        job_drop_collected(core, job);
        job_wake(core, job);
        if (job->stage == JOB_QUEUED && inbox_may_remove(core, job)) {
            inbox_remove(core, job);
            job_set_stage(core, job, JOB_DONE);
        }
    }
}

/* Whether an old request of a basic client may be forgotten. Such a request has no deadline, and
 * its job only stores the priority: a later reply is still sent, with normal priority. */
static bool is_dispensable(const ph_core* core, const struct job* job, uint64_t now) {
    return !core->for_binding && !job->extended && job->collected == NULL &&
           now >= job->came_at + IDLE_TIMEOUT_MS * MS;
}

bool job_is_dropped(const ph_core* core, const struct job* job) {
    return (!is_wanted(job, core->now) || is_dispensable(core, job, core->now)) &&
           atomic_load(&job->holders) == 1 && !job->is_held;
}

/* Forgets finished jobs. A job that the application still holds is kept, so that a late reply is
 * dropped. A job that its caller has recalled (withdrawn before it started) is kept until its
 * deadline, because the caller may retransmit the recall. */
static void tidy(ph_core* core, uint64_t now) {
    struct arrivals* const all = &core->arrivals;
    for (struct link *at = all->jobs_by_age.next, *next; at != &all->jobs_by_age; at = next) {
        struct job* const job = CONTAINER_OF(at, struct job, by_age);
        next = at->next;
        if ((job_is_dropped(core, job) && (!was_recalled(job) || now >= job->deadline)) ||
            all->jobs.count > JOBS_MAX / 2) {
            job_forget(core, job);
        }
    }
    all->jobs_tidy_at = 2 * all->jobs.count;
}

struct job* job_add(ph_core* core,
                    struct path* caller,
                    const ph_message* request,
                    uint64_t deadline) {
    struct arrivals* const all = &core->arrivals;
    if (all->jobs.count >= max_u64(TIDY_FIRST, all->jobs_tidy_at)) {
        tidy(core, core->now);
    }
    struct job* const job = caller != NULL ? malloc(sizeof *job) : NULL;
    if (job != NULL) {
        *job = (struct job){.holders = 1,
                            .key = {request->from, request->conversation, request->number},
                            .priority = block_of(request)->priority,
                            .deadline = deadline,
                            .caller = &caller->sender,
                            .came_at = core->now,
                            .trace = block_of(request)->trace};
        table_add(&all->jobs,
                  &job->entry,
                  hash_key(core, &request->from, request->conversation, request->number));
        list_append(&all->jobs_by_age, &job->by_age);
        ++job->caller->jobs;
        if (!is_listed(&job->caller->calling)) {
            list_append(&core->callers.all, &job->caller->calling);
        }
        core->callers.check_at = min_u64(core->callers.check_at, core->now + CALLERS_CHECK_MS * MS);
    }
    return job;
}

struct job* job_find(ph_core* core, const ph_id* from, uint64_t conversation, uint64_t number) {
    const uint64_t hash = hash_key(core, from, conversation, number);
    struct entry* at = NULL;
    while ((at = table_find(&core->arrivals.jobs, hash, at)) != NULL) {
        struct job* const job = CONTAINER_OF(at, struct job, entry);
        if (job->key.number == number && job->key.conversation == conversation &&
            same_id(&job->key.from, from)) {
            return job;
        }
    }
    return NULL;
}

uint64_t ph_core_deadline(const ph_message* request) {
    const struct job* const job = block_of(request)->job;
    if (job == NULL) {
        return NEVER;
    }
    return atomic_load(&job->cancelled) ? 0 : job->deadline;
}
