/* SPDX-License-Identifier: BSD-3-Clause */
/* Tells a subscriber that it may have missed pub/sub messages. A publisher cannot tell an
 * unreachable subscriber from a dead one, and may close before the subscriber is reachable again.
 * The subscriber therefore notifies its application of each outage in which a publisher may have
 * presumed it dead. The outage thresholds here must not exceed the times for which a publisher
 * waits for a subscriber (feeds/feed_list.c). */
#include "protocol/common/common.h"
#include "protocol/registration/registration.h"
#include "protocol/stats/stats.h"

static const uint64_t kHeartbeatGap = 3000 * MS;
/* A gap of this length between `ack` frames counts as an outage if the agent had to register again.
 * A restarted router's tables have converged after this time, so publishers stop waiting. */
static const uint64_t kRegisterGap = 2500 * MS;
/* Delay before the application is told of an outage, so that all routers list the agent as a
 * subscriber again by then. */
static const uint64_t kNoticeDelay = 1000 * MS;
/* A router sends its outage notice several times. For this long after an outage was noted, further
 * notices are ignored. */
static const uint64_t kNoticeDuplicates = 2250 * MS;

static void note_outage(ph_core* core, uint64_t now) {
    struct reachability* const state = &core->registration.reachability;
    if (core->offers.wanted.count != 0 || state->notice != NOT_OWED) {
        state->notice = NOT_OWED;
        state->notify_at = now + kNoticeDelay;
        state->duplicates_until =
            now + kNoticeDuplicates; /* the router may report the same outage */
    }
}

/* The time without an `ack` frame after which a publisher may have presumed the agent dead. */
static uint64_t gap_limit(const struct registration* r,
                          const struct frame* router_ack,
                          uint8_t asked) {
    if (asked == TYPE_REGISTER && r->returning) {
        /* A router that refused the agent has also deregistered it, so any gap is an outage. */
        return r->refusal != PH_OK ? 0 : min_u64(kRegisterGap, r->schedule.lease);
    }
    /* A router with many agents advertises a longer heartbeat interval, so long gaps are normal
     * there. That router sends an outage notice if it has listed the agent as unresponsive. */
    const bool is_busy = asked == TYPE_HEARTBEAT ? payload_tlv(router_ack, TLV_HEARTBEAT, 4) != NULL
                                                 : r->schedule.told != 0;
    return is_busy ? NEVER : kHeartbeatGap;
}

/* How long the machine was suspended since the previous `ack` frame. The core's clock does not
 * count that time. */
static uint64_t take_suspended_time(struct reachability* state) {
    const int64_t before = state->suspended_at_router_ack;
    state->suspended_at_router_ack = state->suspended_us != NULL ? state->suspended_us() : 0;
    return state->suspended_at_router_ack > before
               ? (uint64_t)(state->suspended_at_router_ack - before)
               : 0;
}

/* Whether the router dropped the agent's registration without restarting. TLV_OUTAGES is the
 * router's uptime in ms when it registered the agent anew; an uptime below `gap`, the time without
 * `ack` frames, shows a restart. A restart does not count, because publishers wait for subscribers
 * after it. The router repeats the value in case an `ack` frame is lost, so only a new value
 * counts. */
static bool take_removal(struct reachability* state, const struct frame* router_ack, uint64_t gap) {
    const uint8_t* const uptime = payload_tlv(router_ack, TLV_OUTAGES, 4);
    if (uptime == NULL || read32(uptime) == state->unknown_until_ms) {
        return false;
    }
    state->unknown_until_ms = read32(uptime);
    return (uint64_t)state->unknown_until_ms * MS >= gap;
}

/* Returns whether this `ack` frame ends a period in which an operator had drained the agent at the
 * router. Publishers skip a drained agent. */
static bool take_drain(ph_core* core, const struct frame* router_ack) {
    const bool was_drained = core->slots.is_drained;
    core->slots.is_drained = has_tlv(router_ack, TLV_DRAINED);
    return was_drained && !core->slots.is_drained && !core->offers.draining;
}

