/* SPDX-License-Identifier: BSD-3-Clause */
/* The requests that this agent has taken, until their callers have the answers. */
#include <stdlib.h>

#include "protocol/common/common.h"

enum {
    TIDY_FIRST = 1024,
    JOBS_MAX = 800000, /* then the oldest are forgotten: the program does not answer them */
};

void job_forget(ph_core* core, struct job* job) {
    if (is_listed(&job->by_age)) {
        list_remove(&job->by_age);
        table_remove(&core->arrivals.jobs, &job->entry);
        job_release(job);
    }
}

void job_tell(ph_core* core, struct job* job) {
    if (job->watched) {
        const struct event_detail detail = {.key = job->key};
        job->watched = !core_event_with(core, &(ph_event){.kind = EVENT_JOB}, &detail);
    }
}

void job_cancel(ph_core* core, struct job* job) {
    if (job != NULL) {
        atomic_store(&job->cancelled, true);
        core->deliveries.has_room = true; /* ph_reply_part() waits no longer */
        job_tell(core, job);
    }
}

/* A job that the program still has is kept, so that a late answer is dropped. */
static void tidy(ph_core* core, uint64_t now) {
    struct arrivals* const all = &core->arrivals;
    for (struct link *at = all->jobs_by_age.next, *next; at != &all->jobs_by_age; at = next) {
        struct job* const job = OWNER(at, struct job, by_age);
        next = at->next;
        if ((!is_wanted(job, now) && atomic_load(&job->holders) == 1) ||
            all->jobs.count > JOBS_MAX / 2) {
            job_forget(core, job);
        }
    }
    all->jobs_tidy_at = 2 * all->jobs.count;
}

struct job* job_add(ph_core* core, const ph_message* request, uint64_t deadline, uint64_t now) {
    struct arrivals* const all = &core->arrivals;
    if (all->jobs.count >= latest(TIDY_FIRST, all->jobs_tidy_at)) {
        tidy(core, now);
    }
    struct job* const job = malloc(sizeof *job);
    if (job != NULL) {
        *job = (struct job){.holders = 1,
                            .key = {request->from, request->conversation, request->number},
                            .deadline = deadline,
                            .trace = block_of(request)->trace};
        table_add(&all->jobs,
                  &job->entry,
                  hash_key(core, &request->from, request->conversation, request->number));
        list_append(&all->jobs_by_age, &job->by_age);
    }
    return job;
}

struct job* job_find(ph_core* core, const ph_id* from, uint64_t conversation, uint64_t number) {
    const uint64_t hash = hash_key(core, from, conversation, number);
    struct entry* at = NULL;
    while ((at = table_find(&core->arrivals.jobs, hash, at)) != NULL) {
        struct job* const job = OWNER(at, struct job, entry);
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
