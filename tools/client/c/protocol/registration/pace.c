/* SPDX-License-Identifier: BSD-3-Clause */
/* When an agent sends heartbeats, and when it repeats a request to its router.
 *
 * A crowded router tells its agents a longer interval. An idle agent waits that long for its next
 * heartbeat, and as long at a silent router. Work ends such a wait at once. */
#include "protocol/common/common.h"
#include "protocol/registration/registration.h"

enum { HELD_TRIES = 10, UPDATE_TRIES = 7 };

static const uint64_t kHeartbeat = 1000 * MS; /* so that a restarted router is noticed soon */
static const uint64_t kIdleMax = 15000 * MS;  /* between two heartbeats, whatever the router says */
static const uint64_t kWork = 3000 * MS;      /* after its last work, an agent is idle */
/* The wait doubles each time that all routers are silent. */
static const uint64_t kTry = TRY_MS * MS, kTryMax = 1000 * MS;
/* After a router has said that it shuts down, for so long it is asked more often. */
static const uint64_t kRestart = 10000 * MS, kRestartTry = 100 * MS;
/* At least, between two conflicts that get a heartbeat, and two that the program is told of. */
static const uint64_t kConflictHeartbeat = 100 * MS, kConflictNotice = 1000 * MS;
static const uint64_t kQueueMemory = 5000 * MS;
static const uint64_t kAnswerSlack = 20 * MS; /* by which a busy host may delay an answer */

void pace_open(struct pace* pace) {
    pace->lease = pace->busy_at = pace->last_round_trip = NEVER;
}

/* --- work --- */

/* Whether messages are coming in, or are being handled. */
static bool has_work(const ph_core* core) {
    return core->arrivals.transfers.count != 0 || !list_is_empty(&core->arrivals.holding) ||
           unfinished_work(core) != 0;
}

uint64_t pace_note_work(struct pace* pace, uint64_t now) {
    const uint64_t at = pace->busy_at;
    pace->busy_at = NEVER;
    pace->had_work = false;
    pace->busy_until = now + kWork;
    return at;
}

bool pace_is_idle(const struct pace* pace, uint64_t now) {
    return !pace->had_work && now >= pace->busy_until;
}

static uint64_t idle_interval(const struct pace* pace) {
    return min_u64(pace->told, pace->lease / 3);
}

static bool waits_longer(const struct pace* pace, uint64_t now) {
    return idle_interval(pace) > kHeartbeat && pace_is_idle(pace, now);
}

/* --- heartbeats --- */

void pace_renewed(struct pace* pace, uint64_t now) {
    pace->renewed_at = now - min_u64(now, pace->last_round_trip);
}

bool pace_may_have_lapsed(const struct pace* pace, uint64_t now) {
    return pace->lease != NEVER && now > pace->renewed_at + pace->lease / 10 * 7;
}

void pace_take_lease(struct pace* pace, const struct frame* router_ack) {
    uint64_t lease;
    if (time_in(router_ack, TLV_LEASE, &lease)) {
        pace->lease = lease != 0 ? lease : NEVER;
    }
}

void pace_take_interval(struct pace* pace, const struct frame* router_ack) {
    uint64_t told;
    pace->told = time_in(router_ack, TLV_HEARTBEAT, &told) ? min_u64(told, kIdleMax) : 0;
}

/* The id gives the phase, so that agents which have registered together do not stay together. */
static uint64_t phase_of(const ph_core* core) {
    return read32(core->id.bytes + 12);
}

uint64_t pace_plan_beat(ph_core* core, bool may_idle, uint64_t now) {
    struct pace* const pace = &core->registration.pace;
    const uint64_t interval = min_u64(kHeartbeat, pace->lease / 3);
    pace->beat_at = now + interval - (now + phase_of(core)) % (interval / 2);
    return may_idle ? pace_next_beat(core, now) : pace->beat_at;
}

/* The times of an idle agent follow from each other, and not from the acks. So a router that
 * answers many agents at once after a pause does not bring them into step. */
uint64_t pace_next_beat(ph_core* core, uint64_t now) {
    struct pace* const pace = &core->registration.pace;
    if (!waits_longer(pace, now)) {
        return pace->beat_at;
    }
    const uint64_t interval = idle_interval(pace);
    if (interval > pace->spread + pace->spread / 4) {
        pace->idle_at = now + (interval * phase_of(core) >> 32);
        pace->spread = interval;
    }
    pace->idle_at = pace->idle_at > now ? now + 1 + (pace->idle_at - now - 1) % interval
                                        : now + interval - (now - pace->idle_at) % interval;
    pace->busy_at = pace->beat_at;
    return pace->idle_at;
}

