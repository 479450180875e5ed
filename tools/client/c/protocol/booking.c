/* SPDX-License-Identifier: BSD-3-Clause */
#include "protocol/internal.h"

static const uint64_t kRetryMin = 20 * MS, kRetryMax = 30000 * MS;
static const uint64_t kRetryJitterMax = 250 * MS; /* is added to a wait, and at most an eighth */

bool is_long_wait(uint64_t at, uint64_t now) {
    return at > now + 1000 * MS;
}

bool booking_take(
    struct booking* booking, unsigned router, uint64_t at, ph_error refusal, uint64_t now) {
    booking->refusal = refusal;
    ++booking->times;
    if (router != booking->router && now < booking->at && booking->at <= at &&
        is_long_wait(at, now)) {
        return false;
    }
    booking->router = router;
    booking->at = at;
    booking->waits = true;
    return true;
}

bool booking_holds_back(struct booking* booking, unsigned router, uint64_t now) {
    booking->waits = router == booking->router && now < booking->at;
    return booking->waits;
}

bool booking_begins_tour(struct booking* booking, uint64_t now) {
    const bool begins = !booking->toured && is_long_wait(booking->at, now);
    booking->toured |= begins;
    return begins;
}

void booking_cancel(struct booking* booking, unsigned router) {
    if (router == booking->router) {
        booking->at = 0;
    }
}

uint64_t retry_at_of(ph_core* core, const struct frame* frame, uint64_t now) {
    const ph_error code = frame->performative;
    uint64_t wait;
    if (frame->type != TYPE_ERROR || (code != RATE_LIMITED && code != OVERLOADED) ||
        !time_in(frame, TLV_RETRY, &wait)) {
        return 0;
    }
    wait = earlier(latest(wait, kRetryMin), kRetryMax);
    return now + wait + share_of(core, earlier(wait / 8, kRetryJitterMax));
}
