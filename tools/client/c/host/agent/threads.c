/* SPDX-License-Identifier: BSD-3-Clause */
/* The agent's own thread, and the observer thread that reports state changes. */
#include <errno.h>
#include <stdlib.h>

#include "host/agent/agent.h"

/* --- the agent's thread --- */

/* Releases the lock until a datagram, the timer or another event wakes the agent's thread, and then
 * reads the sockets. */
static void sleep_and_read(ph_agent* agent) {
    struct polling* const polling = &agent->polling;
    struct poller* const poller = &agent->transport.poller;
    const unsigned readable = poller_wait(poller, &agent->lock);
    const uint64_t now = now_us();
    poller->alarm_at = poller->alarm_at > now ? poller->alarm_at : NEVER;
    if (polling->callers_read && polling->reader == NULL) {
        polling->callers_read = now < polling->grace_until;
        transport_read(&agent->transport);
    } else if (polling->callers_read &&
               now >= add_saturating(polling->reader_until, READER_LATE_US)) {
        polling->callers_read = false;
        polling->reader_until = NEVER;
        transport_read(&agent->transport);
    }
    transport_read_ready(&agent->transport, readable);
}

static void flush_when_free(ph_agent* agent, uint64_t now) {
    /* Schedule a retry in case the trylock below fails. A successful flush cancels the retry. */
    agent->polling.flush_at = now + LINGER_US;
    pthread_mutex_unlock(&agent->lock);
    if (pthread_mutex_trylock(&agent->queue_lock) == 0) {
        queue_flush_locked(agent);
        pthread_mutex_unlock(&agent->queue_lock);
    }
    pthread_mutex_lock(&agent->lock);
}

static void* serve(void* argument) {
    ph_agent* const agent = argument;
    pthread_mutex_lock(&agent->lock);
    while (!agent->closing) {
        const uint64_t now = now_us();
        if (now >= agent->polling.flush_at) {
            flush_when_free(agent, now);
        } else {
            agent_work(agent, now);
            sleep_and_read(agent);
        }
    }
    pthread_mutex_unlock(&agent->lock);
    return NULL;
}

/* --- the observer: the application's function may take its time, and use the agent --- */

static void* observe(void* argument) {
    ph_agent* const agent = argument;
    struct observer* const observer = &agent->observer;
    pthread_mutex_lock(&agent->lock);
    while (!observer->ends || observer->taken != observer->added) {
        if (observer->taken == observer->added) {
            await_despite_signals(agent, FOR_STATE, NEVER);
            continue;
        }
        const ph_event event = observer->event[observer->taken++ % STATES_MAX];
        notifier_flush(agent);
        pthread_mutex_unlock(&agent->lock);
        observer->changed(observer->context, event.state, event.error);
        pthread_mutex_lock(&agent->lock);
    }
    pthread_mutex_unlock(&agent->lock);
    return NULL;
}

static void observer_join(ph_agent* agent) {
    if (agent->observer.changed != NULL) {
        pthread_mutex_lock(&agent->lock);
        agent->observer.ends = true;
        waiters_wake(agent, FOR_STATE);
        pthread_mutex_unlock(&agent->lock);
        pthread_join(agent->observer.thread, NULL);
    }
}

ph_error observer_start(ph_agent* agent, ph_state_changed* changed, void* context) {
    struct observer* const observer = &agent->observer;
    ph_error error = PH_INVALID;
    pthread_mutex_lock(&agent->lock);
    if (changed != NULL && observer->changed == NULL) {
        errno = start_thread(&observer->thread, observe, agent);
        error = errno == 0 ? PH_OK : PH_SYSTEM;
    }
    if (error == PH_OK) {
        observer->changed = changed;
        observer->context = context;
        observer_queue_state(agent);
    }
    pthread_mutex_unlock(&agent->lock);
    return error;
}

/* --- start and stop --- */

static void agent_delete(ph_agent* agent) {
    notifier_close(agent);
    assert(agent->waiters == NULL && agent->polling.reader == NULL && agent->polling.sleepers == 0);
    for (ph_message* message; (message = stored_take(&agent->taken)) != NULL;) {
        ph_free(message);
    }
    if (agent->core != NULL) {
        transport_close_with_core(&agent->transport);
    }
    wakeup_close(&agent->ready);
    free(agent->queue.bytes);
    pthread_mutex_destroy(&agent->lock);
    pthread_mutex_destroy(&agent->taking);
    pthread_mutex_destroy(&agent->queue_lock);
    free(agent);
}

ph_agent* agent_start(const char* routers,
                      const ph_options* options,
                      const ph_identity* identity,
                      bool interruptible) {
    ph_agent* const agent = calloc(1, sizeof *agent);
    if (agent == NULL) {
        return NULL;
    }
    pthread_mutex_init(&agent->lock, NULL);
    pthread_mutex_init(&agent->taking, NULL);
    pthread_mutex_init(&agent->queue_lock, NULL);
    agent->ready = kClosedWakeup;
    const ph_identity wrapped = notifier_open(agent, identity);
    if (!transport_open_with_core(&agent->transport, routers, options, &wrapped, NULL, true)) {
        const int error = errno;
        agent_delete(agent);
        errno = error;
        return NULL;
    }
    agent->core = agent->transport.core;
    notifier_attach(agent);
    agent->interruptible = interruptible;
    agent->alarm_at = agent->polling.due_at = agent->polling.flush_at = NEVER;
    agent->polling.spin = setting("POSTHASTE_SPIN_US", 0, SPIN_US);
    agent->polling.last_wait = SPIN_US;
    const int error = start_thread(&agent->thread, serve, agent);
    if (error != 0) {
        agent_delete(agent);
        errno = error;
        return NULL;
    }
    return agent;
}

void agent_stop(ph_agent* agent) {
    observer_join(agent);
    pthread_mutex_lock(&agent->lock);
    agent->closing = true;
    pthread_mutex_unlock(&agent->lock);
    poller_wake(&agent->transport.poller);
    pthread_join(agent->thread, NULL);
    agent_delete(agent);
}
