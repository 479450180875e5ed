/* SPDX-License-Identifier: BSD-3-Clause */
/* Asks all providers of a capability. */
#include <errno.h>
#include <stdlib.h>

#include "api/agent.h"

void ph_free_gathered(ph_gathered* results, size_t count) {
    for (size_t i = 0; i < count; ++i) {
        ph_free(results[i].answer);
    }
    free(results);
}

/* With the lock. After a signal the other requests are cancelled. */
static ph_error await_all(ph_agent* agent,
                          struct waiter* waiters,
                          ph_gathered* results,
                          size_t count) {
    ph_error error = PH_OK;
    for (size_t i = 0; i < count; ++i) {
        if (error != PH_OK || !waiters[i].listed) {
            waiter_remove(&waiters[i]);
        } else if (!waiter_sleep(&waiters[i])) {
            error = PH_INTERRUPTED;
        }
        ph_core_forget(agent->core, waiters[i].ticket, now_us());
        results[i].error = waiters[i].error;
        results[i].answer = waiters[i].answer;
    }
    return error;
}

ph_error ph_gather(ph_agent* agent,
                   const char* capability,
                   const void* data,
                   size_t bytes,
                   const ph_context* context,
                   int timeout_ms,
                   ph_gathered** results,
                   size_t* count) {
    const uint64_t deadline = deadline_in(timeout_ms);
    const ph_address any = ph_to_any(capability, PH_STICKY);
    ph_provider* providers = NULL;
    size_t listed = 0, asked = 0;
    *results = NULL;
    *count = 0;
    ph_error error = prepare_request(agent, &any, bytes, context);
    if (error != PH_OK ||
        (error = ph_providers(agent, capability, timeout_ms, &providers, &listed)) != PH_OK) {
        return error;
    }
    ph_gathered* const gathered = calloc(listed + 1, sizeof *gathered);
    struct waiter* const waiters = calloc(listed + 1, sizeof *waiters);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    const uint64_t timeout = deadline == NEVER ? NEVER : deadline - earlier(deadline, now);
    for (size_t i = 0; gathered != NULL && waiters != NULL && i < listed; ++i) {
        if (!same_id(&providers[i].id, &agent->core->id)) {
            const ph_address to = ph_to_provider(providers[i].id, capability);
            struct waiter* const waiter = &waiters[asked];
            *waiter =
                (struct waiter){.topic = FOR_ANSWER, .deadline = NEVER, .error = PH_NO_MEMORY};
            waiter->ticket =
                ph_core_request_in(agent->core, &to, data, bytes, context, timeout, now);
            waiter_add(agent, waiter);
            if (waiter->ticket == 0) {
                waiters_answer(agent, &(ph_event){.kind = PH_ANSWER, .error = PH_NO_MEMORY});
            }
            gathered[asked++].provider = providers[i].id;
        }
    }
    agent_work(agent, now);
    error = gathered != NULL && waiters != NULL ? await_all(agent, waiters, gathered, asked)
                                                : PH_NO_MEMORY;
    agent_work(agent, now_us());
    pthread_mutex_unlock(&agent->lock);
    free(waiters);
    free(providers);
    if (error != PH_OK) {
        ph_free_gathered(gathered, asked);
        errno = error == PH_INTERRUPTED ? EINTR : ENOMEM;
        return error;
    }
    *results = gathered;
    *count = asked;
    return PH_OK;
}
