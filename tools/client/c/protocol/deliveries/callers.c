/* SPDX-License-Identifier: BSD-3-Clause */
/* Provider side: ends the jobs (accepted requests) of dead callers. Also ends reply streams that
 * their caller does not read, if they hold up other callers. */
#include "protocol/common/common.h"
#include "protocol/deliveries/deliveries.h"

/* Limit on the jobs examined in one scan for a job to end or unblock. */
enum { EXAMINED_MAX = 16 };

static const uint64_t kSilent = CALLER_SILENT_MS * MS;
/* Callers ping their provider every 0.5 s. A caller that is silent for this long has missed a ping,
 * so the provider pings it. */
static const uint64_t kPingMissed = 560 * MS;
/* Interval of the pings that test whether the routers' access rules still allow a caller. A changed
 * rule must take effect within 3 s. */
static const uint64_t kAuthorized = 2000 * MS;
/* Queued messages count as held up once no handler has taken a message for this long. */
static const uint64_t kHeldUp = 1 * MS;
/* A reply stream that holds up other callers fails once its own caller has read too little for
 * kUnread. For a period of kHurried after that, this timeout is only kUnreadAgain for all streams
 * of the same tenant. */
static const uint64_t kUnread = 1000 * MS, kUnreadAgain = 10 * MS, kHurried = 30000 * MS;
/* How long a caller gets no new reply stream after a stream has failed because it was not read. */
static const uint64_t kNoStreams = 10000 * MS;
/* A reply counts as stalled after its caller has been silent for this long. A router failover takes
 * less time. */
static const uint64_t kOutage = 3000 * MS;

void callers_open(struct callers* all) {
    list_clear(&all->all);
    list_clear(&all->blocked);
    all->check_at = NEVER;
}

/* --- callers that have died --- */

void caller_restarted(ph_core* core, struct sender* caller) {
    fail_jobs(core, caller, path_of(caller)->watch.confirmed_at, PH_GONE);
}

static bool needs_ping(const ph_core* core, const struct sender* caller, const struct job* job) {
    const struct path* const path = path_of(caller);
    const uint64_t silence = core->now - min_u64(core->now, path->presence.frame_at);
    if (silence >= kPingMissed && !path->features.basic &&
        path->watch.pinged_at <= path->presence.frame_at) {
        return true;
    }
    if (core->now >= max_u64(max_u64(job->came_at, caller->authorized_at), path->watch.pinged_at) +
                         kAuthorized) {
        /* Ping to test the access rules. The caller's frames prove nothing: routers forward its
         * ACKs even if a rule now denies the caller. */
        return true;
    }
    return core->now >= max_u64(job->came_at, path->watch.pinged_at) + kSilent &&
           (silence >= kSilent || job->came_at >= path_of(caller)->watch.confirmed_at);
}

/* Fails the jobs of a dead caller, or pings the caller if needed. A ping lets routers discover that
 * the caller's process has ended. The ping's ACK identifies the caller's process (its incarnation),
 * so that a later restart is noticed. The ping also tells the caller that this agent is alive, in
 * case the caller's own pings are lost. */
static void watch(ph_core* core, struct sender* caller) {
    struct path* const path = path_of(caller);
    while (!list_is_empty(&caller->awaiting_reply)) {
        struct job* const job =
            CONTAINER_OF(caller->awaiting_reply.next, struct job, awaiting_reply);
        if (!is_wanted(job, core->now)) {
            job_cancel(core, job);
            continue;
        }
        if (is_dead_caller(&path->presence, core->now)) {
            fail_jobs(core, caller, NEVER, PH_GONE);
        } else if (needs_ping(core, caller, job)) {
            caller_ping(core, path);
        }
        return;
    }
}

/* --- unread replies --- */

static bool is_stalled(const ph_core* core, const struct job* job, uint64_t idle_timeout) {
    const uint64_t heard_at =
        job->sequence != NULL ? job->sequence->heard_at : path_of(job->caller)->presence.heard_at;
    return job->collected == NULL &&
           core->now >= (job->refused ? job->progress_at + idle_timeout
                                      : max_u64(job->progress_at, heard_at) + kOutage);
}

static void end_unread(ph_core* core, struct job* job) {
    static const ph_header kCode[] = {{PH_CODE_HEADER, "unread"}, {0}};
    job_fail(core, job, "the reply was not read, and other calls needed its resources", kCode, 0);
}

/* Finds the caller whose replies hold the most memory, and returns a stalled job from among that
 * caller's EXAMINED_MAX oldest. NULL: there is none. */
