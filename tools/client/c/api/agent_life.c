/* SPDX-License-Identifier: BSD-3-Clause */
/* Opening a ph_agent, and reading its id, state, counters and descriptor. */
#include <errno.h>

#include "host/agent/agent.h"

/* ph_open() waits for OPEN_MS, or for ADDRESS_MS per router address if that is longer. ADDRESS_MS
 * exceeds the 1 s after which the agent gives up on a silent address. */
enum { OPEN_MS = 10000, ADDRESS_MS = 1250 };

/* Waits for the first registration. Returns 0 or an errno value. */
static int await_registration(ph_agent* agent) {
    const uint64_t begun = now_us();
    ph_error waited = PH_OK;
    pthread_mutex_lock(&agent->lock);
    while (agent->state == PH_NEW && waited == PH_OK) {
        const uint64_t round = (uint64_t)agent->core->registration.routers * ADDRESS_MS;
        waited = await(agent, FOR_CHANGE, begun + (round > OPEN_MS ? round : OPEN_MS) * MS);
    }
    const ph_state state = agent->state;
    const ph_error cause = agent->cause, refusal = agent->core->registration.refusal;
    const ph_error full = agent->core->registration.retry_after.refusal;
    if (state == PH_NEW && waited != PH_INTERRUPTED && full != PH_OK) {
        identity_notify(&agent->core->identity,
                        full,
                        "not registered in time: %s; the router is full and asked to retry later",
                        ph_error_text(full));
    }
    const bool awaits_names = transport_awaits_names(&agent->transport);
    notifier_flush(agent);
    pthread_mutex_unlock(&agent->lock);
    if (state >= PH_REFUSED) {
        return cause == PH_INVALID ? EINVAL : cause == PH_ID_IN_USE ? EADDRINUSE : EACCES;
    }
    if (waited == PH_INTERRUPTED) {
        return EINTR;
    }
    if (awaits_names) {
        return EINVAL;
    }
    if (state == PH_NEW && refusal == PH_CONFLICT) {
        return EADDRINUSE;
    }
    if (state == PH_NEW) {
        return refusal == PH_OK || is_for_a_while(refusal) || full != PH_OK ? ETIMEDOUT : EACCES;
    }
    return 0;
}

static ph_agent* open_agent(const char* routers,
                            const ph_options* options,
                            const ph_identity* identity,
                            bool interruptible) {
    ph_agent* const agent = agent_start(routers, options, identity, interruptible);
    const int error = agent != NULL ? await_registration(agent) : 0;
    if (error != 0) {
        agent_stop(agent);
        errno = error;
        return NULL;
    }
    return agent;
}

ph_agent* ph_open(const char* routers, const ph_options* options) {
    return open_agent(routers, options, NULL, false);
}

ph_agent* ph_open_as(const char* routers, const ph_options* options, const ph_identity* identity) {
    return open_agent(routers, options, identity, false);
}

ph_agent* ph_open_interruptible(const char* routers, const ph_options* options) {
    return open_agent(routers, options, NULL, true);
}

ph_agent* ph_open_as_interruptible(const char* routers,
                                   const ph_options* options,
                                   const ph_identity* identity) {
    return open_agent(routers, options, identity, true);
}

ph_id ph_agent_id(const ph_agent* agent) {
    return ph_core_id(agent->core);
}

uint64_t ph_conversation(const ph_agent* agent, const char* name) {
    return ph_core_conversation(agent->core, name);
}

ph_error ph_on_state(ph_agent* agent, ph_state_changed* changed, void* context) {
    return agent->transport.forked ? PH_FORKED : observer_start(agent, changed, context);
}

ph_state ph_agent_state(ph_agent* agent) {
    if (agent->transport.forked) {
        return PH_ENDED;
    }
    pthread_mutex_lock(&agent->lock);
    const ph_state state = agent->state;
    pthread_mutex_unlock(&agent->lock);
    return state;
}

static uint64_t read_counter(ph_agent* agent, uint64_t (*counter)(const ph_core*)) {
    if (agent->transport.forked) {
        return 0;
    }
    pthread_mutex_lock(&agent->lock);
    const uint64_t count = counter(agent->core);
    pthread_mutex_unlock(&agent->lock);
    return count;
}

uint64_t ph_agent_missed(ph_agent* agent) {
    return read_counter(agent, ph_core_missed);
}

uint64_t ph_agent_outages(ph_agent* agent) {
    return read_counter(agent, ph_core_outages);
}

static uint64_t count_unread(const ph_core* core) {
    return ph_core_unread(core);
}

size_t ph_agent_unread(ph_agent* agent) {
    if (agent->transport.forked) {
        return 0;
    }
    pthread_mutex_lock(&agent->taking);
    const size_t count = count_acknowledged(agent->taken.first) + read_counter(agent, count_unread);
    pthread_mutex_unlock(&agent->taking);
    return count;
}

/* Opens the descriptor of ph_fd() on first use. An agent that never calls ph_fd() thus saves a
 * descriptor, and two system calls per message. */
static void open_ready(ph_agent* agent) {
    pthread_mutex_lock(&agent->lock);
    if (agent->ready.fd < 0 && wakeup_open(&agent->ready)) {
        if (agent->is_ready) {
            wakeup_set(&agent->ready);
        }
        agent->core->inbox.is_polled = true;
        atomic_store(&agent->polled, true);
        end_grace(agent);
    }
    pthread_mutex_unlock(&agent->lock);
}

int ph_fd(const ph_agent* agent) {
    if (agent->transport.forked) {
        return -1;
    }
    if (!atomic_load(&agent->polled)) {
        open_ready((ph_agent*)agent);
    }
    return atomic_load(&agent->polled) ? agent->ready.fd : -1;
}
