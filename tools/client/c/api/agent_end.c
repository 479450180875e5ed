/* SPDX-License-Identifier: BSD-3-Clause */
/* Ending an agent with a socket: what it has accepted is delivered, or the program is told. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/agent.h"

struct losses {
    size_t count;
    ph_error error;
    struct link kept; /* those that failed while the agent ended */
};

/* From now on the agent takes no messages, from the program or from others. */
static void begin_to_end(ph_agent* agent) {
    pthread_mutex_lock(&agent->queue_lock);
    pthread_mutex_lock(&agent->lock);
    atomic_store(&agent->ending, true);
    closing_begin(agent->core);
    waiters_wake(agent, FOR_ROOM);
    pthread_mutex_unlock(&agent->lock);
    queue_flush_locked(agent);
    pthread_mutex_unlock(&agent->queue_lock);
    refuse_requests(agent);
}

/* Waits until the core has given up what is still on its way, and has begun to deregister. With the
 * lock. Returns PH_INTERRUPTED if a signal has cut that short. */
static ph_error deliver(ph_agent* agent,
                        uint64_t timeout,
                        enum closing_wait wait,
                        struct losses* losses) {
    struct deliveries* const all = &agent->core->deliveries;
    ph_error waited = PH_OK;
    closing_deliver(agent->core, timeout, wait, now_us());
    agent_work(agent, now_us());
    while (waited == PH_OK && agent->core->end.step != GIVEN_UP) {
        waited = wait == UNTIL_DEADLINE ? await(agent, FOR_CHANGE, NEVER)
                                        : await_despite_signals(agent, FOR_CHANGE, NEVER);
    }
    closing_give_up(agent->core, now_us());
    *losses = (struct losses){.count = all->lost, .error = all->lost_error};
    list_clear(&losses->kept);
    for (struct link* at; (at = list_take(&all->failed)) != NULL;) {
        list_prepend(&losses->kept, at); /* they have ended from the last to the first */
    }
    all->lost = 0;
    all->lost_error = PH_OK;
    agent_work(agent, now_us());
    return waited;
}

static void await_deregistration(ph_agent* agent, uint64_t deadline) {
    deadline = earlier(deadline, deadline_in(DEREGISTER_MS));
    while (agent->state != PH_ENDED &&
           await_despite_signals(agent, FOR_CHANGE, deadline) == PH_OK) {
    }
}

static void tell_and_free(struct link* kept, ph_undelivered* undelivered, void* context) {
    for (struct link* at; (at = list_take(kept)) != NULL;) {
        struct delivery* const delivery = OWNER(at, struct delivery, in_core);
        struct records records = records_of(delivery);
        for (struct record record; undelivered != NULL && next_record(&records, &record);) {
            undelivered(context, &delivery->to, record.data, record.bytes, delivery->error);
        }
        delivery_delete(delivery);
    }
}

ph_error ph_finish(ph_agent* agent, int timeout_ms, ph_undelivered* undelivered, void* context) {
    if (agent->sockets.forked) {
        return PH_FORKED;
    }
    const uint64_t deadline = deadline_in(timeout_ms);
    begin_to_end(agent);
    pthread_mutex_lock(&agent->lock);
    struct losses losses;
    const ph_error waited = deliver(agent, timeout_of(timeout_ms), UNTIL_DEADLINE, &losses);
    await_deregistration(agent, waited == PH_OK ? deadline : 0);
    pthread_mutex_unlock(&agent->lock);
    tell_and_free(&losses.kept, undelivered, context);
    if (waited == PH_INTERRUPTED) {
        errno = EINTR;
        return waited;
    }
    return losses.error;
}

static void say_losses(const struct identity* identity, const struct losses* losses) {
    char text[160];
    snprintf(text,
             sizeof text,
             "the agent was closed, and %zu of its messages %s not acknowledged: %s",
             losses->count,
             losses->count == 1 ? "was" : "were",
             ph_error_text(losses->error));
    if (identity->host.notify != NULL) {
        identity_notify(identity, losses->error, "%s", text);
    } else {
        fprintf(stderr, "posthaste: %s\n", text);
    }
}

void ph_end(ph_agent* agent) {
    if (agent->sockets.forked) {
        return;
    }
    begin_to_end(agent);
    pthread_mutex_lock(&agent->lock);
    struct losses losses;
    deliver(agent, NEVER, WHILE_PROGRESS, &losses);
    await_deregistration(agent, NEVER);
    if (losses.count != 0) {
        say_losses(&agent->core->identity, &losses);
    }
    pthread_mutex_unlock(&agent->lock);
    tell_and_free(&losses.kept, NULL, NULL);
}
