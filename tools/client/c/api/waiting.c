/* SPDX-License-Identifier: BSD-3-Clause */
/* How the program's threads wait. One of them reads the socket meanwhile: see polling.c. The others
 * sleep on a semaphore without a timeout, and whoever reads keeps their deadlines. Of the usual
 * waits only this one ends at a signal and also honours SA_RESTART: condition variables ignore
 * signals, and timed waits ignore the flag. */
#include <errno.h>

#include "api/agent.h"

void waiter_add(ph_agent* agent, struct waiter* waiter) {
    sem_init(&waiter->woken, 0, 0);
    waiter->agent = agent;
    waiter->listed = true;
    waiter->next = agent->waiters;
    agent->waiters = waiter;
    /* The alarm stays set when the waiter leaves, so a loop of calls seldom wakes the thread. */
    if (waiter->deadline < agent->alarm_at) {
        agent->alarm_at = waiter->deadline;
        wake_at(agent, waiter->deadline);
    }
}

void waiter_remove(struct waiter* waiter) {
    if (waiter->listed) {
        struct waiter** at = &waiter->agent->waiters;
        while (*at != waiter) {
            at = &(*at)->next;
        }
        *at = waiter->next;
    }
    sem_destroy(&waiter->woken);
}

/* The observer of states is in no hurry, and the thread that opens the agent waits only once. */
static bool wants_datagrams(const struct waiter* waiter) {
    return waiter->topic != FOR_STATE && waiter->agent->state != PH_NEW;
}

static void end_wait(struct waiter* waiter) {
    waiter->agent->polling.sleepers -= waiter->counted ? 1 : 0;
    waiter_remove(waiter);
}

/* The list must not keep a pointer into the stack of a thread that pthread_cancel() has ended. */
static void cancelled(void* argument) {
    struct waiter* const waiter = argument;
    pthread_mutex_lock(&waiter->agent->lock);
    end_wait(waiter);
    pthread_mutex_unlock(&waiter->agent->lock);
    ph_free(waiter->answer);
}

static bool sleep_until_woken(struct waiter* waiter) {
    ph_agent* const agent = waiter->agent;
    bool woken = false;
    waiter->counted = wants_datagrams(waiter);
    if (waiter->counted) {
        ++agent->polling.sleepers;
        polling_recall(agent);
    }
    pthread_mutex_unlock(&agent->lock);
    do {
        woken = sem_wait(&waiter->woken) == 0;
    } while (!woken && (waiter->ignores_signals || !agent->interruptible));
    pthread_mutex_lock(&agent->lock);
    return woken;
}

bool waiter_sleep(struct waiter* waiter) {
    volatile bool calm = true;
    pthread_cleanup_push(cancelled, waiter);
    if (waiter->listed && waiter->agent->polling.reader == NULL && wants_datagrams(waiter)) {
        calm = read_until_woken(waiter);
    } else if (waiter->settles) {
        settle(waiter->agent, now_us());
    }
    if (calm && waiter->listed) {
        calm = sleep_until_woken(waiter);
    }
    pthread_cleanup_pop(0);
    end_wait(waiter);
    return calm;
}

static ph_error await_as(ph_agent* agent, struct waiter waiter) {
    if (waiter.deadline != NEVER && now_us() >= waiter.deadline) {
        return PH_NO_ANSWER;
    }
    waiter_add(agent, &waiter);
    if (waiter_sleep(&waiter)) {
        return PH_OK;
    }
    errno = EINTR;
    return PH_INTERRUPTED;
}

ph_error await(ph_agent* agent, enum topic topic, uint64_t deadline) {
    return await_as(agent, (struct waiter){.topic = topic, .deadline = deadline});
}

ph_error await_despite_signals(ph_agent* agent, enum topic topic, uint64_t deadline) {
    return await_as(agent,
                    (struct waiter){.topic = topic, .deadline = deadline, .ignores_signals = true});
}

/* Takes a waiter out of the list. It goes on when it has the lock. */
static void wake(struct waiter** at) {
    struct waiter* const waiter = *at;
    *at = waiter->next;
    waiter->listed = false;
    if (waiter == waiter->agent->polling.reader) {
        polling_rouse(waiter->agent);
    } else {
        sem_post(&waiter->woken);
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

void waiters_answer(ph_agent* agent, const ph_event* event) {
    const enum topic topic = event->kind == PH_CHANGED ? FOR_ROUTER : FOR_ANSWER;
    for (struct waiter** at = &agent->waiters; *at != NULL;) {
        if ((*at)->topic != topic || (*at)->ticket != event->ticket) {
            at = &(*at)->next;
            continue;
        }
        (*at)->error = event->error;
        (*at)->answer = event->message;
        wake(at);
        if (topic == FOR_ANSWER) {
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
            agent->alarm_at = earlier(agent->alarm_at, (*at)->deadline);
            at = &(*at)->next;
        }
    }
    return agent->alarm_at;
}