/* A router reports an outage at its end, and only to the sessions that it still has. */
void reachability_follow_outage(ph_core* core, const struct frame* router_ack, uint8_t asked) {
    struct registration* const r = &core->registration;
    struct reachability* const state = &r->reachability;
    const bool subscribes = core->offers.wanted.count != 0 && r->leave_by == 0;
    const uint8_t* const token = payload_tlv(router_ack, TLV_STATS_TOKEN, 4);
    if (state->notice != NOT_OWED && asked == TYPE_REGISTER &&
        (r->returning || (token != NULL && read32(token) != core->stats.token))) {
        state->notice = OWED_BY_CLIENT;
    }
    if ((router_ack->flags & UNREACHABLE) != 0 && (subscribes || state->was_subscriber)) {
        state->notice = state->notice == NOT_OWED ? OWED_BY_ROUTER : state->notice;
    } else if (state->notice == OWED_BY_CLIENT) {
        state->is_cut_off = false; /* or its end would count as another outage */
        note_outage(core, core->now);
    } else if (subscribes) {
        state->notice = NOT_OWED;
    }
    state->was_subscriber = subscribes || (state->was_subscriber && asked == TYPE_HEARTBEAT);
}

void reachability_take_router_ack(ph_core* core,
                                  const struct frame* router_ack,
                                  uint8_t asked,
                                  uint64_t now) {
    struct registration* const r = &core->registration;
    struct reachability* const state = &r->reachability;
    const uint64_t gap =
        now - min_u64(now, r->schedule.renewed_at + r->schedule.rtt) + take_suspended_time(state);
    const bool was_removed = take_removal(state, router_ack, gap);
    /* An agent that an operator has drained misses pub/sub messages. The router sends an outage
     * notice when the operator ends the drain, but a drain that ends through a failover must be
     * detected here. */
    const bool drain_has_ended =
        take_drain(core, router_ack) && asked == TYPE_REGISTER && now >= state->duplicates_until;
    if (r->state != PH_NEW &&
        (was_removed || drain_has_ended || gap >= gap_limit(r, router_ack, asked))) {
        note_outage(core, now);
    }
    if (asked == TYPE_HEARTBEAT) {
        const bool is_cut_off = condition_in(router_ack, WELL) == CUT_OFF;
        if (!state->is_cut_off) {
            state->connected_at = r->schedule.renewed_at;
        } else if (!is_cut_off && now >= state->connected_at + kHeartbeatGap &&
                   core->offers.wanted.count != 0) {
            state->notice = OWED_BY_CLIENT; /* once the router, too, sees the outage's end */
        }
        state->is_cut_off = is_cut_off;
    }
    reachability_follow_outage(core, router_ack, asked);
}

bool reachability_take_notice(ph_core* core, const struct frame* error, uint64_t now) {
    struct reachability* const state = &core->registration.reachability;
    if (error->performative != PH_UNAUTHORISED || error->conversation != 0 || error->number != 0 ||
        (error->flags & (UNREACHABLE | FINAL | ID_TAKEN)) != UNREACHABLE) {
        return false;
    }
    if (now >= state->duplicates_until) {
        note_outage(core, now);
    }
    return true;
}

uint64_t reachability_due(ph_core* core, uint64_t now) {
    struct reachability* const state = &core->registration.reachability;
    const bool ends = core->registration.leave_by != 0 || core->registration.state >= PH_REFUSED;
    const bool unsubscribes = ends || core->offers.wanted.count == 0;
    if (unsubscribes && state->notice != NOT_OWED) {
        note_outage(core, now);
    }
    if (state->notify_at == 0) {
        return NEVER;
    }
    if (now < state->notify_at && !core->closing && !ends) {
        return state->notify_at;
    }
    state->was_subscriber &= !unsubscribes;
    state->notify_at = 0;
    ++state->outages;
    if (core->for_binding) {
        const ph_event event = {.kind = EVENT_MISSED, .message = message_of_text("", NULL, 0)};
        core_event(core, &event);
    }
    return NEVER;
}

uint64_t ph_core_outages(const ph_core* core) {
    return core->registration.reachability.outages;
}
