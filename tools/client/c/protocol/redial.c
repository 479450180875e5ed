/* SPDX-License-Identifier: BSD-3-Clause */
#include "protocol/redial.h"

/* Time limit for opening a connection. */
static const uint64_t kOpening = 10000 * MS;
static const uint64_t kPauseFirst = 25 * MS, kPauseMax = 500 * MS, kAfterRefusal = 1500 * MS;
/* If nothing arrives for kPingAfter after a request to the router, the WebSocket gate is pinged.
 * After kSilentAfter the connection is given up. The ping keeps a silent router behind a working
 * gate from causing a reconnect. */
static const uint64_t kPingAfter = 1000 * MS, kSilentAfter = 5000 * MS;
/* An unused connection stays open for the length of the default lease. If the agent has moved to
 * another router and the old one does not know that, the old router would interpret the close as
 * the agent's exit. */
static const uint64_t kKeepUnused = 30000 * MS;
/* Once connection attempts have failed for kBackoffAfter, the pause between them grows, up to
 * kBackoffMax. Otherwise a refused client would reconnect twice per second for ever. */
static const uint64_t kBackoffAfter = 5000 * MS, kBackoffMax = 11000 * MS;
static const uint64_t kRestartMax = 30000 * MS;

/* The minimum pause before the next connection attempt. It grows with the time for which attempts
 * have failed. Until the agent's lease expires, its open streams can still resume, so a pause
 * never extends beyond that expiry. */
static uint64_t backoff(const struct redial* redial,
                        const ph_core* core,
                        enum redial_failure failure) {
    const struct registration* const r = &core->registration;
    const uint64_t failing = redial->failing_since != 0 ? core->now - redial->failing_since : 0;
    const uint64_t pause = min_u64((failing - min_u64(failing, kBackoffAfter)) / 2, kBackoffMax);
    const uint64_t expires_at = add_saturating(r->schedule.renewed_at, r->schedule.lease);
    if (r->joins == 0 || core->now >= expires_at) {
        return pause;
    }
    const bool may_restart = failure == GATE_UNCLEAR && failing < kRestartMax;
    return may_restart ? 0 : min_u64(pause, (expires_at - core->now) / 2);
}

/* Ends the backoff if the agent now needs this gate, and its lease was renewed (perhaps at another
 * router) since the failures began. */
static void reset_backoff(struct redial* redial, const ph_core* core, unsigned router) {
    const struct registration* const r = &core->registration;
    if (redial->failing_since != 0 && r->schedule.renewed_at > redial->failing_since &&
        router == r->router && !r->is_checking) {
        if (redial->state == NOT_CONNECTED && core->now > redial->failing_since + kBackoffAfter) {
            redial->at = core->now;
        }
        redial->failing_since = 0;
    }
}

enum redial_step redial_next(struct redial* redial, ph_core* core, unsigned router, uint64_t* due) {
    const struct registration* const r = &core->registration;
    const uint64_t now = core->now;
    const bool is_used =
        r->state < PH_REFUSED && (router == r->router || (router == r->joined && r->joins != 0));
    redial->used_at = is_used ? now : redial->used_at;
    reset_backoff(redial, core, router);
    enum redial_step step = REDIAL_WAIT;
    uint64_t at = NEVER;
    if (redial->state != NOT_CONNECTED && now >= redial->used_at + kKeepUnused) {
        *redial = (struct redial){.state = NOT_CONNECTED};
        return REDIAL_CLOSE;
    }
    if (redial->state == CONNECTED && redial->asked_at != 0) {
        at = redial->asked_at + (redial->has_pinged ? kSilentAfter : kPingAfter);
        step = redial->has_pinged ? REDIAL_GIVE_UP : REDIAL_PING;
    } else if (redial->state == CONNECTING || (redial->state == NOT_CONNECTED && is_used)) {
        at = redial->at;
        step = redial->state == CONNECTING ? REDIAL_GIVE_UP : REDIAL_CONNECT;
    }
    if (now < at) {
        *due = min_u64(*due, at);
        return REDIAL_WAIT;
    }
    /* Start the ping's timeout now rather than when the ping was due, since the process may have
     * stalled. */
    if (step == REDIAL_PING) {
        redial->has_pinged = true;
        redial->asked_at = now - kPingAfter;
    } else if (step == REDIAL_CONNECT) {
        redial->state = CONNECTING;
        redial->at = now + kOpening;
    }
    return step;
}

void redial_note_frame(struct redial* redial, const uint8_t* frame, uint64_t now) {
    redial->used_at = now;
    if (frame[3] != TYPE_MESSAGE && frame[3] != TYPE_STATS_REPORT && redial->asked_at == 0) {
        redial->asked_at = now;
    }
}

void redial_heard(struct redial* redial) {
    redial->asked_at = 0;
    redial->has_pinged = false;
}

void redial_opened(struct redial* redial, ph_core* core, unsigned router) {
    redial->state = CONNECTED;
    redial->at = core->now;
    redial->told = 0;
    redial_heard(redial);
    registration_connected(core, router, core->now);
}

void redial_ended(struct redial* redial,
                  ph_core* core,
                  unsigned router,
                  enum redial_failure failure,
                  const char* cause) {
    const uint64_t now = core->now;
    const bool was_open = redial->state == CONNECTED;
    const bool has_lasted = was_open && now >= redial->at + kPauseMax;
    redial->pause = has_lasted ? 0 : min_u64(max_u64(2 * redial->pause, kPauseFirst), kPauseMax);
    const bool has_timed_out = !was_open && now >= redial->at, is_refusal = failure == GATE_REFUSES;
    if (has_lasted || has_timed_out || failure == GATE_ABSENT) {
        redial->failing_since = 0;
    } else if (redial->failing_since == 0) {
        redial->failing_since = now;
    }
    const uint64_t pause = is_refusal ? kAfterRefusal : max_u64(redial->pause, MS);
    redial->at = now + jitter(core, max_u64(pause, backoff(redial, core, failure)));
    redial->state = NOT_CONNECTED;
    if (was_open) {
        /* An open connection has ended. Report a failure only if reconnecting fails too. */
        return;
    }
    uint64_t hash = 1;
    for (const char* at = cause; *at != 0; ++at) {
        hash = hash_add(hash, (uint8_t)*at);
    }
    if (hash != redial->told) {
        redial->told = hash;
        identity_notify(&core->identity, is_refusal ? PH_GATE_REFUSED : PH_NO_ANSWER, "%s", cause);
    }
    core_no_connection(core, router, is_refusal);
}
