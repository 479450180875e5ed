/* SPDX-License-Identifier: BSD-3-Clause */
/* Opening and deleting an agent with a socket. */
#include <errno.h>
#include <stdlib.h>

#include "api/agent.h"
#include "host/credentials.h"

void agent_delete(ph_agent* agent) {
    process_remove(agent);
    transport_close(&agent->transport);
    if (agent->core != NULL) {
        ph_core_delete(agent->core);
    }
    for (ph_message* message; (message = stored_take(&agent->inbox)) != NULL;) {
        ph_free(message);
    }
    for (ph_message* message; (message = stored_take(&agent->taken)) != NULL;) {
        ph_free(message);
    }
    polling_close(agent);
    close_fd(&agent->ready);
    free(agent->stage.bytes);
    pthread_mutex_destroy(&agent->lock);
    pthread_mutex_destroy(&agent->taking);
    pthread_mutex_destroy(&agent->staging);
    free(agent);
    process_buffers_release();
}

static void stop(ph_agent* agent) {
    observer_join(agent);
    pthread_mutex_lock(&agent->lock);
    agent->closing = true;
    pthread_mutex_unlock(&agent->lock);
    signal_fd(agent->wake);
    pthread_join(agent->thread, NULL);
    agent_delete(agent);
}

/* Returns 0 or an errno. */
static int open_parts(ph_agent* agent,
                      const char* routers,
                      const ph_options* options,
                      const ph_identity* identity,
                      const ph_key* key) {
    agent->core = core_open(options, identity, key, 1, now_us()); /* the transport counts them */
    if (agent->core == NULL) {
        return EINVAL;
    }
    if (!polling_open(agent, routers, options != NULL ? options->port : 0)) {
        return errno;
    }
    process_add(agent);
    return 0;
}

ph_agent* agent_new(const char* routers,
                    const ph_options* options,
                    const ph_identity* identity,
                    const ph_key* key) {
    ph_agent* const agent = calloc(1, sizeof *agent);
    if (agent == NULL) {
        return NULL;
    }
    process_buffers_hold();
    agent->alarm_at = NEVER;
    agent->wake = agent->ready = -1;
    agent->polling.set = agent->polling.alarm = -1;
    pthread_mutex_init(&agent->lock, NULL);
    pthread_mutex_init(&agent->taking, NULL);
    pthread_mutex_init(&agent->staging, NULL);
    const int error = open_parts(agent, routers, options, identity, key);
    if (error != 0) {
        agent_delete(agent);
        errno = error;
        return NULL;
    }
    return agent;
}

/* Returns 0 or an errno. */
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
        identity_notify(
            &agent->core->identity,
            full,
            "not registered in time: %s; the router is full, and has named a later time",
            ph_error_text(full));
    }
    pthread_mutex_unlock(&agent->lock);
    if (state >= PH_REFUSED) {
        return cause == PH_INVALID ? EINVAL : cause == PH_ID_IN_USE ? EADDRINUSE : EACCES;
    }
    if (waited == PH_INTERRUPTED) {
        return EINTR;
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
    ph_agent* const agent = agent_new(routers, options, identity, NULL);
    if (agent == NULL) {
        return NULL;
    }
    agent->interruptible = interruptible;
    int error = start_thread(&agent->thread, serve, agent);
    if (error != 0) {
        agent_delete(agent);
    } else if ((error = await_registration(agent)) != 0) {
        stop(agent);
    } else {
        return agent;
    }
    errno = error;
    return NULL;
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

void ph_close(ph_agent* agent) {
    if (agent->forked) {
        close_fd(&agent->ready); /* the memory stays: the parent may have been changing it */
        return;
    }
    ph_end(agent);
    stop(agent);
}

ph_id ph_agent_id(const ph_agent* agent) {
    return ph_core_id(agent->core);
}

/* Without it, an agent saves a descriptor, and two system calls for each message. */
static void open_ready(ph_agent* agent) {
    pthread_mutex_lock(&agent->lock);
    if (agent->ready < 0) {
        const bool has_messages = agent->inbox.first != NULL || atomic_load(&agent->has_taken);
        agent->ready = eventfd(has_messages ? 1 : 0, EFD_NONBLOCK | EFD_CLOEXEC);
        atomic_store(&agent->polled, agent->ready >= 0);
        polling_recall(agent);
    }
    pthread_mutex_unlock(&agent->lock);
}

int ph_fd(const ph_agent* agent) {
    if (agent->forked) {
        return -1;
    }
    if (!atomic_load(&agent->polled)) {
        open_ready((ph_agent*)agent);
    }
    return atomic_load(&agent->polled) ? agent->ready : -1;
}
