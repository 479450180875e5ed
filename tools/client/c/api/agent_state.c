/* SPDX-License-Identifier: BSD-3-Clause */
/* The state of an agent with a socket. */
#include "api/agent.h"

ph_error ph_on_state(ph_agent* agent, ph_state_changed* changed, void* context) {
    return agent->sockets.forked ? PH_FORKED : observer_start(agent, changed, context);
}

ph_state ph_agent_state(ph_agent* agent) {
    if (agent->sockets.forked) {
        return PH_ENDED;
    }
    pthread_mutex_lock(&agent->lock);
    const ph_state state = agent->state;
    pthread_mutex_unlock(&agent->lock);
    return state;
}

uint64_t ph_agent_missed(ph_agent* agent) {
    if (agent->sockets.forked) {
        return 0;
    }
    pthread_mutex_lock(&agent->lock);
    const uint64_t missed = ph_core_missed(agent->core);
    pthread_mutex_unlock(&agent->lock);
    return missed;
}
