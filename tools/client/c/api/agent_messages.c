/* SPDX-License-Identifier: BSD-3-Clause */
/* Sending, receiving and replying through a ph_agent, in the application's threads. */
#include <errno.h>

#include "host/agent/agent.h"

/* Limit on messages moved at once from the core's inbox to agent->taken, for ph_receive(). */
enum { TAKEN_MAX = 2048 };

/* Applies backpressure: waits while too much is in flight to `to`. The caller holds no lock, so
 * other threads continue. Returns PH_OK, or the reason why nothing can be sent. */
static ph_error prepare_send(ph_agent* agent, const ph_address* to, ph_flags flags) {
    if (agent->transport.forked) {
        return PH_FORKED;
    }
    ph_error error = PH_OK;
    if (atomic_load_explicit(&agent->full, memory_order_relaxed)) {
        pthread_mutex_lock(&agent->lock);
        error = await_room(agent, to, flags, NEVER);
        pthread_mutex_unlock(&agent->lock);
    }
    return is_open(agent) ? error : PH_CLOSED;
}

ph_error ph_send(ph_agent* agent, ph_address to, const void* data, size_t bytes, ph_flags flags) {
    const ph_error error = prepare_send(agent, &to, flags);
    return error != PH_OK ? error : queue_send(agent, &to, data, bytes, flags);
}

ph_error ph_publish(ph_agent* agent, const char* topic, const void* data, size_t bytes) {
    return ph_send(agent, ph_to_all(topic), data, bytes, PH_ONCE);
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
    ph_error error = prepare_send(agent, &to, flags);
    if (error != PH_OK) {
        return error;
    }
    queue_flush(agent);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    error = is_open(agent) ? ph_core_send_in(agent->core, &to, data, bytes, context, flags, now)
                           : PH_CLOSED;
    agent_work(agent, now);
    pthread_mutex_unlock(&agent->lock);
    return error;
}

ph_error ph_flush(ph_agent* agent, int timeout_ms) {
    if (agent->transport.forked) {
        return PH_FORKED;
    }
    const uint64_t deadline = deadline_in(timeout_ms);
    send_held_back(agent);
    pthread_mutex_lock(&agent->lock);
    hurry_acks(agent);
    ph_error waited = PH_OK;
    while (waited == PH_OK && !all_sent(agent->core)) {
        waited = await(agent, FOR_CHANGE, deadline);
    }
    if (waited == PH_NO_ANSWER && throttle_is_recent(agent->core, now_us())) {
        waited = PH_LIMITED_NO_ANSWER;
    }
    const ph_error error = waited == PH_INTERRUPTED ? waited : ph_core_failure(agent->core);
    pthread_mutex_unlock(&agent->lock);
    return error != PH_OK ? error : waited;
}

/* Returns the next queued message, or NULL. Takes agent->lock only to refill agent->taken and after
 * emptying it. */
static ph_message* take_any(ph_agent* agent) {
    if (!agent->is_ready) {
        return NULL;
    }
    pthread_mutex_lock(&agent->taking);
    ph_message* message = stored_take(&agent->taken);
    if (agent->taken.first == NULL) {
        pthread_mutex_lock(&agent->lock);
        if (message == NULL) {
            agent->taken = inbox_take(agent->core, FOR_HANDLERS, TAKEN_MAX, now_us());
            slots_occupy(agent->core, agent->taken.first);
            message = stored_take(&agent->taken);
        }
        if (agent->taken.first == NULL) {
            inbox_settle(agent->core, FOR_HANDLERS);
        }
        agent->has_taken = agent->taken.first != NULL;
        agent_note_messages(agent);
        pthread_mutex_unlock(&agent->lock);
    }
    pthread_mutex_unlock(&agent->taking);
    if (message != NULL && block_of(message)->job != NULL) {
        block_of(message)->job->handler_thread = (uintptr_t)pthread_self();
    }
    return message;
}

/* Returns the next message or NULL, skipping requests whose callers have given up. If the
 * application uses ph_fd() and `timeout_ms` is not 0, the last queued message is never skipped,
 * because ph_receive() must not block after ph_fd() was readable. */
static ph_message* take(ph_agent* agent, int timeout_ms) {
    const bool polls =
        timeout_ms != 0 && atomic_load_explicit(&agent->polled, memory_order_relaxed);
    ph_message* message;
    while ((message = take_any(agent)) != NULL && block_of(message)->job != NULL &&
           ph_remaining_ms(message) == 0 && (!polls || agent->is_ready)) {
        pthread_mutex_lock(&agent->lock);
        count_discard(block_of(message)->job, now_us());
        pthread_mutex_unlock(&agent->lock);
        ph_free(message);
    }
    return message;
}

int ph_remaining_ms(const ph_message* request) {
    return ms_until(ph_core_deadline(request));
}

