/* SPDX-License-Identifier: BSD-3-Clause */
/* When a registered agent asks another router of its list whether it should move there.
 *
 * An agent at a router that is well asks those before it in the list. An agent at a router that is
 * cut off asks all others, and those last that it has lost on its way there. One is asked after
 * each heartbeat, until a round is over.
 *
 * After a lost heartbeat, an active agent measures the loss with further ones. If it is high, the
 * agent asks all other routers. The loss may be on its own link, so it moves only to a router that
 * answers a series of hellos without a loss. The same applies to its return.
 *
 * The more agents a router has, the longer is the interval that it tells them. Their rounds spread
 * by it, so that they do not all return to another router at once. */
#include "protocol/common/common.h"
#include "protocol/registration/registration.h"

/* Between two rounds. It doubles whenever a router is left soon after the return to it. */
static const uint64_t kPause = 3000 * MS, kSoon = 10000 * MS;
static const unsigned kDoublingsMax = 2;
/* After a router that was well has not taken the agent. */
static const uint64_t kRefusedPause = 30000 * MS;
/* A round may be later by so many times what the told interval exceeds a second by. */
static const uint64_t kSpread = 4, kSecond = 1000 * MS;

/* An answer takes 1 off the score, so it rises if over a fifth of the round trips fail. One outage
 * must not reach the limit, so only some copies of each heartbeat count. */
enum { LOSS_WEIGHT = 4, LOST_COPIES_MAX = 2, LOSS_SCORE_MAX = 14 };

enum { HELLOS_TO_LEAVE = 16, HELLOS_TO_RETURN = 8, HELLOS_AFTER_LOSS = 32 };

static const uint64_t kSampleInterval = 10 * MS;
static const uint64_t kQueueDrain = 10 * MS; /* more than the jitter of a busy host */

static bool measures_loss(const struct registration* r, uint64_t now) {
    return r->routers > 1 && r->pace.told <= kSecond && !pace_is_idle(&r->pace, now);
}

void trials_note_heartbeat(struct registration* registration, unsigned lost, uint64_t now) {
    struct trials* const t = &registration->trials;
    if (now < t->measure_at || !measures_loss(registration, now)) {
        t->loss_score = 0;
        return;
    }
    t->loss_score += LOSS_WEIGHT * (unsigned)min_u64(lost, LOST_COPIES_MAX);
    t->loss_score -= t->loss_score != 0;
}

uint64_t trials_next_sample(const struct trials* trials, uint64_t now) {
    return trials->loss_score != 0 ? now + kSampleInterval : NEVER;
}

unsigned trials_choose(ph_core* core, enum condition condition, bool urgent, uint64_t now) {
    const struct registration* const r = &core->registration;
    struct trials* const t = &core->registration.trials;
    const bool changed = condition != t->condition;
    const bool is_lossy = t->loss_score >= LOSS_SCORE_MAX;
    t->escapes_loss = is_lossy || (t->escapes_loss && t->left != 0);
    t->hellos = 0;
    if (is_lossy) {
        t->loss_score = t->left = 0;
        t->measure_at = now + kPause;
    }
    const bool asks_all = condition == CUT_OFF || t->escapes_loss;
    const unsigned count = asks_all ? r->routers - 1 : condition == WELL ? r->joined : 0;
    t->condition = condition;
    if (changed) {
        t->left = 0;
    }
    if (t->left == 0 && now >= t->round_at && condition == WELL && r->pace.told > kSecond &&
        count != 0 && !t->is_spread) {
        t->round_at = now + share_of(core, kSpread * (r->pace.told - kSecond));
        t->is_spread = true;
    }
    if (t->left == 0 &&
        (now >= t->round_at || urgent || is_lossy || (changed && condition == CUT_OFF))) {
        t->round_at = now + jitter(core, kPause << t->doublings);
        t->next = 0;
        t->left = count;
        t->is_spread = false;
    }
    while (t->left != 0 && t->next < count) {
        --t->left;
        ++t->next;
        const unsigned router = asks_all ? (r->joined + t->next) % r->routers : t->next - 1;
        if (router != t->full || now >= t->full_until) {
            return router;
        }
    }
    t->left = 0;
    return r->joined;
}

bool trials_is_better(const struct trials* trials, enum condition condition) {
    return condition_allows_move(trials->condition, condition);
}

static unsigned hellos_needed(const struct registration* r, uint64_t now) {
    if (r->trials.escapes_loss) {
        return HELLOS_TO_LEAVE;
    }
    if (r->trials.suspects_loss) {
        return HELLOS_AFTER_LOSS;
    }
    return measures_loss(r, now) ? HELLOS_TO_RETURN : 1; /* loss may have looked like silence */
}

bool trials_see_queue_drain(struct registration* registration, uint64_t now) {
    struct trials* const t = &registration->trials;
    const uint64_t round_trip = now - min_u64(now, registration->pace.asked_at);
    t->first_trip = t->hellos == 0 ? round_trip : t->first_trip;
    return t->escapes_loss && t->condition != CUT_OFF && round_trip + kQueueDrain < t->first_trip;
}

/* No heartbeat leaves during a series, so a slow series is cut short. */
bool trials_take_hello(struct registration* registration, uint64_t now) {
    struct trials* const t = &registration->trials;
    return ++t->hellos >= hellos_needed(registration, now) || t->condition == CUT_OFF ||
           now >= registration->pace.beat_at;
}

void trials_moved(struct trials* trials, bool returned, uint64_t now) {
    trials->suspects_loss =
        trials->escapes_loss || trials->loss_score != 0 || (trials->suspects_loss && !returned);
    trials->escapes_loss = false;
    trials->loss_score = 0;
    trials->measure_at = now;
    if (returned) {
        trials->returned_at = now;
    } else if (trials->returned_at != 0 && now < trials->returned_at + kSoon) {
        trials->doublings += trials->doublings < kDoublingsMax;
    } else {
        trials->doublings = 0;
    }
    trials->condition = WELL;
    trials->left = 0;
    trials->is_spread = false;
    trials->round_at = now + (kPause << trials->doublings);
}

void trials_failed(struct trials* trials, uint64_t now) {
    trials->round_at = now + kRefusedPause;
}

void trials_postpone(struct trials* trials, unsigned router, uint64_t at) {
    trials->full = router;
    trials->full_until = trials->round_at = at;
    trials->is_spread = true;
}

enum condition condition_in(const struct frame* frame, enum condition otherwise) {
    return condition_from_tlv(payload_tlv(frame, TLV_CONDITION, 1), otherwise);
}
