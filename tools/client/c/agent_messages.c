/* SPDX-License-Identifier: BSD-3-Clause */
/* How the threads of a program send and receive messages through an agent with a socket. */
#include <errno.h>

#include "agent.h"

static bool is_open(ph_agent* agent) {
    return !atomic_load(&agent->ended) && !atomic_load(&agent->ending);
}

/* Waits while very much is on its way. Without any lock, so that all else goes on. Returns why no
 * message can be sent. */
static ph_error await_room(ph_agent* agent) {
    if (agent->forked) {
        return PH_FORKED;
    }
    ph_error error = PH_OK;
    if (atomic_load(&agent->full)) {
        pthread_mutex_lock(&agent->lock);
        while (error == PH_OK && atomic_load(&agent->full) && is_open(agent)) {
            error = await(agent, FOR_ROOM, NEVER);
        }
        pthread_mutex_unlock(&agent->lock);
    }
    return is_open(agent) ? error : PH_CLOSED;
}

ph_error await_answer(ph_agent* agent, uint64_t ticket, uint64_t now, ph_message** answer) {
    if (ticket == 0) {
        return PH_NO_MEMORY;
    }
    struct waiter waiter = {.topic = FOR_ANSWER, .ticket = ticket, .deadline = NEVER};
    waiter_add(agent, &waiter);
    settle(agent, now);
    if (!waiter_sleep(&waiter) && waiter.listed) {
        now = now_us();
        ph_core_forget(agent->core, ticket, now);
        settle(agent, now);
        errno = EINTR;
        return PH_INTERRUPTED;
    }
    *answer = waiter.answer;
    return waiter.error;
}

ph_error ph_request(ph_agent* agent,
                    ph_address to,
                    const void* data,
                    size_t bytes,
                    int timeout_ms,
                    ph_message** answer) {
    return ph_request_in(agent, to, data, bytes, NULL, timeout_ms, answer);
}

ph_error ph_request_traced(ph_agent* agent,
                           ph_address to,
                           const void* data,
                           size_t bytes,
                           const char* traceparent,
                           int timeout_ms,
                           ph_message** answer) {
    return ph_request_in(
        agent, to, data, bytes, &(ph_context){.traceparent = traceparent}, timeout_ms, answer);
}

ph_error ph_request_in(ph_agent* agent,
                       ph_address to,
                       const void* data,
                       size_t bytes,
                       const ph_context* context,
                       int timeout_ms,
                       ph_message** answer) {
    *answer = NULL;
    if (agent->forked) {
        return PH_FORKED;
    }
    struct trace trace;
    if (!trace_from_text(&trace, context != NULL ? context->traceparent : NULL)) {
        return PH_INVALID;
    }
    if (message_error(&to, bytes) != PH_OK || to.addressing == TO_ALL) {
        return to.addressing == TO_ALL ? PH_INVALID : message_error(&to, bytes);
    }
    if (!is_open(agent)) {
        return PH_CLOSED;
    }
    unstage_all(agent);
    const uint64_t timeout = timeout_of(timeout_ms);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    const uint64_t ticket =
        ph_core_request_in(agent->core, &to, data, bytes, context, timeout, now);
    const ph_error error = await_answer(agent, ticket, now, answer);
    pthread_mutex_unlock(&agent->lock);
    return error;
}

/* The thread sends what is left in the stage soon. */
static void wake_soon(ph_agent* agent, uint64_t now) {
    pthread_mutex_lock(&agent->lock);
    wake_at(agent, now + STAGE_US);
    pthread_mutex_unlock(&agent->lock);
}

/* Adds a message to the stage. False: there is no room, or the stage is for others. */
static bool put_on_stage(
    struct stage* stage, const ph_address* to, const void* data, size_t bytes, ph_flags flags) {
    const uint32_t length = (uint32_t)bytes;
    /* What may be refused goes to the core at once. */
    if (to->addressing != TO_AGENT || bytes > STAGE_BYTES / 8 ||
        stage->used + sizeof length + bytes > STAGE_BYTES || flags != stage->flags ||
        !same_id(&to->id, &stage->to.id)) {
        return false;
    }
    memcpy(stage->bytes + stage->used, &length, sizeof length);
    if (bytes != 0) {
        memcpy(stage->bytes + stage->used + sizeof length, data, bytes);
    }
    stage->used += sizeof length + bytes;
    return true;
}

ph_error ph_send(ph_agent* agent, ph_address to, const void* data, size_t bytes, ph_flags flags) {
    struct stage* const stage = &agent->stage;
    ph_error error = await_room(agent);
    if (error != PH_OK) {
        return error;
    }
    pthread_mutex_lock(&agent->staging);
    const bool open = is_open(agent);
    if (!open || (stage->used != 0 && put_on_stage(stage, &to, data, bytes, flags))) {
        pthread_mutex_unlock(&agent->staging);
        return open ? PH_OK : PH_CLOSED;
    }
    const uint64_t now = now_us();
    error = unstage(agent);
    stage->to = to;
    stage->flags = flags;
    /* A single message does not wait. */
    if (error == PH_OK && now - stage->sent_at < STAGE_US &&
        put_on_stage(stage, &to, data, bytes, flags)) {
        wake_soon(agent, now);
    } else if (error == PH_OK) {
        pthread_mutex_lock(&agent->lock);
        error = ph_core_send(agent->core, &to, data, bytes, flags, now);
        settle(agent, now);
        pthread_mutex_unlock(&agent->lock);
    }
    stage->sent_at = now;
    pthread_mutex_unlock(&agent->staging);
    return error;
}

