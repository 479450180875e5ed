/* SPDX-License-Identifier: BSD-3-Clause */
/* The provider's side of moving queued requests to other providers: tells callers about their
 * queued requests, drops expired requests, and gives up those that callers recall. */
#include "protocol/common/common.h"
#include "protocol/pool/pool.h"
#include "protocol/registration/registration.h"
#include "protocol/transport/transport.h"

/* Maximum number of callers that one call of tell_callers() informs about their queued requests.
 * The others are informed by a later call, or by the ACKs of their pings. */
enum { NOTICES_PER_CHECK = 64 };

/* A drained provider delays closing for this long after it has told a caller of a free handler
 * slot, so that it can refuse the request that follows. */
static const uint64_t kSelected = 500 * MS;
/* Interval between inspections of the callers' queues. */
static const uint64_t kCheckInterval = 25 * MS;
/* When a request that was reported as queued leaves the queue, callers are told before the next
 * regular inspection, but at most once in this time. */
static const uint64_t kNoticeGap = 5 * MS;
/* Pause between scans of a caller's queue for expired requests, in microseconds per queued job. */
static const uint64_t kSweepPerJob = 5;
/* How long a draining or closing provider waits for RECALL_DONE after the latest recall. A caller
 * that has received no response retransmits its recall within this time. */
static const uint64_t kLinger = 1000 * MS;
/* Time that callers get to take back their queued requests after this provider begins to hand its
 * conversations over to other providers. */
static const uint64_t kHandoverStart = 500 * MS;

/* --- recalls --- */

/* Whether the request's handler has not started, so that the caller can still take it back. That
 * includes a request that the application has received but holds back behind an earlier one of the
 * same conversation: the application skips it once it is cancelled. */
static bool is_unstarted(const ph_core* core, const struct job* job) {
    if (job->stage == JOB_QUEUED) {
        return inbox_may_remove(core, job);
    }
    if (job->stage != JOB_STARTED || job->order == NULL || !core->handover.is_serial) {
        return false;
    }
    for (const struct link* at = job->order->jobs.next; at != &job->in_order; at = at->next) {
        if (is_wanted(CONTAINER_OF(at, struct job, in_order), core->now)) {
            return true;
        }
    }
    return false;
}

static void give_back(ph_core* core, struct job* job) {
    if (job->stage == JOB_QUEUED) {
        inbox_remove(core, job);
    }
    job_set_stage(core, job, JOB_RECALLED);
    job_cancel(core, job);
}

/* Whether this request and all later requests of its conversation can move to another provider. A
 * later one-way message in the conversation prevents that. */
static bool can_hand_over(const ph_core* core, const struct job* ordered) {
    const struct order* const order = ordered->order;
    return core->handover.is_active && order != NULL &&
           (!order->has_one_way || precedes(order->last_one_way, ordered->seq));
}

static bool is_for_capability(ph_core* core, const struct job* job, const char* name) {
    if (name == NULL || name[0] == 0) {
        return false;
    }
    const ph_id capability = offers_id_of(core, name);
    return capability_digest(&capability) == job->capability;
}

/* Handles a recall of `job`, which may be NULL. Returns RECALLED, NOT_RECALLED, or 0 to send no
 * response, so that the caller retransmits the recall. */
static uint8_t recall(ph_core* core, struct job* job, const struct frame* probe) {
    if (job == NULL) {
        return NOT_RECALLED;
    }
    if (!was_recalled(job)) {
        const char* const name = offers_name_of(core, probe);

        if (!is_unstarted(core, job) || !is_for_capability(core, job, name) ||
            (job->is_ordered && !can_hand_over(core, job))) {
            return NOT_RECALLED;
        }
        if (!job->is_ordered) {
            give_back(core, job);
        } else if (job->order->is_handed_over || handover_has_successor(core, name, &probe->from)) {
            job->order->is_handed_over = true;
            for (struct link* at = &job->in_order;
                 at != &job->order->jobs && !was_recalled(CONTAINER_OF(at, struct job, in_order));
                 at = at->next) {
                give_back(core, CONTAINER_OF(at, struct job, in_order));
            }
        } else {
            return 0;
        }
    }
    core->backlog.recalled_at = core->now;
    return job->order != NULL && handover_must_wait(core, job->caller, job->order, job) ? 0
                                                                                        : RECALLED;
}

