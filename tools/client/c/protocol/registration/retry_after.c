/* SPDX-License-Identifier: BSD-3-Clause */
/* Tracks the time at which an overloaded or rate-limiting router has told the agent to retry its
 * register.
 *
 * If the wait exceeds 1 s, an agent that needs a router first tries its other routers. It does so
 * once, and keeps the earliest retry time. A successful registration resets this state. */
#include "protocol/common/common.h"
#include "protocol/registration/registration.h"

static const uint64_t kRetryMin = 20 * MS, kRetryMax = 30000 * MS;
/* Limit on the random time that is added to a retry wait. It is also at most 1/8 of the wait. */
static const uint64_t kRetryJitterMax = 250 * MS;

bool is_long_wait(uint64_t at, uint64_t now) {
    return at > now + 1000 * MS;
}

bool retry_after_take(
    struct retry_after* retry_after, unsigned router, uint64_t at, ph_error refusal, uint64_t now) {
    retry_after->refusal = refusal;
    ++retry_after->times;
    if (router != retry_after->router && now < retry_after->at && retry_after->at <= at &&
        is_long_wait(at, now)) {
        return false;
    }
    retry_after->router = router;
    retry_after->at = at;
    retry_after->waits = true;
    return true;
}

bool retry_after_holds_back(struct retry_after* retry_after, unsigned router, uint64_t now) {
    retry_after->waits = router == retry_after->router && now < retry_after->at;
    return retry_after->waits;
}

bool retry_after_asks_others(struct retry_after* retry_after, uint64_t now) {
    const bool begins = !retry_after->asked_others && is_long_wait(retry_after->at, now);
    retry_after->asked_others |= begins;
    return begins;
}

void retry_after_cancel(struct retry_after* retry_after, unsigned router) {
    if (router == retry_after->router) {
        retry_after->at = 0;
    }
}

uint64_t retry_at_of(ph_core* core, const struct frame* frame, uint64_t now) {
    const ph_error code = frame->performative;
    uint64_t wait;
    if (frame->type != TYPE_ERROR || (code != RATE_LIMITED && code != OVERLOADED) ||
        !time_in(frame, TLV_RETRY, &wait)) {
        return 0;
    }
    wait = min_u64(max_u64(wait, kRetryMin), kRetryMax);
    return now + wait + random_below(core, min_u64(wait / 8, kRetryJitterMax));
}