ph_error ph_send_traced(ph_agent* agent,
                        ph_address to,
                        const void* data,
                        size_t bytes,
                        const char* traceparent,
                        ph_flags flags) {
    return ph_send_in(agent, to, data, bytes, &(ph_context){.traceparent = traceparent}, flags);
}

ph_error ph_send_in(ph_agent* agent,
                    ph_address to,
                    const void* data,
                    size_t bytes,
                    const ph_context* context,
                    ph_flags flags) {
    ph_error error = await_room(agent);
    if (error != PH_OK) {
        return error;
    }
    unstage_all(agent);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    error = is_open(agent) ? ph_core_send_in(agent->core, &to, data, bytes, context, flags, now)
                           : PH_CLOSED;
    settle(agent, now);
    pthread_mutex_unlock(&agent->lock);
    return error;
}

ph_error ph_flush(ph_agent* agent, int timeout_ms) {
    if (agent->forked) {
        return PH_FORKED;
    }
    const uint64_t deadline = deadline_in(timeout_ms);
    unstage_all(agent);
    pthread_mutex_lock(&agent->lock);
    ph_error waited = PH_OK;
    while (waited == PH_OK && !all_sent(agent)) {
        waited = await(agent, FOR_CHANGE, deadline);
    }
    const ph_error error = waited == PH_INTERRUPTED ? waited : ph_core_failure(agent->core);
    pthread_mutex_unlock(&agent->lock);
    return error != PH_OK ? error : waited;
}

/* A message that has come. */
static ph_message* take(ph_agent* agent) {
    pthread_mutex_lock(&agent->taking);
    if (agent->taken.first == NULL) {
        pthread_mutex_lock(&agent->lock);
        stored_append(&agent->taken, &agent->inbox);
        agent->core->inbox_bytes = 0;
        atomic_store(&agent->has_taken, agent->taken.first != NULL);
        pthread_mutex_unlock(&agent->lock);
    }
    ph_message* const message = stored_take(&agent->taken);
    if (message != NULL && agent->taken.first == NULL) {
        atomic_store(&agent->has_taken, false);
        pthread_mutex_lock(&agent->lock);
        if (agent->inbox.first == NULL) {
            clear_fd(agent->ready);
        }
        pthread_mutex_unlock(&agent->lock);
    }
    pthread_mutex_unlock(&agent->taking);
    return message;
}

ph_message* ph_receive(ph_agent* agent, int timeout_ms) {
    if (agent->forked) {
        errno = ESHUTDOWN;
        return NULL;
    }
    ph_message* message = take(agent);
    const uint64_t deadline = message == NULL ? deadline_in(timeout_ms) : 0;
    ph_error waited = timeout_ms != 0 ? PH_OK : PH_NO_ANSWER;
    while (message == NULL && waited == PH_OK) {
        pthread_mutex_lock(&agent->lock);
        while (agent->inbox.first == NULL && !atomic_load(&agent->has_taken) && waited == PH_OK) {
            waited = agent->state < PH_REFUSED ? await(agent, FOR_MESSAGE, deadline) : PH_CLOSED;
        }
        pthread_mutex_unlock(&agent->lock);
        message = take(agent);
    }
    if (message == NULL && atomic_load(&agent->ended)) {
        errno = ESHUTDOWN;
    } else if (message == NULL) {
        errno = waited == PH_INTERRUPTED ? EINTR : ETIMEDOUT;
    }
    return message;
}

static ph_error answer(
    ph_agent* agent, const ph_message* request, const void* data, size_t bytes, bool failed) {
    if (agent->forked) {
        return PH_FORKED;
    }
    unstage_all(agent);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    const ph_error error = ph_core_reply(agent->core, request, data, bytes, failed, now);
    settle(agent, now);
    pthread_mutex_unlock(&agent->lock);
    return error;
}

ph_error ph_reply(ph_agent* agent, const ph_message* request, const void* data, size_t bytes) {
    return answer(agent, request, data, bytes, false);
}

ph_error ph_fail(ph_agent* agent, const ph_message* request, const char* reason) {
    return answer(agent, request, reason, strlen(reason), true);
}

static void refuse_requests_in(ph_core* core, struct stored_list* list, uint64_t now) {
    static const char kReason[] = "the agent was closed";
    struct stored_list kept = {NULL, NULL};
    while (list->first != NULL) {
        struct stored* const stored = list->first;
        list->first = stored->next;
        stored->next = NULL;
        if (ph_wants_reply(&stored->message)) {
            ph_core_reply(core, &stored->message, kReason, sizeof kReason - 1, true, now);
            ph_free(&stored->message);
        } else {
            stored_append(&kept, &(struct stored_list){stored, stored});
        }
    }
    *list = kept;
}

void refuse_requests(ph_agent* agent) {
    pthread_mutex_lock(&agent->taking);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    refuse_requests_in(agent->core, &agent->taken, now);
    refuse_requests_in(agent->core, &agent->inbox, now);
    atomic_store(&agent->has_taken, agent->taken.first != NULL);
    if (agent->taken.first == NULL && agent->inbox.first == NULL) {
        clear_fd(agent->ready);
    }
    settle(agent, now);
    pthread_mutex_unlock(&agent->lock);
    pthread_mutex_unlock(&agent->taking);
}