/* Completes a recall. A request in a conversation keeps its ids when it moves to another provider,
 * so this agent keeps its record (`job`) to refuse late duplicates. Other records are deleted. */
static void confirm_recall(ph_core* core, struct job* job) {
    if (!job->is_ordered) {
        job_forget(core, job);
        return;
    }
    while (job->order != NULL && job->in_order.next != &job->order->jobs) {
        job_set_stage(core, CONTAINER_OF(job->in_order.next, struct job, in_order), JOB_MOVED);
    }
    job_set_stage(core, job, JOB_MOVED);
}

void backlog_probed(ph_core* core,
                    struct sender* caller,
                    const struct frame* probe,
                    const struct signal* signal) {
    struct signal response = *signal;
    if (signal->kind == FIND_SLOT) {
        slots_probed(core, caller, probe, response);
        return;
    }
    if (signal->value != core->incarnation) {
        return;
    }
    struct job* const job = job_find(core, &probe->from, signal->conversation, signal->number);
    if (signal->kind == RECALL && (response.kind = recall(core, job, probe)) != 0) {
        signal_respond(core, caller, probe->priority, &response);
    } else if (signal->kind == RECALL_DONE && job != NULL && job->stage == JOB_RECALLED) {
        confirm_recall(core, job);
    }
}

/* Whether an earlier request of the same conversation has neither started nor been recalled. */
static bool follows_unstarted_job(const ph_core* core, const struct job* ordered) {
    for (const struct link* at = ordered->order->jobs.next; at != &ordered->in_order;
         at = at->next) {
        const struct job* const job = CONTAINER_OF(at, struct job, in_order);
        if (is_wanted(job, core->now) && (job->stage == JOB_QUEUED || is_unstarted(core, job))) {
            return true;
        }
    }
    return false;
}

void backlog_close(ph_core* core) {
    const struct link* const jobs = &core->arrivals.jobs_by_age;
    for (struct link *at = jobs->next, *next; core->backlog.unconfirmed != 0 && at != jobs;
         at = next) {
        struct job* const job = CONTAINER_OF(at, struct job, by_age);
        next = at->next;
        if (job->stage == JOB_RECALLED && job->order != NULL && follows_unstarted_job(core, job)) {
            /* This request must not move ahead of an earlier one that is still queued here. Send no
             * RECALLED: the caller retries both, in order, once this agent is gone. */
            job_forget(core, job);
            continue;
        }
        if (job->stage == JOB_RECALLED && !job->returned) {
            const struct signal response = {
                RECALLED, job->key.conversation, job->key.number, core->incarnation};
            signal_respond(core, job->caller, job->priority, &response);
        }
        if (job->stage == JOB_RECALLED && job->is_ordered) {
            /* Mark the later requests of the conversation as moved too, so that they get no
             * RECALLED of their own: they must not move without this one. */
            confirm_recall(core, job);
        }
    }
}

uint64_t backlog_moves_until(const ph_core* core) {
    const struct backlog* const all = &core->backlog;
    if (core->ended || !(core->closing || core->offers.draining)) {
        return 0;
    }
    /* Delay closing while a request may be in flight to this agent: only a refusal proves to the
     * caller that the request has not started. */
    if (core->closing && core->offers.draining && all->selected_at != 0 &&
        core->now < all->selected_at + kSelected) {
        return all->selected_at + kSelected;
    }
    const uint64_t until = max_u64(
        max_u64(all->unconfirmed != 0 ? all->recalled_at + kLinger : 0,
                core->closing ? 0 : core->handover.retries_until),
        core->handover.is_active && all->jobs != 0 ? core->handover.begun_at + kHandoverStart : 0);
    return core->now < until ? until : 0;
}

