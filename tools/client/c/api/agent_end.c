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
    agent->core->closing = agent->core->deliveries.keeps_failed = true;
    waiters_wake(agent, FOR_ROOM);
    pthread_mutex_unlock(&agent->lock);
    queue_flush_locked(agent);
    pthread_mutex_unlock(&agent->queue_lock);
    refuse_requests(agent);
}

/* Gives up what is still on its way, and begins to deregister. With the lock. */
static void give_up(ph_agent* agent, struct losses* losses) {
    struct deliveries* const all = &agent->core->deliveries;
    const uint64_t now = now_us();
    requests_cancel(agent->core, now);
    core_ended(agent->core);
    *losses = (struct losses){.count = all->lost, .error = all->lost_error};
    list_clear(&losses->kept);
    for (struct link* at; (at = list_take(&all->failed)) != NULL;) {
        list_prepend(&losses->kept, at); /* they have ended from the last to the first */
    }
    all->lost = 0;
    all->lost_error = PH_OK;
    ph_core_end(agent->core, now);
    agent_work(agent, now);
}

static void await_deregistration(ph_agent* agent, uint64_t deadline) {
    deadline = earlier(deadline, deadline_in(DEREGISTER_MS));
    while (agent->state != PH_ENDED &&
           await_despite_signals(agent, FOR_CHANGE, deadline) == PH_OK) {
    }
}

static void tell_each(const struct delivery* delivery, ph_undelivered* undelivered, void* context) {
    if ((delivery->flags & PACKED) == 0) {
        undelivered(context, &delivery->to, delivery->data, delivery->bytes, delivery->error);
        return;
    }
    for (size_t at = 0, told = 0; at < delivery->bytes && told < delivery->records;
         ++told) { /* a filler may follow */
        const size_t bytes = read16(delivery->data + at) & 0x7fff;
        at += is_batch(delivery) ? RECORD_HEAD : 2;
        undelivered(context, &delivery->to, delivery->data + at, bytes, delivery->error);
        at += bytes;
    }
}

static void tell_and_free(struct link* kept, ph_undelivered* undelivered, void* context) {
    for (struct link* at; (at = list_take(kept)) != NULL;) {
        struct delivery* const delivery = OWNER(at, struct delivery, in_core);
        if (undelivered != NULL) {
            tell_each(delivery, undelivered, context);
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
    ph_error waited = PH_OK;
    while (waited == PH_OK && !all_sent(agent)) {
        waited = await(agent, FOR_CHANGE, deadline);
    }
    struct losses losses;
    give_up(agent, &losses);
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
    const struct deliveries* const all = &agent->core->deliveries;
    begin_to_end(agent);
    pthread_mutex_lock(&agent->lock);
    uint64_t progress = all->progress, deadline = deadline_in(SILENCE_MS);
    while (!all_sent(agent) && now_us() < deadline) {
        await_despite_signals(agent, FOR_CHANGE, earlier(deadline, deadline_in(SILENCE_MS / 10)));
        if (all->progress != progress) {
            progress = all->progress;
            deadline = deadline_in(SILENCE_MS);
        }
    }
    struct losses losses;
    give_up(agent, &losses);
    await_deregistration(agent, NEVER);
    if (losses.count != 0) {
        say_losses(&agent->core->identity, &losses);
    }
    pthread_mutex_unlock(&agent->lock);
    tell_and_free(&losses.kept, NULL, NULL);
}
