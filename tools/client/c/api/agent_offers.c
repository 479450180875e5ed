/* SPDX-License-Identifier: BSD-3-Clause */
/* Changing the offers, subscriptions, handler slots and load of a ph_agent. */
#include <errno.h>
#include <stdio.h>

#include "host/agent/agent.h"

typedef ph_error change_function(ph_core* core, const char* capability, uint64_t now);

/* Applies `function`, which changes the agent's offers or starts a drain, and waits for the
 * router's response. */
static ph_error change(ph_agent* agent,
                       change_function* function,
                       const char* capability,
                       uint64_t deadline) {
    if (agent->transport.forked) {
        return PH_FORKED;
    }
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    agent->core->offers.changes.has_tickets = true;
    ph_error error = function(agent->core, capability, now);
    if (error == PH_OK) {
        struct waiter waiter = {.topic = FOR_ROUTER,
                                .ticket = agent->core->offers.changes.made,
                                .deadline = deadline,
                                .error = PH_NO_ANSWER};
        waiter_add(agent, &waiter);
        agent_work(agent, now);
        if (!waiter_sleep(&waiter) && waiter.listed) {
            errno = EINTR;
            waiter.error = PH_INTERRUPTED;
        }
        error = waiter.error;
    }
    pthread_mutex_unlock(&agent->lock);
    return error;
}

ph_error ph_offer(ph_agent* agent, const char* capability, int timeout_ms) {
    return change(agent, ph_core_offer, capability, deadline_in(timeout_ms));
}

ph_error ph_withdraw(ph_agent* agent, const char* capability, int timeout_ms) {
    return change(agent, ph_core_withdraw, capability, deadline_in(timeout_ms));
}

/* A subscription is an offer whose text begins with a plus sign. */
static ph_error change_subscription(ph_agent* agent,
                                    change_function* function,
                                    const char* topic,
                                    int timeout_ms) {
    char text[1 + PATTERN_MAX_BYTES + 1];
    if ((size_t)snprintf(text, sizeof text, "+%s", topic) >= sizeof text) {
        return PH_INVALID;
    }
    return change(agent, function, text, deadline_in(timeout_ms));
}

ph_error ph_subscribe(ph_agent* agent, const char* topic, int timeout_ms) {
    return change_subscription(agent, ph_core_offer, topic, timeout_ms);
}

ph_error ph_unsubscribe(ph_agent* agent, const char* topic, int timeout_ms) {
    return change_subscription(agent, ph_core_withdraw, topic, timeout_ms);
}

static ph_error drain(ph_core* core, const char* capability, uint64_t now) {
    (void)capability;
    return ph_core_drain(core, now);
}

static ph_error hand_over(ph_core* core, const char* capability, uint64_t now) {
    (void)capability;
    return ph_core_hand_over(core, now);
}

static ph_error drain_with(ph_agent* agent, change_function* function, int timeout_ms) {
    const uint64_t deadline = deadline_in(timeout_ms);
    ph_error error = change(agent, function, NULL, deadline);
    if (error != PH_OK) {
        return error;
    }
    queue_flush(agent);
    pthread_mutex_lock(&agent->lock);
    hurry_acks(agent);
    while (error == PH_OK && !all_sent(agent->core)) {
        error = await(agent, FOR_CHANGE, deadline);
    }
    pthread_mutex_unlock(&agent->lock);
    return error;
}

ph_error ph_drain(ph_agent* agent, int timeout_ms) {
    return drain_with(agent, drain, timeout_ms);
}

ph_error ph_hand_over(ph_agent* agent, int timeout_ms) {
    return drain_with(agent, hand_over, timeout_ms);
}

ph_error ph_set_slots(ph_agent* agent, unsigned slots) {
    if (agent->transport.forked) {
        return PH_FORKED;
    }
    pthread_mutex_lock(&agent->lock);
    ph_core_set_slots(agent->core, slots);
    agent_work(agent, now_us());
    pthread_mutex_unlock(&agent->lock);
    return PH_OK;
}

ph_error ph_set_queue_timeout(ph_agent* agent, int timeout_ms) {
    if (agent->transport.forked) {
        return PH_FORKED;
    }
    pthread_mutex_lock(&agent->lock);
    ph_core_set_queue_timeout(agent->core, timeout_ms > 0 ? (uint64_t)timeout_ms * MS : 0);
    agent_work(agent, now_us());
    pthread_mutex_unlock(&agent->lock);
    return PH_OK;
}

ph_error ph_set_load(ph_agent* agent, unsigned per_mille, uint32_t queued) {
    if (agent->transport.forked) {
        return PH_FORKED;
    }
    pthread_mutex_lock(&agent->lock);
    const ph_error error = ph_core_set_load(agent->core, per_mille, queued);
    agent_work(agent, now_us()); /* an idle agent reports its load at once */
    pthread_mutex_unlock(&agent->lock);
    return error;
}
