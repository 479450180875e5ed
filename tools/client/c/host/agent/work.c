/* SPDX-License-Identifier: BSD-3-Clause */
/* Runs the core, and passes its events on to the application's threads. */
#include "host/agent/agent.h"

void observer_queue_state(ph_agent* agent) {
    struct observer* const observer = &agent->observer;
    if (observer->changed != NULL) {
        observer->taken += observer->added - observer->taken == STATES_MAX;
        observer->event[observer->added++ % STATES_MAX] =
            (ph_event){.state = agent->state, .error = agent->cause};
        waiters_wake(agent, FOR_STATE);
    }
}

void agent_note_messages(ph_agent* agent) {
    const bool is_ready = agent->has_taken || inbox_has_next(agent->core, FOR_HANDLERS);
    if (is_ready == agent->is_ready) {
        return;
    }
    /* Set `is_ready` before making ph_fd() readable. A thread that wakes reads the flag without the
     * lock; if it saw false, an edge-triggered loop would get no second event. */
    atomic_store(&agent->is_ready, is_ready);
    if (is_ready) {
        wakeup_set(&agent->ready);
        waiters_wake(agent, FOR_MESSAGE);
    } else {
        wakeup_clear(&agent->ready);
    }
}

static void publish_state(ph_agent* agent, const ph_event* event) {
    agent->state = event->state;
    agent->cause = event->error;
    atomic_store(&agent->ended, event->state >= PH_REFUSED);
    waiters_wake(agent, FOR_MESSAGE);
    waiters_wake(agent, FOR_ROOM);
    waiters_wake(agent, FOR_CHANGE);
    observer_queue_state(agent);
}

void agent_publish_deferred_state(ph_agent* agent) {
    if (agent->notifier.has_deferred_state) {
        agent->notifier.has_deferred_state = false;
        publish_state(agent, &agent->notifier.deferred_state);
    }
}

static void take_state(ph_agent* agent, const ph_event* event) {
    struct notifier* const notifier = &agent->notifier;
    agent_publish_deferred_state(agent); /* an earlier state that was held back goes first */
    if (event->state >= PH_REFUSED && notifier->has_thread &&
        (notifier->queued != 0 || notifier->in_callback)) {
        notifier->deferred_state = *event;
        notifier->has_deferred_state = true;
    } else {
        publish_state(agent, event);
    }
}

static void take_events(ph_agent* agent) {
    agent_note_messages(agent);
    for (struct queued queued; core_take_event(agent->core, &queued);) {
        const ph_event event = queued.event;
        if (event.kind == PH_STATE) {
            take_state(agent, &event);
        } else {
            waiters_pass_reply(agent, &event, &queued.detail);
        }
    }
}

void agent_work_without_alarm(ph_agent* agent, uint64_t now) {
    const struct output* const out = &agent->core->out;
    const bool was_blocked = out->blocked;
    const uint64_t due = transport_work(&agent->transport, now);
    take_events(agent);
    const size_t unacked_bytes = ph_core_unreported(agent->core);
    if (all_sent(agent->core) || agent->core->end.step == GIVEN_UP) {
        waiters_wake(agent, FOR_CHANGE);
    }
    atomic_store_explicit(
        &agent->full,
        unacked_bytes > UNACKED_BYTES_MAX || out->blocked || feeds_are_full(agent->core),
        memory_order_relaxed);
    if (agent->core->deliveries.has_room || (was_blocked && !out->blocked)) {
        agent->core->deliveries.has_room = false;
        waiters_wake(agent, FOR_ROOM);
    }
    atomic_store_explicit(&agent->holds_back,
                          agent->polling.flush_at != NEVER || batches_are_waiting(agent->core),
                          memory_order_relaxed);
    agent->polling.due_at = min_u64(due, waiters_due(agent, now));
}

void agent_work(ph_agent* agent, uint64_t now) {
    agent_work_without_alarm(agent, now);
    alarm_update(agent, now);
}

void hurry_acks(ph_agent* agent) {
    if (!all_sent(agent->core)) {
        const uint64_t now = now_us();
        feeds_hurry(agent->core, now);
        retained_replies_hurry(agent->core, now);
        agent_work(agent, now);
    }
}

uint64_t agent_read(ph_agent* agent) {
    struct polling* const polling = &agent->polling;
    if (polling->reader != NULL || !allows_grace(agent)) {
        return now_us();
    }
    polling->callers_read = true;
    const int before = hold_cancel();
    const uint64_t now = transport_read(&agent->transport);
    allow_cancel(before);
    polling->grace_until = now + GRACE_US;
    return now;
}
