/* SPDX-License-Identifier: BSD-3-Clause */
/* Asks all providers of a capability. */
#include <stdlib.h>

#include "api/agent.h"

void ph_free_gathered(ph_gathered* results, size_t count) {
    for (size_t i = 0; i < count; ++i) {
        ph_free(results[i].answer);
    }
    free(results);
}

/* With the lock. */
static ph_error take_results(ph_core* core, uint64_t ticket, ph_gathered** results, size_t* count) {
    *results = calloc(gather_count(core, ticket) + 1, sizeof **results);
    while (*results != NULL && ph_core_next_gathered(core, ticket, &(*results)[*count])) {
        ++*count;
    }
    return *results != NULL ? PH_OK : PH_NO_MEMORY;
}

ph_error ph_gather(ph_agent* agent,
                   const char* capability,
                   const void* data,
                   size_t bytes,
                   const ph_context* context,
                   int timeout_ms,
                   ph_gathered** results,
                   size_t* count) {
    const ph_address any = ph_to_any(capability, PH_STICKY);
    *results = NULL;
    *count = 0;
    ph_error error = prepare_request(agent, &any, bytes, context);
    if (error != PH_OK) {
        return error;
    }
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    const uint64_t ticket =
        ph_core_gather(agent->core, capability, data, bytes, context, timeout_of(timeout_ms), now);
    ph_message* no_answer = NULL;
    if ((error = await_answer(agent, ticket, now, &no_answer)) == PH_OK) {
        error = take_results(agent->core, ticket, results, count);
    }
    ph_core_forget(agent->core, ticket, now);
    pthread_mutex_unlock(&agent->lock);
    return error;
}
