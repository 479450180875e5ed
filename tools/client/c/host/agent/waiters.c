/* SPDX-License-Identifier: BSD-3-Clause */
/* The list of the application's threads that wait in a call. The thread that reads the socket wakes
 * them, also at their deadlines. */
#include "host/agent/agent.h"

void waiter_add(ph_agent* agent, struct waiter* waiter) {
    assert(!waiter->listed && !waiter->sleeps);
    waiter->agent = agent;
    waiter->listed = true;
    waiter->next = agent->waiters;
    agent->waiters = waiter;
    if (waiter->topic == FOR_MESSAGE) { /* a waiting ph_receive() is capacity for one request */
        ++agent->core->slots.count;
        agent->core->slots.counts_waiters = true;
        agent->core->slots.is_stalled = false;
    }
    /* `alarm_at` is not reset when a wait ends early. The next calls usually have later deadlines,
     * so they need not set the timer of the agent's thread again. */
    if (waiter->deadline < agent->alarm_at) {
        agent->alarm_at = waiter->deadline;
        wake_at(agent, waiter->deadline);
    }
}

void waiter_remove(struct waiter* waiter) {
    if (waiter->topic == FOR_MESSAGE) {
        --waiter->agent->core->slots.count;
    }
    if (waiter->listed) {
        struct waiter** at = &waiter->agent->waiters;
        while (*at != waiter) {
            assert(*at != NULL);
            at = &(*at)->next;
        }
        *at = waiter->next;
    }
}

/* Takes a waiter out of the list. Its thread continues once it gets the lock. */
static void wake(struct waiter** at) {
    struct waiter* const waiter = *at;
    *at = waiter->next;
    waiter->listed = false;
    struct polling* const polling = &waiter->agent->polling;
    if (waiter == polling->reader && polling->reader_sleeps) {
        polling->reader_sleeps = false;
        wakeup_set(&waiter->agent->transport.poller.reader);
    } else if (waiter->sleeps) {
        semaphore_post(&waiter->woken);
    }
}

void waiters_wake(ph_agent* agent, enum topic topic) {
    for (struct waiter** at = &agent->waiters; *at != NULL;) {
        if ((*at)->topic == topic) {
            wake(at);
        } else {
            at = &(*at)->next;
        }
    }
}

void waiters_pass_reply(ph_agent* agent, const ph_event* event, const struct event_detail* detail) {
    const enum topic topic = event->kind == PH_CHANGED ? FOR_ROUTER : FOR_REPLY;
    for (struct waiter** at = &agent->waiters; *at != NULL;) {
        const bool has_reply =
            topic == FOR_ROUTER ? (*at)->ticket <= event->ticket : (*at)->ticket == event->ticket;
        if ((*at)->topic != topic || !has_reply) {
            at = &(*at)->next;
            continue;
        }
        (*at)->error = event->error;
        (*at)->reply = event->message;
        (*at)->detail = *detail;
        wake(at);
        if (topic == FOR_REPLY) {
            return;
        }
    }
    ph_free(event->message);
}

uint64_t waiters_due(ph_agent* agent, uint64_t now) {
    if (now < agent->alarm_at) {
        return agent->alarm_at;
    }
    agent->alarm_at = NEVER;
    for (struct waiter** at = &agent->waiters; *at != NULL;) {
        if (now >= (*at)->deadline) {
            wake(at);
        } else {
            agent->alarm_at = min_u64(agent->alarm_at, (*at)->deadline);
            at = &(*at)->next;
        }
    }
    return agent->alarm_at;
}
