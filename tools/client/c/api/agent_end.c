/* SPDX-License-Identifier: BSD-3-Clause */
/* Shutdown of a ph_agent: each accepted message is delivered, or the application is told. */
#include <errno.h>
#include <stdio.h>

#include "host/agent/agent.h"

enum {
    /* Longest wait of ph_leave() for ph_drain(), so that a silent router cannot delay serving the
     * queued requests. */
    DRAIN_MS = 1000,
    /* Longest wait for deregistration. A provider may have to fail over to another router first. */
    DEREGISTER_MS = 4000,
};

struct losses {
    size_t count;
    ph_error error;
    bool never_acks;  /* a destination seems to send no ACKs at all */
    struct link kept; /* deliveries that failed during the shutdown */
};

static void return_requests_in(ph_core* core, struct stored_list* list, uint64_t now) {
    struct stored_list kept = {NULL, NULL};
    while (list->first != NULL) {
        struct stored* const stored = list->first;
        list->first = stored->next;
        stored->next = NULL;
        if (ph_wants_reply(&stored->message)) {
            request_return(core, &stored->message, stored->block->capability[0] != 0, now);
            ph_free(&stored->message);
        } else {
            stored_append(&kept, &(struct stored_list){stored, stored});
        }
    }
    *list = kept;
}

/* Gives back the queued requests that the application has not received, so that they move to
 * another provider or fail at once. */
static void return_requests(ph_agent* agent) {
    pthread_mutex_lock(&agent->taking);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    struct stored_list rest = inbox_take_all(agent->core);
    stored_append(&agent->taken, &rest);
    return_requests_in(agent->core, &agent->taken, now);
    agent->has_taken = agent->taken.first != NULL;
    agent_work(agent, now);
    pthread_mutex_unlock(&agent->lock);
    pthread_mutex_unlock(&agent->taking);
}

/* Stops accepting messages, from the application and from other agents. */
static void begin_to_end(ph_agent* agent) {
    pthread_mutex_lock(&agent->queue_lock);
    pthread_mutex_lock(&agent->lock);
    atomic_store(&agent->ending, true);
    closing_begin(agent->core);
    waiters_wake(agent, FOR_ROOM);
    pthread_mutex_unlock(&agent->lock);
    queue_flush_locked(agent);
    pthread_mutex_unlock(&agent->queue_lock);
    return_requests(agent);
}

/* Waits until the core has delivered or abandoned all messages in flight, and has begun to
 * deregister. The caller holds the lock. Returns PH_INTERRUPTED if a signal ended the wait. */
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
    *losses = (struct losses){
        .count = all->lost, .error = all->lost_error, .never_acks = agent->core->plain.never_acks};
    list_clear(&losses->kept);
    for (struct link* at; (at = list_take(&all->failed)) != NULL;) {
        list_prepend(&losses->kept, at); /* `failed` is newest first, so this reverses it */
    }
    all->lost = 0;
    all->lost_error = PH_OK;
    agent_work(agent, now_us());
    return waited;
}

static void await_deregistration(ph_agent* agent, uint64_t deadline) {
    deadline = min_u64(deadline, deadline_in(DEREGISTER_MS));
    while (agent->state != PH_ENDED &&
           await_despite_signals(agent, FOR_CHANGE, deadline) == PH_OK) {
    }
}

static void tell_and_free(struct link* kept, ph_undelivered* undelivered, void* context) {
    for (struct link* at; (at = list_take(kept)) != NULL;) {
        struct delivery* const delivery = CONTAINER_OF(at, struct delivery, in_core);
        struct records records = records_of(delivery);
        for (struct record record; undelivered != NULL && next_record(&records, &record);) {
            undelivered(context, &delivery->to, record.data, record.bytes, delivery->error);
        }
        delivery_delete(delivery);
    }
}

ph_error ph_finish(ph_agent* agent, int timeout_ms, ph_undelivered* undelivered, void* context) {
    if (agent->transport.forked) {
        return PH_FORKED;
    }
    const uint64_t deadline = deadline_in(timeout_ms);
    begin_to_end(agent);
    pthread_mutex_lock(&agent->lock);
    struct losses losses;
    const ph_error waited = deliver(agent, timeout_of(timeout_ms), UNTIL_DEADLINE, &losses);
    await_deregistration(agent, waited == PH_OK ? deadline : 0);
    notifier_flush(agent);
    pthread_mutex_unlock(&agent->lock);
    tell_and_free(&losses.kept, undelivered, context);
    if (waited == PH_INTERRUPTED) {
        errno = EINTR;
        return waited;
    }
    return losses.error;
}

