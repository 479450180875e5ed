/* SPDX-License-Identifier: BSD-3-Clause */
/* Schedules heartbeats, and the retransmissions of requests to the router. Times are in
 * microseconds.
 *
 * A router with many agents advertises a longer heartbeat interval. An idle agent uses that
 * interval between heartbeats. While its routers do not respond, it also backs off its
 * retransmissions up to that interval. Any message activity ends these longer waits at once. */
#include "protocol/common/common.h"
#include "protocol/registration/registration.h"

enum { HELD_TRIES = 10, UPDATE_TRIES = 7 };

/* The heartbeat interval of an active agent. It is short, so that a router's restart is noticed
 * soon. */
static const uint64_t kHeartbeat = 1000 * MS;
/* Cap on the heartbeat interval that a router advertises for idle agents. */
static const uint64_t kIdleMax = 15000 * MS;
/* An agent counts as idle once it has sent, received and handled no message for this long. */
static const uint64_t kWork = 3000 * MS;
/* Initial and maximum wait for a router's response. The wait doubles each time that all routers in
 * the list have been tried without a response. */
static const uint64_t kTry = TRY_MS * MS, kTryMax = 1000 * MS;
/* After a router has announced its shutdown, the agent polls it every kRestartTry for a period of
 * kRestart, so that the agent reconnects soon after the router restarts. */
static const uint64_t kRestart = 10000 * MS, kRestartTry = 100 * MS;
/* Rate limits for `conflict` errors, which say that another endpoint claims this agent's id: the
 * minimum interval between the heartbeats that they trigger, and between notifications of the
 * application. */
static const uint64_t kConflictHeartbeat = 100 * MS, kConflictNotice = 1000 * MS;
static const uint64_t kQueueMemory = 5000 * MS;
static const uint64_t kResponseSlack = 20 * MS; /* extra response delay on a loaded host */

void schedule_open(struct heartbeat_schedule* schedule) {
    schedule->lease = schedule->busy_at = schedule->last_rtt = NEVER;
}

/* --- activity --- */

/* Whether messages are coming in, or are being handled. */
static bool has_work(const ph_core* core) {
    return core->arrivals.transfers.count != 0 || !list_is_empty(&core->arrivals.holding) ||
           unfinished_work(core) != 0;
}

uint64_t schedule_note_work(struct heartbeat_schedule* schedule, uint64_t now) {
    const uint64_t at = schedule->busy_at;
    schedule->busy_at = NEVER;
    schedule->had_work = false;
    schedule->busy_until = now + kWork;
    return at;
}

bool schedule_is_idle(const struct heartbeat_schedule* schedule, uint64_t now) {
    return !schedule->had_work && now >= schedule->busy_until;
}

static uint64_t idle_interval(const struct heartbeat_schedule* schedule) {
    return min_u64(schedule->told, schedule->lease / 3);
}

static bool waits_longer(const struct heartbeat_schedule* schedule, uint64_t now) {
    return idle_interval(schedule) > kHeartbeat && schedule_is_idle(schedule, now);
}

/* --- heartbeats --- */

void schedule_renewed(struct heartbeat_schedule* schedule, uint64_t now) {
    schedule->renewed_at = now - min_u64(now, schedule->last_rtt);
}

bool schedule_may_have_lapsed(const struct heartbeat_schedule* schedule, uint64_t now) {
    return schedule->lease != NEVER && now > schedule->renewed_at + schedule->lease / 10 * 7;
}

void schedule_take_lease(struct heartbeat_schedule* schedule, const struct frame* router_ack) {
    uint64_t lease;
    if (time_in(router_ack, TLV_LEASE, &lease)) {
        schedule->lease = lease != 0 ? lease : NEVER;
    }
}

void schedule_take_interval(struct heartbeat_schedule* schedule, const struct frame* router_ack) {
    uint64_t told;
    schedule->told = time_in(router_ack, TLV_HEARTBEAT, &told) ? min_u64(told, kIdleMax) : 0;
}

/* The last four bytes of the agent's id set its heartbeat phase, so that agents that registered
 * together do not send their heartbeats together. */
static uint64_t phase_of(const ph_core* core) {
    return read32(core->id.bytes + 12);
}

uint64_t schedule_plan_beat(ph_core* core, bool may_idle, uint64_t now) {
    struct heartbeat_schedule* const schedule = &core->registration.schedule;
    const uint64_t interval = min_u64(kHeartbeat, schedule->lease / 3);
    schedule->beat_at = now + interval - (now + phase_of(core)) % (interval / 2);
    return may_idle ? schedule_next_beat(core, now) : schedule->beat_at;
}

/* An idle agent sends its heartbeats at fixed times, one interval apart, regardless of when `ack`
 * frames arrive. Otherwise a router that responds to many agents at once after a pause would
 * synchronize their heartbeats. */
uint64_t schedule_next_beat(ph_core* core, uint64_t now) {
    struct heartbeat_schedule* const schedule = &core->registration.schedule;
    if (!waits_longer(schedule, now)) {
        return schedule->beat_at;
    }
    const uint64_t interval = idle_interval(schedule);
    if (interval > schedule->spread + schedule->spread / 4) {
        schedule->idle_at = now + (interval * phase_of(core) >> 32);
        schedule->spread = interval;
    }
    schedule->idle_at = schedule->idle_at > now
                            ? now + 1 + (schedule->idle_at - now - 1) % interval
                            : now + interval - (now - schedule->idle_at) % interval;
    schedule->busy_at = schedule->beat_at;
    return schedule->idle_at;
}

