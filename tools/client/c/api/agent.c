/* SPDX-License-Identifier: BSD-3-Clause */
/* An agent with a socket. A thread serves it, so that the registration lasts while the program does
 * something else. */
#include "api/agent.h"

static void take_events(ph_agent* agent) {
    struct stored_list* const arrived = &agent->core->messages;
    if (arrived->first != NULL) {
        if (agent->inbox.first == NULL) {
            signal_fd(agent->ready);
            waiters_wake(agent, FOR_MESSAGE);
        }
        stored_append(&agent->inbox, arrived);
    }
    ph_event event;
    while (ph_core_event(agent->core, &event)) {
        if (event.kind == PH_STATE) {
            agent->state = event.state;
            agent->cause = event.error;
            atomic_store(&agent->ended, event.state >= PH_REFUSED);
            waiters_wake(agent, FOR_MESSAGE);
            waiters_wake(agent, FOR_ROOM);
            waiters_wake(agent, FOR_CHANGE);
            observer_tell(agent);
        } else {
            waiters_answer(agent, &event);
        }
    }
}

void work(ph_agent* agent, uint64_t now) {
    const struct output* const out = &agent->core->out;
    const bool was_blocked = out->blocked;
    const uint64_t due = transport_work(&agent->transport, now);
    take_events(agent);
    const size_t on_the_way = ph_core_unreported(agent->core);
    if (all_sent(agent)) {
        waiters_wake(agent, FOR_CHANGE);
    }
    atomic_store_explicit(
        &agent->full, on_the_way > ON_THE_WAY_MAX || out->blocked, memory_order_relaxed);
    if (agent->core->deliveries.has_room || (was_blocked && !out->blocked)) {
        agent->core->deliveries.has_room = false;
        waiters_wake(agent, FOR_ROOM);
    }
    atomic_store_explicit(&agent->holds_back,
                          agent->polling.stage_at != NEVER ||
                              !list_is_empty(&agent->core->deliveries.packing) ||
                              !list_is_empty(&agent->core->deliveries.batches),
                          memory_order_relaxed);
    agent->polling.due_at = earlier(due, waiters_due(agent, now));
}

void settle(ph_agent* agent, uint64_t now) {
    work(agent, now);
    polling_plan(agent, now);
}

ph_error unstage(ph_agent* agent) {
    struct stage* const stage = &agent->stage;
    ph_error error = PH_OK;
    if (stage->used == 0) {
        return PH_OK;
    }
    pthread_mutex_lock(&agent->lock);
    /* The sender of a stream takes the reports itself. */
    const bool streams = stage->used > STAGE_BYTES / 2 && ph_core_unreported(agent->core) != 0;
    const uint64_t now = streams ? read_in_passing(agent) : now_us();
    for (size_t at = 0; at < stage->used;) {
        uint32_t bytes;
        memcpy(&bytes, stage->bytes + at, sizeof bytes);
        at += sizeof bytes;
        const ph_error refusal =
            ph_core_send(agent->core, &stage->to, stage->bytes + at, bytes, stage->flags, now);
        if (refusal != PH_OK && stage->flags == PH_ACKNOWLEDGE) {
            deliveries_lost(agent->core, 1, refusal);
        }
        error = error != PH_OK ? error : refusal;
        at += bytes;
    }
    stage->used = 0;
    agent->polling.stage_at = NEVER;
    settle(agent, now);
    pthread_mutex_unlock(&agent->lock);
    return error;
}

static void send_stage(ph_agent* agent, uint64_t now) {
    /* If another thread has the stage now, it is looked at again soon. */
    agent->polling.stage_at = now + STAGE_US;
    pthread_mutex_unlock(&agent->lock);
    if (pthread_mutex_trylock(&agent->staging) == 0) {
        unstage(agent);
        pthread_mutex_unlock(&agent->staging);
    }
    pthread_mutex_lock(&agent->lock);
}

void* serve(void* argument) {
    ph_agent* const agent = argument;
    pthread_mutex_lock(&agent->lock);
    while (!agent->closing) {
        const uint64_t now = now_us();
        if (now >= agent->polling.stage_at) {
            send_stage(agent, now);
        } else {
            settle(agent, now);
            polling_sleep(agent);
        }
    }
    pthread_mutex_unlock(&agent->lock);
    return NULL;
}

void unstage_all(ph_agent* agent) {
    pthread_mutex_lock(&agent->staging);
    unstage(agent);
    pthread_mutex_unlock(&agent->staging);
}