static void warn(ph_agent* agent, ph_error error, const char* text) {
    pthread_mutex_lock(&agent->lock);
    identity_warn(&agent->core->identity, error, "%s", text);
    notifier_flush(agent);
    pthread_mutex_unlock(&agent->lock);
}

static void say_losses(ph_agent* agent, const struct losses* losses) {
    char text[256];
    snprintf(text,
             sizeof text,
             "the agent was closed, and %zu of its messages %s not acknowledged: %s%s",
             losses->count,
             losses->count == 1 ? "was" : "were",
             ph_error_text(losses->error),
             losses->never_acks ? "; a receiver that sends no ACKs needs PH_UNACKNOWLEDGED" : "");
    warn(agent, losses->error, text);
}

static void say_unread(ph_agent* agent, size_t count) {
    char text[128];
    snprintf(text,
             sizeof text,
             "the agent was closed with %zu acknowledged message%s unread",
             count,
             count == 1 ? "" : "s");
    warn(agent, PH_CLOSED, text);
}

void ph_end(ph_agent* agent) {
    if (agent->transport.forked) {
        return;
    }
    begin_to_end(agent);
    pthread_mutex_lock(&agent->lock);
    struct losses losses;
    deliver(agent, NEVER, WHILE_PROGRESS, &losses);
    await_deregistration(agent, NEVER);
    notifier_flush(agent);
    pthread_mutex_unlock(&agent->lock);
    if (losses.count != 0) {
        say_losses(agent, &losses);
    }
    tell_and_free(&losses.kept, NULL, NULL);
}

void ph_close(ph_agent* agent) {
    if (agent->transport.forked) {
        /* Do not free the agent: another thread may have been changing it during fork(). */
        wakeup_close(&agent->ready);
        return;
    }
    ph_end(agent);
    const size_t unread = ph_agent_unread(agent);
    if (unread != 0) {
        say_unread(agent, unread);
    }
    agent_stop(agent);
}

/* --- a provider's exit that fails no request --- */

/* Makes the core refuse new messages. Draining alone does not stop senders that address the agent
 * by its id, or that have a route from before the drain. */
static void refuse_new_messages(ph_agent* agent) {
    pthread_mutex_lock(&agent->lock);
    agent->core->leaving = true;
    /* Lift the limit on running handlers (0: none), since no other thread is left to finish a
     * request and make room for the queued ones. */
    ph_core_set_slots(agent->core, 0);
    agent_note_messages(agent);
    pthread_mutex_unlock(&agent->lock);
}

/* Passes each queued message to `serve`. Returns PH_NO_ANSWER if some are left at the deadline. */
static ph_error serve_all(ph_agent* agent, uint64_t deadline, ph_serve* serve, void* context) {
    for (ph_message* message; now_us() < deadline && (message = ph_receive(agent, 0)) != NULL;
         ph_free(message)) {
        serve(context, agent, message);
    }
    return agent->is_ready ? PH_NO_ANSWER : PH_OK;
}

static void suggest_handover(ph_agent* agent) {
    pthread_mutex_lock(&agent->lock);
    bool has_requests = agent->core->backlog.jobs != 0;
    const bool hands_over = agent->core->handover.is_active;
    pthread_mutex_unlock(&agent->lock);
    pthread_mutex_lock(&agent->taking);
    for (const struct stored* each = agent->taken.first; each != NULL; each = each->next) {
        has_requests |= ph_wants_reply(&each->message);
    }
    pthread_mutex_unlock(&agent->taking);
    if (has_requests && !hands_over) {
        warn(agent,
             PH_NO_ANSWER,
             "ph_leave() timed out with requests still queued; call ph_hand_over() first to move "
             "conversations to other providers");
    }
}

ph_error ph_leave(ph_agent* agent, int timeout_ms, ph_serve* serve, void* context) {
    const uint64_t deadline = deadline_in(timeout_ms);
    ph_error error = ph_drain(agent, ms_until(min_u64(deadline, deadline_in(DRAIN_MS))));
    if (error != PH_FORKED && error != PH_INTERRUPTED) {
        refuse_new_messages(agent);
        error = serve_all(agent, deadline, serve, context);
    }
    if (error == PH_NO_ANSWER) {
        suggest_handover(agent);
    }
    const ph_error lost =
        ph_finish(agent, error == PH_INTERRUPTED ? 0 : ms_until(deadline), NULL, NULL);
    ph_close(agent);
    error = error != PH_OK ? error : lost;
    errno = error == PH_INTERRUPTED ? EINTR : errno;
    return error;
}