uint64_t pace_plan_restart(ph_core* core, uint64_t now) {
    core->registration.pace.restarts_until = now + kRestart;
    core->registration.pace.beat_at = now + kRestartTry;
    return pace_next_beat(core, now);
}

/* --- repetitions --- */

static uint64_t pause_of(const struct pace* pace, uint64_t pause, uint64_t now) {
    return now < pace->restarts_until && !waits_longer(pace, now) ? kRestartTry : pause;
}

static bool is_crowded(const struct registration* r) {
    return r->pace.told > kHeartbeat || r->retry_after.refusal != PH_OK;
}

/* They take 2.5 s. An update waits for no holder, and must detect a dead router as soon as
 * heartbeats would. Without a key, no cookie has shown that the router outlived the last heartbeat.
 */
unsigned pace_held_tries(const ph_core* core) {
    if (is_crowded(&core->registration)) {
        return TRIES;
    }
    if (has_session(&core->registration)) {
        return has_key(&core->identity) ? UPDATE_TRIES : TRIES;
    }
    return HELD_TRIES;
}

uint64_t pace_plan_try(ph_core* core, unsigned tries, bool held, uint64_t now) {
    const unsigned routers = core->registration.routers;
    struct pace* const pace = &core->registration.pace;
    if (has_work(core)) {
        pace->busy_until = now + kWork;
    }
    if (tries > 1) {
        pace->repeated_at = now;
    }
    const uint64_t least = pace->is_estimate && tries == 1 ? 0 : pace->round_trip * 3 / 2;
    const uint64_t doubled = kTry << min_u64(pace->silent / routers, 8);
    const uint64_t wait = held ? kTry * (is_crowded(&core->registration) ? tries : 1)
                               : pause_of(pace, min_u64(doubled, kTryMax), now);
    const uint64_t at = now + max_u64(jitter(core, wait), least);
    const uint64_t longest = min_u64(doubled, idle_interval(pace) / routers);
    const bool idles = !held && longest > kTryMax && pace_is_idle(pace, now);
    pace->busy_at = idles ? at : NEVER;
    return idles ? now + max_u64(jitter(core, longest), least) : at;
}

uint64_t pace_plan_refused(ph_core* core, uint64_t now) {
    return now + jitter(core, pause_of(&core->registration.pace, REFUSED_MS * MS, now));
}

/* A sample counts from the first copy, so it is an upper bound. If it includes an outage or a loss
 * and is taken for the RTT, it delays the retransmissions and the failover that follow. */
/* The base drifts upwards, so that a longer route does not count as a queue for ever. */
static void detect_queue(struct pace* pace, uint64_t now) {
    const uint64_t base = pace->base_round_trip, rtt = max_u64(pace->round_trip, 1);
    pace->base_round_trip = base == 0 || rtt < base ? rtt : base + (rtt - base) / 128;
    if (rtt > pace->base_round_trip + QUEUE_DELAY_MS * MS) {
        pace->queued_until = now + kQueueMemory;
    }
}

bool pace_answered(struct pace* pace, bool held, uint64_t now) {
    const uint64_t asked_at = pace->asked_at;
    pace->silent = 0;
    pace->busy_at = pace->asked_at = NEVER;
    if (asked_at > now) {
        return false;
    }
    const uint64_t sample = now - asked_at;
    const bool is_first = pace->last_round_trip == NEVER;
    const bool was_repeated = pace->repeated_at > asked_at;
    const bool was_lost = was_repeated && !is_first &&
                          now - pace->repeated_at <= pace->round_trip * 3 / 2 + kAnswerSlack;
    if (held && !is_first) {
        pace->round_trip = min_u64(sample, pace->round_trip);
        return false;
    }
    pace->round_trip = min_u64(sample, was_lost ? pace->round_trip : pace->last_round_trip);
    pace->last_round_trip = sample;
    pace->is_estimate = is_first && was_repeated;
    detect_queue(pace, now);
    return was_lost;
}

/* --- conflicts --- */

static bool take_turn(uint64_t* not_before, uint64_t pause, uint64_t now) {
    const bool is_due = now >= *not_before;
    if (is_due) {
        *not_before = now + pause;
    }
    return is_due;
}

bool pace_answers_conflict(struct pace* pace, uint64_t now) {
    return take_turn(&pace->conflict_heartbeat_at, kConflictHeartbeat, now);
}

bool pace_tells_conflict(struct pace* pace, uint64_t now) {
    return take_turn(&pace->conflict_notice_at, kConflictNotice, now);
}