/* Receives with a timeout of 0. If the agent's thread has left the socket to the application's
 * threads (`callers_read`), this call reads it. Otherwise the agent's thread may have acknowledged
 * a message without having set `is_ready` yet, and taking the lock waits until it has. */
static ph_message* take_without_waiting(ph_agent* agent) {
    pthread_mutex_lock(&agent->lock);
    if (agent->polling.callers_read) {
        agent_work(agent, agent_read(agent));
    }
    pthread_mutex_unlock(&agent->lock);
    return take(agent, 0);
}

ph_message* ph_receive(ph_agent* agent, int timeout_ms) {
    if (agent->transport.forked) {
        errno = ESHUTDOWN;
        return NULL;
    }
    ph_message* message = take(agent, timeout_ms);
    if (message != NULL) {
        return message;
    }
    const uint64_t deadline = deadline_in(timeout_ms);
    if (timeout_ms == 0) {
        message = take_without_waiting(agent);
    } else {
        send_held_back(agent);
    }
    ph_error waited = timeout_ms != 0 ? PH_OK : PH_NO_ANSWER;
    while (message == NULL && waited == PH_OK) {
        pthread_mutex_lock(&agent->lock);
        while (!agent->is_ready && waited == PH_OK) {
            waited = agent->state < PH_REFUSED ? await(agent, FOR_MESSAGE, deadline) : PH_CLOSED;
        }
        pthread_mutex_unlock(&agent->lock);
        message = take(agent, timeout_ms);
    }
    if (message == NULL && atomic_load(&agent->ended)) {
        errno = ESHUTDOWN;
    } else if (message == NULL) {
        errno = waited == PH_INTERRUPTED ? EINTR : ETIMEDOUT;
    }
    return message;
}

/* Called after a reply; sends the core's output. If replies come in quick succession and more
 * messages await ph_receive(), it delays the output by up to LINGER_US to send them together. */
static void send_or_linger(ph_agent* agent, uint64_t now) {
    const bool follows = now - agent->replied_at < LINGER_US / 2;
    agent->replied_at = now;
    if (follows && agent->is_ready && now + LINGER_US / 2 < agent->polling.due_at) {
        atomic_store_explicit(&agent->holds_back, true, memory_order_relaxed);
        wake_at(agent, now + LINGER_US);
    } else {
        agent_work(agent, now);
    }
}

static ph_error send_reply(ph_agent* agent,
                           const ph_message* request,
                           const void* data,
                           size_t bytes,
                           const ph_header* headers,
                           uint8_t performative) {
    if (agent->transport.forked) {
        return PH_FORKED;
    }
    queue_flush(agent);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    const ph_error error =
        reply_start(agent->core, request, data, bytes, headers, performative, now);
    send_or_linger(agent, now);
    pthread_mutex_unlock(&agent->lock);
    return error;
}

ph_error ph_reply(ph_agent* agent, const ph_message* request, const void* data, size_t bytes) {
    return send_reply(agent, request, data, bytes, NULL, INFORM);
}

ph_error ph_reply_with(ph_agent* agent,
                       const ph_message* request,
                       const void* data,
                       size_t bytes,
                       const ph_header* headers) {
    return send_reply(agent, request, data, bytes, headers, INFORM);
}

ph_error ph_fail(ph_agent* agent, const ph_message* request, const char* reason) {
    return ph_fail_with(agent, request, reason, NULL);
}

ph_error ph_fail_with(ph_agent* agent,
                      const ph_message* request,
                      const char* reason,
                      const char* code) {
    const ph_header headers[] = {{code != NULL && code[0] != 0 ? PH_CODE_HEADER : NULL, code}, {0}};
    return send_reply(agent, request, reason, strlen(reason), headers, FAILURE);
}

ph_error ph_reply_part(ph_agent* agent,
                       const ph_message* request,
                       const void* data,
                       size_t bytes,
                       const ph_header* headers) {
    if (agent->transport.forked) {
        return PH_FORKED;
    }
    pthread_mutex_lock(&agent->lock);
    ph_error error = PH_OK;
    while (error == PH_OK && is_open(agent) && !ph_core_has_room(agent->core, request)) {
        struct job* const job = block_of(request)->job;
        job_block(agent->core, job, job->handler_thread == (uintptr_t)pthread_self());
        /* Run the core soon, so that it checks whether this blocked handler holds up the queued
         * messages of other senders. */
        if (agent->is_ready) {
            wake_at(agent, now_us() + MS);
        }
        error = await(agent, FOR_ROOM, NEVER);
    }
    /* Refuse reply parts during shutdown. ph_end() waits as long as messages make progress, so an
     * endless stream would keep it from returning. */
    error = is_open(agent) ? error : PH_CLOSED;
    if (error == PH_OK) {
        const uint64_t now = now_us();
        error = ph_core_reply_part(agent->core, request, data, bytes, headers, now);
        agent_work(agent, now);
    }
    pthread_mutex_unlock(&agent->lock);
    return error;
}
