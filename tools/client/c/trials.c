/* SPDX-License-Identifier: BSD-3-Clause */
#include "internal.h"

/* Between two rounds. It doubles whenever a router is left soon after the return to it. */
static const uint64_t kPause = 3000 * MS, kSoon = 10000 * MS;
static const unsigned kDoublingsMax = 2;
/* After a router that was well has not taken the agent. */
static const uint64_t kRefusedPause = 30000 * MS;

unsigned trials_choose(ph_core* core, enum condition condition, bool urgent, uint64_t now) {
    const struct registration* const r = &core->registration;
    struct trials* const t = &core->registration.trials;
    const bool changed = condition != t->condition;
    const unsigned count = condition == CUT_OFF ? r->routers - 1
                           : condition == WELL  ? r->joined
                                                : 0;
    t->condition = condition;
    if (changed) {
        t->left = 0;
    }
    if (t->left == 0 && (now >= t->round_at || urgent || (changed && condition == CUT_OFF))) {
        t->round_at = now + jitter(core, kPause << t->doublings);
        t->next = 0;
        t->left = count;
    }
    if (t->left == 0 || t->next >= count) {
        t->left = 0;
        return r->joined;
    }
    --t->left;
    ++t->next;
    return t->next <= r->joined ? t->next - 1 : t->next;
}

bool trials_is_better(const struct trials* trials, enum condition condition) {
    return condition == WELL || (condition == NO_MOVES && trials->condition == CUT_OFF);
}

void trials_moved(struct trials* trials, bool returned, uint64_t now) {
    if (returned) {
        trials->returned_at = now;
    } else if (trials->returned_at != 0 && now < trials->returned_at + kSoon) {
        trials->doublings += trials->doublings < kDoublingsMax;
    } else {
        trials->doublings = 0;
    }
    trials->condition = WELL;
    trials->left = 0;
    trials->round_at = now + (kPause << trials->doublings);
}

void trials_failed(struct trials* trials, uint64_t now) {
    trials->round_at = now + kRefusedPause;
}