/* --- the queues --- */

static void drop_expired(ph_core* core, struct sender* caller) {
    struct caller_queue* const queue = &caller->queue;
    uint64_t first = NEVER, pause = 0;
    for (unsigned account = 0; account < ACCOUNTS; ++account) {
        const struct link* const jobs = &queue->jobs[account];
        for (struct link *at = jobs->next, *next; at != jobs; at = next, pause += kSweepPerJob) {
            struct job* const job = CONTAINER_OF(at, struct job, in_stage);
            next = at->next;
            if (is_wanted(job, core->now)) {
                first = min_u64(first, job->deadline);
            } else {
                job_cancel(core, job);
            }
        }
    }
    queue->sweep_at = max_u64(first, core->now + pause);
}

static bool has_news_for(const ph_core* core, const struct sender* caller) {
    const struct caller_queue* const queue = &caller->queue;
    return !list_is_empty(&caller->awaiting_reply) &&
           (max_u64(queue_status(core, caller), NONE_QUEUED) !=
                max_u64(queue->told_status, NONE_QUEUED) ||
            (queue_flags(core) != queue->told_flags &&
             (core->handover.is_active || queue->told_status > NONE_QUEUED)));
}

static void tell_callers(ph_core* core) {
    struct backlog* const all = &core->backlog;
    all->needs_check = all->has_news = false;
    unsigned notices = 0;
    for (struct link* at = core->callers.all.next; at != &core->callers.all; at = at->next) {
        struct sender* const caller = CONTAINER_OF(at, struct sender, calling);
        if (has_news_for(core, caller) && ++notices <= NOTICES_PER_CHECK) {
            const struct job* const oldest =
                CONTAINER_OF(caller->awaiting_reply.next, struct job, awaiting_reply);
            const struct frame notice = ack_frame_for(core, path_of(caller), oldest->priority);
            output_frame(core, &notice);
        }
        all->needs_check |= notices > NOTICES_PER_CHECK || queue_status(core, caller) > NONE_QUEUED;
    }
    all->told_at = core->now;
}

static void check_backlog(ph_core* core) {
    struct backlog* const all = &core->backlog;
    const bool has_free_slot = slots_count_free(core) != 0;
    all->moves_fast = all->started * MS >= core->now - all->checked_at;
    for (struct link* at = core->callers.all.next; at != &core->callers.all; at = at->next) {
        struct sender* const caller = CONTAINER_OF(at, struct sender, calling);
        if (core->now >= caller->queue.sweep_at) {
            drop_expired(core, caller);
        }
        const struct job* const head = queue_head(caller, FOR_HANDLERS);
        if (head != NULL && has_free_slot && all->started == 0 &&
            core->now >= head->came_at + QUEUED_MS * MS) {
            core->slots.is_stalled = core->slots.is_stalled || inbox_has_next(core, FOR_HANDLERS);
        }
    }
    tell_callers(core);
    all->started = 0;
    all->checked_at = core->now;
}

uint64_t backlog_due(ph_core* core) {
    struct backlog* const all = &core->backlog;
    const uint64_t moves_until = backlog_moves_until(core);
    const uint64_t next = moves_until != 0 ? moves_until : NEVER;
    const bool awaits_slot =
        core->inbox.account[FOR_HANDLERS].senders != 0 && !list_is_empty(&core->slots.occupied);
    if ((all->jobs == 0 && !all->needs_check && !awaits_slot) || core->ended) {
        return next;
    }
    if (core->now >= all->checked_at + kCheckInterval) {
        check_backlog(core);
    } else if (all->has_news && core->now >= all->told_at + kNoticeGap) {
        tell_callers(core);
    }
    return min_u64(min_u64(next, all->checked_at + kCheckInterval),
                   all->has_news ? all->told_at + kNoticeGap : NEVER);
}