uint64_t schedule_plan_restart(ph_core* core, uint64_t now) {
    core->registration.schedule.restarts_until = now + kRestart;
    core->registration.schedule.beat_at = now + kRestartTry;
    return schedule_next_beat(core, now);
}

/* --- retransmissions --- */

static uint64_t pause_of(const struct heartbeat_schedule* schedule, uint64_t pause, uint64_t now) {
    return now < schedule->restarts_until && !waits_longer(schedule, now) ? kRestartTry : pause;
}

static bool is_router_busy(const struct registration* r) {
    return r->schedule.told > kHeartbeat || r->retry_after.refusal != PH_OK;
}

/* HELD_TRIES copies take 2.5 s, which outlasts the 1.5 s for which a router may delay its response
 * while it probes the id's current holder. The router does not probe if the agent is already
 * registered there. Such an update gets fewer copies, so that a dead router is detected as soon as
 * with heartbeats. An agent without a key sends an update only TRIES times, because it gets no
 * cookie that would show that the router was alive after the last heartbeat. */
unsigned schedule_held_tries(const ph_core* core) {
    if (is_router_busy(&core->registration)) {
        return TRIES;
    }
    if (has_session(&core->registration)) {
        return has_key(&core->identity) ? UPDATE_TRIES : TRIES;
    }
    return HELD_TRIES;
}

uint64_t schedule_plan_try(ph_core* core, unsigned tries, bool held, uint64_t now) {
    const unsigned routers = core->registration.routers;
    struct heartbeat_schedule* const schedule = &core->registration.schedule;
    if (has_work(core)) {
        schedule->busy_until = now + kWork;
    }
    if (tries > 1) {
        schedule->retransmitted_at = now;
    }
    const uint64_t least = schedule->is_estimate && tries == 1 ? 0 : schedule->rtt * 3 / 2;
    const uint64_t doubled = kTry << min_u64(schedule->silent / routers, 8);
    const uint64_t wait = held ? kTry * (is_router_busy(&core->registration) ? tries : 1)
                               : pause_of(schedule, min_u64(doubled, kTryMax), now);
    const uint64_t at = now + max_u64(jitter(core, wait), least);
    const uint64_t longest = min_u64(doubled, idle_interval(schedule) / routers);
    const bool idles = !held && longest > kTryMax && schedule_is_idle(schedule, now);
    schedule->busy_at = idles ? at : NEVER;
    return idles ? now + max_u64(jitter(core, longest), least) : at;
}

uint64_t schedule_plan_refused(ph_core* core, uint64_t now) {
    return now + jitter(core, pause_of(&core->registration.schedule, REFUSED_MS * MS, now));
}

/* Marks the link as congested for kQueueMemory if the RTT exceeds the base (minimum) RTT by over
 * QUEUE_DELAY_MS. The base drifts upwards, so that a longer route does not count as queueing for
 * ever. */
static void detect_queue(struct heartbeat_schedule* schedule, uint64_t now) {
    const uint64_t base = schedule->base_rtt, rtt = max_u64(schedule->rtt, 1);
    schedule->base_rtt = base == 0 || rtt < base ? rtt : base + (rtt - base) / 128;
    schedule->least_rtt = least_after(&schedule->expiry, schedule->least_rtt, (double)rtt, 0, now);
    if (rtt > schedule->base_rtt + QUEUE_DELAY_MS * MS) {
        schedule->queued_until = now + kQueueMemory;
    }
}

bool schedule_take_response(struct heartbeat_schedule* schedule, bool held, uint64_t now) {
    const uint64_t asked_at = schedule->asked_at;
    schedule->silent = 0;
    schedule->busy_at = schedule->asked_at = NEVER;
    if (asked_at > now) {
        return false;
    }
    const uint64_t sample = now - asked_at;
    const bool is_first = schedule->last_rtt == NEVER;
    const bool was_retransmitted = schedule->retransmitted_at > asked_at;
    const bool was_lost =
        was_retransmitted && !is_first &&
        now - schedule->retransmitted_at <= schedule->rtt * 3 / 2 + kResponseSlack;
    if (held && !is_first) {
        schedule->rtt = min_u64(sample, schedule->rtt);
        return false;
    }
    schedule->rtt = min_u64(sample, was_lost ? schedule->rtt : schedule->last_rtt);
    schedule->last_rtt = sample;
    schedule->is_estimate = is_first && was_retransmitted;
    detect_queue(schedule, now);
    return was_lost;
}

/* --- conflicts --- */

static bool pass_rate_limit(uint64_t* not_before, uint64_t pause, uint64_t now) {
    const bool is_due = now >= *not_before;
    if (is_due) {
        *not_before = now + pause;
    }
    return is_due;
}

bool schedule_responds_to_conflict(struct heartbeat_schedule* schedule, uint64_t now) {
    return pass_rate_limit(&schedule->conflict_heartbeat_at, kConflictHeartbeat, now);
}

bool schedule_tells_conflict(struct heartbeat_schedule* schedule, uint64_t now) {
    return pass_rate_limit(&schedule->conflict_notice_at, kConflictNotice, now);
}
