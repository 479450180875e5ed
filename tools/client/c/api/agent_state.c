/* SPDX-License-Identifier: BSD-3-Clause */
/* Tells the program of the agent's state. A thread of its own does it, so the program's function
 * may take its time and use the agent. */
#include <errno.h>

#include "api/agent.h"

void observer_tell(ph_agent* agent) {
    struct observer* const observer = &agent->observer;
    if (observer->changed != NULL) {
        observer->taken += observer->added - observer->taken == STATES_MAX;
        observer->event[observer->added++ % STATES_MAX] =
            (ph_event){.state = agent->state, .error = agent->cause};
        waiters_wake(agent, FOR_STATE);
    }
}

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
        pthread_mutex_unlock(&agent->lock);
        observer->changed(observer->context, event.state, event.error);
        pthread_mutex_lock(&agent->lock);
    }
    pthread_mutex_unlock(&agent->lock);
    return NULL;
}

void observer_join(ph_agent* agent) {
    if (agent->observer.changed != NULL) {
        pthread_mutex_lock(&agent->lock);
        agent->observer.ends = true;
        waiters_wake(agent, FOR_STATE);
        pthread_mutex_unlock(&agent->lock);
        pthread_join(agent->observer.thread, NULL);
    }
}

ph_error ph_on_state(ph_agent* agent, ph_state_changed* changed, void* context) {
    if (agent->forked) {
        return PH_FORKED;
    }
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
        observer_tell(agent);
    }
    pthread_mutex_unlock(&agent->lock);
    return error;
}

ph_state ph_agent_state(ph_agent* agent) {
    if (agent->forked) {
        return PH_ENDED;
    }
    pthread_mutex_lock(&agent->lock);
    const ph_state state = agent->state;
    pthread_mutex_unlock(&agent->lock);
    return state;
}

uint64_t ph_agent_missed(ph_agent* agent) {
    if (agent->forked) {
        return 0;
    }
    pthread_mutex_lock(&agent->lock);
    const uint64_t missed = ph_core_missed(agent->core);
    pthread_mutex_unlock(&agent->lock);
    return missed;
}
