/* SPDX-License-Identifier: BSD-3-Clause */
#include "tools/gate/router_choice.h"

enum {
    PROBE_MS = 250,
    FAST_PROBE_MS = 100,
    FAST_PROBES_FOR_MS = 30000,

    /* Stages of silence. A load balancer gets time to see the failed readiness check before the
     * clients reconnect. */
    SUSPECT_MS = 500,
    UNRESPONSIVE_MS = 1200,
    NOT_READY_MS = 2500,
    RELEASE_MS = 3500,

    /* How long another router must stay better. After an outage of the gate's own network, or when
     * the whole fabric fails or recovers, routers change one after the other. */
    CONFIRM_SILENCE_MS = 200,
    CONFIRM_CUT_OFF_MS = 600,
    CONFIRM_RETURN_MS = 3000, /* for a router that the gate has left within AVOID_MS */
    AVOID_MS = 10000,
};

static uint64_t silence_of(const struct router_choice* choice, unsigned router) {
    return choice->now_ms - choice->routers[router].heard_ms;
}

void choice_probe_answered(struct router_choice* choice,
                           unsigned router,
                           enum condition condition) {
    struct router_health* const health = &choice->routers[router];
    health->has_answered = true;
    health->heard_ms = choice->now_ms;
    health->condition = condition;
}

void choice_client_answered(struct router_choice* choice) {
    struct router_health* const health = &choice->routers[choice->current];
    health->has_answered = true;
    health->heard_ms = choice->now_ms;
}

enum condition choice_condition(const struct router_choice* choice, unsigned router) {
    const struct router_health* const health = &choice->routers[router];
    const unsigned limit_ms = router == choice->current ? UNRESPONSIVE_MS : 3 * choice->interval_ms;
    if (!health->has_answered || silence_of(choice, router) >= limit_ms) {
        return UNRESPONSIVE;
    }
    return health->condition;
}

static unsigned confirmation_ms(const struct router_choice* choice, unsigned router) {
    const enum condition own = choice_condition(choice, choice->current);
    const bool is_avoided = choice->now_ms < choice->routers[router].avoided_until_ms;
    if (own == UNRESPONSIVE) {
        return CONFIRM_SILENCE_MS;
    }
    if (own == SHUTTING_DOWN) {
        return is_avoided && choice_condition(choice, router) != WELL ? CONFIRM_RETURN_MS : 0;
    }
    return is_avoided ? CONFIRM_RETURN_MS : CONFIRM_CUT_OFF_MS;
}

/* A move interrupts every client, so the gate never leaves a router that works. */
static unsigned best_router(struct router_choice* choice) {
    const enum condition own = choice_condition(choice, choice->current);
    unsigned best = choice->current;
    enum condition best_condition = own;
    for (unsigned step = 1; step < choice->count; ++step) {
        const unsigned router = (choice->current + step) % choice->count;
        struct router_health* const health = &choice->routers[router];
        const enum condition other = choice_condition(choice, router);
        const bool is_better = condition_needs_failover(own) && condition_allows_move(own, other);
        health->better_for_ms = is_better ? health->better_for_ms + choice->interval_ms : 0;
        if (is_better && health->better_for_ms >= confirmation_ms(choice, router) &&
            other != best_condition && condition_allows_move(best_condition, other)) {
            best = router;
            best_condition = other;
        }
    }
    return best;
}

bool choice_tick(struct router_choice* choice) {
    const unsigned former = choice->current;
    choice->now_ms += choice->interval_ms;
    choice->current = best_router(choice);
    if (choice->current != former) {
        choice->routers[former].avoided_until_ms = choice->now_ms + AVOID_MS;
        for (unsigned router = 0; router < choice->count; ++router) {
            choice->routers[router].better_for_ms = 0;
        }
    }
    choice->probes_all = condition_needs_failover(choice_condition(choice, choice->current)) ||
                         silence_of(choice, choice->current) >= SUSPECT_MS;
    if (!choice->probes_all) {
        choice->healthy_ms = choice->now_ms;
    }
    const bool is_recent = choice->now_ms < choice->healthy_ms + FAST_PROBES_FOR_MS;
    choice->interval_ms = choice->probes_all && is_recent ? FAST_PROBE_MS : PROBE_MS;
    return choice->current != former;
}

enum choice_status choice_status_of(const struct router_choice* choice) {
    const struct router_health* const health = &choice->routers[choice->current];
    const uint64_t silence_ms = silence_of(choice, choice->current);
    if (silence_ms >= RELEASE_MS) {
        return CHOICE_NO_ROUTER;
    }
    if (silence_ms >= NOT_READY_MS || !health->has_answered) {
        return CHOICE_SILENT;
    }
    /* A shutdown that is part of a quick restart does not fail the readiness check. */
    const bool drains = health->condition == SHUTTING_DOWN;
    return drains && choice->now_ms >= choice->healthy_ms + NOT_READY_MS ? CHOICE_DRAINING
                                                                         : CHOICE_READY;
}