static struct job* stalled_of_heaviest(const ph_core* core) {
    const struct link* const callers = &core->callers.all;
    const struct sender* heaviest = NULL;
    for (const struct link* at = callers->next; at != callers; at = at->next) {
        const struct sender* const each = CONTAINER_OF(at, struct sender, calling);
        heaviest =
            heaviest == NULL || quota_exceeds(each, heaviest, REPLY_BYTES, 1) ? each : heaviest;
    }
    const struct link* at = heaviest != NULL ? heaviest->owed.next : NULL;
    for (unsigned i = 0; at != NULL && at != &heaviest->owed && i < EXAMINED_MAX;
         ++i, at = at->next) {
        struct job* const job = CONTAINER_OF(at, struct job, owed);
        if (!job->abandoned && is_stalled(core, job, 0)) {
            return job;
        }
    }
    return NULL;
}

bool replies_make_room(ph_core* core, size_t weight) {
    while (core->quotas.sums.held[REPLY_BYTES] + weight > REPLY_BYTES_MAX) {
        struct job* const job = stalled_of_heaviest(core);
        if (job == NULL) {
            return false;
        }
        end_unread(core, job);
    }
    return true;
}

static bool holds_up_other_tenants(const struct quotas* all, const struct tenant* tenant) {
    return tenant->name[0] != 0 &&
           all->sums.held[INBOX_MESSAGES] >
               tenant->sums.held[INBOX_MESSAGES] + all->unknown.sums.held[INBOX_MESSAGES];
}

/* Frees a handler that is blocked on writing its reply stream and so holds up other callers. The
 * handler is first allowed to buffer more parts, which lets most streams complete. If the buffer is
 * full and the caller still does not read, the stream fails. False: the handler stays blocked. */
static bool unblock(ph_core* core, struct job* job, uint64_t held_up_for) {
    struct sender* const caller = job->caller;
    const bool is_hurried = core->now < caller->tenant->hurried_until;
    const uint64_t idle_timeout = is_hurried ? kUnreadAgain : kUnread;
    core->quotas.contended = job->runs_ahead = true;
    if (job_has_room(core, job)) {
        job_wake(core, job);
        return true;
    }
    if (held_up_for < idle_timeout || !is_stalled(core, job, idle_timeout)) {
        return false;
    }
    caller->tenant->hurried_until = core->now + kHurried;
    caller->no_streams_until = core->now + kNoStreams;
    if (holds_up_other_tenants(&core->quotas, caller->tenant)) {
        /* Deny new streams to the whole tenant, or it could carry on under another agent id. */
        caller->tenant->no_streams_until = caller->no_streams_until;
    }
    end_unread(core, job);
    return true;
}

static uint64_t blocked_due(ph_core* core) {
    struct callers* const all = &core->callers;
    const struct account* const inbox = &core->inbox.account[FOR_HANDLERS];
    if (list_is_empty(&all->blocked) || inbox->senders == 0 ||
        (core->inbox.handlers_max != SIZE_MAX && !all_handlers_run(core))) {
        return NEVER;
    }
    const uint64_t check_at = max_u64(all->blocked_check_at, inbox->taken_at + kHeldUp);
    if (core->now < check_at) {
        return check_at;
    }
    uint64_t next = NEVER;
    all->blocked_check_at = core->now + kHeldUp;
    struct link* at = all->blocked.next;
    for (unsigned i = 0; at != &all->blocked && i < EXAMINED_MAX; at = at->next) {
        struct job* const job = CONTAINER_OF(at, struct job, blocked);
        i += job->holds_up ? 1 : 0;
        if (job->holds_up && inbox_has_others(core, job->caller)) {
            next = core->now + kUnreadAgain;
            if (unblock(core, job, core->now - inbox->taken_at)) {
                break;
            }
        }
    }
    return next;
}

static void check_all(ph_core* core) {
    struct callers* const all = &core->callers;
    bool has_work = false;
    for (struct link *at = all->all.next, *next; at != &all->all; at = next) {
        struct sender* const caller = CONTAINER_OF(at, struct sender, calling);
        next = at->next;
        watch(core, caller);
        has_work |= !list_is_empty(&caller->awaiting_reply) || !list_is_empty(&caller->owed);
        if (caller->jobs == 0) {
            list_remove(at);
        }
    }
    replies_make_room(core, 0);
    for (struct link *at = all->blocked.next, *next; at != &all->blocked; at = next) {
        struct job* const job = CONTAINER_OF(at, struct job, blocked);
        next = at->next;
        if (job_has_room(core, job)) { /* other jobs have freed space */
            job_wake(core, job);
        }
    }
    all->check_at = has_work ? core->now + CALLERS_CHECK_MS * MS : NEVER;
}

uint64_t callers_due(ph_core* core) {
    if (core->ended) {
        return NEVER;
    }
    if (core->now >= core->callers.check_at) {
        check_all(core);
    }
    return min_u64(core->callers.check_at, blocked_due(core));
}
