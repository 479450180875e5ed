/* SPDX-License-Identifier: BSD-3-Clause */
/* A provider's exit that fails no request. */
#include <errno.h>

#include "api/agent.h"

enum { DRAIN_MS = 1000 }; /* a silent router must not hold up the requests that have come */

static int ms_until(uint64_t deadline) {
    const uint64_t now = now_us();
    return deadline == NEVER ? -1 : deadline > now ? (int)((deadline - now + MS - 1) / MS) : 0;
}

/* Senders may address the agent by its id, or have a route from before the drain. */
static void refuse_new_messages(ph_agent* agent) {
    pthread_mutex_lock(&agent->lock);
    agent->core->leaving = true;
    pthread_mutex_unlock(&agent->lock);
}

/* PH_NO_ANSWER: messages were left at the deadline. */
static ph_error serve_all(ph_agent* agent, uint64_t deadline, ph_serve* serve, void* context) {
    for (ph_message* message; (message = ph_receive(agent, 0)) != NULL; ph_free(message)) {
        if (now_us() >= deadline) {
            if (ph_wants_reply(message)) {
                ph_fail_with(agent, message, "the agent was closed", "closed");
            }
            ph_free(message);
            return PH_NO_ANSWER;
        }
        serve(context, agent, message);
    }
    return PH_OK;
}

ph_error ph_leave(ph_agent* agent, int timeout_ms, ph_serve* serve, void* context) {
    const uint64_t deadline = deadline_in(timeout_ms);
    ph_error error = ph_drain(agent, ms_until(earlier(deadline, deadline_in(DRAIN_MS))));
    if (error != PH_FORKED && error != PH_INTERRUPTED) {
        refuse_new_messages(agent);
        error = serve_all(agent, deadline, serve, context);
    }
    const ph_error lost =
        ph_finish(agent, error == PH_INTERRUPTED ? 0 : ms_until(deadline), NULL, NULL);
    ph_close(agent);
    error = error != PH_OK ? error : lost;
    errno = error == PH_INTERRUPTED ? EINTR : errno;
    return error;
}
