/* SPDX-License-Identifier: BSD-3-Clause */
/* The calls of a ph_agent that wait for a provider's reply or a router's response. */
#include <errno.h>
#include <stdlib.h>

#include "frames/ids.h"
#include "host/agent/agent.h"

/* What is known about a failed request, beyond its error code. */
struct failure {
    ph_progress progress;
    ph_id provider;
    char capability[sizeof((ph_address*)NULL)->capability];
};

static thread_local struct failure last_failure;

/* Records a failure for the calling thread, and returns `error`. `detail` may be NULL. */
static ph_error note_result(ph_error error,
                            const ph_address* to,
                            const struct event_detail* detail) {
    if (error != PH_OK) {
        const enum timeout_cause cause = detail != NULL ? detail->cause : NOT_ACKED;
        last_failure = (struct failure){.progress = cause == STILL_QUEUED    ? PH_PROGRESS_QUEUED
                                                    : cause == STILL_RUNNING ? PH_PROGRESS_RUNNING
                                                                             : PH_PROGRESS_UNKNOWN};
        memcpy(last_failure.capability, to->capability, sizeof to->capability - 1);
        if (detail != NULL && !is_nil_id(&detail->key.from)) {
            last_failure.provider = detail->key.from;
        } else if (without_options(*to).addressing == TO_AGENT) {
            last_failure.provider = to->id;
        }
    }
    return error;
}

ph_progress ph_last_progress(void) {
    return last_failure.progress;
}

const char* ph_last_capability(void) {
    return last_failure.capability;
}

ph_id ph_last_provider(void) {
    return last_failure.provider;
}

/* Returns the reason why a request cannot be made. If there is none, flushes the send queue, whose
 * messages must leave first, and returns PH_OK. */
static ph_error prepare_request(ph_agent* agent,
                                const ph_address* to,
                                size_t bytes,
                                const ph_context* context) {
    const ph_error error = agent->transport.forked ? PH_FORKED : request_error(to, bytes, context);
    if (error != PH_OK || !is_open(agent)) {
        return error != PH_OK ? error : PH_CLOSED;
    }
    queue_flush(agent);
    return PH_OK;
}

/* Waits for the reply to the call that `ticket` identifies; the core enforces the timeout. The
 * caller holds the lock. Returns PH_NO_MEMORY if `ticket` is 0, which means that the call could not
 * start. `detail` may be NULL. */
static ph_error await_reply(ph_agent* agent,
                            uint64_t ticket,
                            uint64_t now,
                            ph_message** reply,
                            struct event_detail* detail) {
    if (ticket == 0) {
        return PH_NO_MEMORY;
    }
    struct waiter waiter = {
        .topic = FOR_REPLY, .ticket = ticket, .deadline = NEVER, .has_work = true};
    waiter_add(agent, &waiter);
    /* Send delayed ACKs now if their timer would probably wake this thread before the reply does.
     * The reply is expected within twice the duration of the previous wait. */
    if (now + 2 * agent->polling.last_wait > agent->core->arrivals.ack_at) {
        acks_hurry(agent->core, now);
    }
    if (!waiter_sleep(&waiter) && waiter.listed) {
        now = now_us();
        ph_core_forget(agent->core, ticket, now);
        agent_work(agent, now);
        errno = EINTR;
        return PH_INTERRUPTED;
    }
    *reply = waiter.reply;
    if (detail != NULL) {
        *detail = waiter.detail;
    }
    return waiter.error;
}

ph_error ph_request(ph_agent* agent,
                    ph_address to,
                    const void* data,
                    size_t bytes,
                    int timeout_ms,
                    ph_message** reply) {
    return ph_request_in(agent, to, data, bytes, NULL, timeout_ms, reply);
}

ph_error ph_request_traced(ph_agent* agent,
                           ph_address to,
                           const void* data,
                           size_t bytes,
                           const char* traceparent,
                           int timeout_ms,
                           ph_message** reply) {
    const ph_error error = ph_request_in(
        agent, to, data, bytes, &(ph_context){.traceparent = traceparent}, timeout_ms, reply);
    return error != PH_NOT_DELIVERED ? error : PH_NO_ANSWER;
}

ph_error ph_request_in(ph_agent* agent,
                       ph_address to,
                       const void* data,
                       size_t bytes,
                       const ph_context* context,
                       int timeout_ms,
                       ph_message** reply) {
    *reply = NULL;
    ph_error error = prepare_request(agent, &to, bytes, context);
    if (error != PH_OK) {
        return note_result(error, &to, NULL);
    }
    const uint64_t timeout = timeout_of(timeout_ms);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    const uint64_t ticket =
        ph_core_request_in(agent->core, &to, data, bytes, context, timeout, now);
    struct event_detail detail = {.cause = NOT_ACKED};
    error = await_reply(agent, ticket, now, reply, &detail);
    pthread_mutex_unlock(&agent->lock);
    return note_result(error, &to, &detail);
}

/* --- streamed replies --- */

struct ph_stream {
    ph_agent* agent;
    ph_address to;
    uint64_t ticket;
    ph_error error; /* the error that ended the stream, or PH_OK */
    struct event_detail detail;
    size_t parts;
};

ph_error ph_request_stream(ph_agent* agent,
                           ph_address to,
                           const void* data,
                           size_t bytes,
                           const ph_context* context,
                           int timeout_ms,
                           ph_stream** stream) {
    *stream = NULL;
    const ph_error error = prepare_request(agent, &to, bytes, context);
    ph_stream* const made = error == PH_OK ? malloc(sizeof *made) : NULL;
    if (made == NULL) {
        return note_result(error != PH_OK ? error : PH_NO_MEMORY, &to, NULL);
    }
    const uint64_t deadline = deadline_in(timeout_ms);
    pthread_mutex_lock(&agent->lock);
    /* The result is ignored: if there is still no room to send, the core queues the request. */
    await_room(agent, &to, PH_ACKNOWLEDGE, deadline);
    const uint64_t now = now_us();
    const uint64_t timeout = deadline != NEVER ? deadline - min_u64(deadline, now) : NEVER;
    *made =
        (ph_stream){.agent = agent,
                    .to = to,
                    .ticket = ph_core_stream(agent->core, &to, data, bytes, context, timeout, now)};
    agent_work(agent, now);
    pthread_mutex_unlock(&agent->lock);
    if (made->ticket == 0) {
        free(made);
        return note_result(PH_NO_MEMORY, &to, NULL);
    }
    *stream = made;
    return PH_OK;
}

/* Like ph_core_next_part(), and also updates the stream's error, details and part count. The caller
 * holds the lock. */
static ph_error take_part(ph_stream* stream, ph_message** part) {
    ph_core* const core = stream->agent->core;
    struct queued taken;
    if (!stream_take(core, stream->ticket, &taken, now_us())) {
        stream->detail = taken.detail;
        return PH_PENDING;
    }
    *part = taken.event.message;
    stream->detail = taken.detail;
    stream->error = taken.event.error;
    stream->parts += stream->error == PH_OK && *part != NULL ? 1 : 0;
    return stream->error;
}

size_t ph_stream_parts(const ph_stream* stream) {
    return stream->parts;
}

ph_error ph_next_part(ph_stream* stream, ph_message** part) {
    return ph_next_part_within(stream, -1, part);
}

ph_error ph_next_part_within(ph_stream* stream, int timeout_ms, ph_message** part) {
    ph_agent* const agent = stream->agent;
    *part = NULL;
    if (agent->transport.forked || stream->error != PH_OK) {
        return agent->transport.forked ? note_result(PH_FORKED, &stream->to, NULL)
                                       : note_result(stream->error, &stream->to, &stream->detail);
    }
    const uint64_t deadline = deadline_in(timeout_ms);
    pthread_mutex_lock(&agent->lock);
    ph_error error;
    while ((error = take_part(stream, part)) == PH_PENDING &&
           (deadline == NEVER || now_us() < deadline)) {
        struct waiter waiter = {.topic = FOR_REPLY, .ticket = stream->ticket, .deadline = deadline};
        waiter_add(agent, &waiter);
        if (!waiter_sleep(&waiter)) {
            pthread_mutex_unlock(&agent->lock);
            errno = EINTR;
            return note_result(PH_INTERRUPTED, &stream->to, NULL);
        }
    }
    agent_work(agent, now_us());
    pthread_mutex_unlock(&agent->lock);
    return note_result(error, &stream->to, &stream->detail);
}

void ph_close_stream(ph_stream* stream) {
    if (stream != NULL && !stream->agent->transport.forked) {
        ph_agent* const agent = stream->agent;
        pthread_mutex_lock(&agent->lock);
        const uint64_t now = now_us();
        ph_core_forget(agent->core, stream->ticket, now);
        agent_work(agent, now);
        pthread_mutex_unlock(&agent->lock);
    }
    free(stream);
}

/* --- all providers of a capability --- */

void ph_free_gathered(ph_gathered* results, size_t count) {
    for (size_t i = 0; i < count; ++i) {
        ph_free(results[i].answer);
    }
    free(results);
}

/* Moves the results of a gather call to a new array. The caller holds the lock. */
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
    return ph_gather_with_priority(
        agent, capability, data, bytes, context, PH_MESSAGE_NORMAL, timeout_ms, results, count);
}

ph_error ph_gather_with_priority(ph_agent* agent,
                                 const char* capability,
                                 const void* data,
                                 size_t bytes,
                                 const ph_context* context,
                                 ph_message_priority priority,
                                 int timeout_ms,
                                 ph_gathered** results,
                                 size_t* count) {
    const ph_address any = ph_with_priority(ph_to_any(capability, PH_STICKY), priority);
    *results = NULL;
    *count = 0;
    ph_error error = prepare_request(agent, &any, bytes, context);
    if (error != PH_OK) {
        return error;
    }
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    const uint64_t ticket = ph_core_gather_with_priority(
        agent->core, capability, data, bytes, context, priority, timeout_of(timeout_ms), now);
    ph_message* no_reply = NULL;
    if ((error = await_reply(agent, ticket, now, &no_reply, NULL)) == PH_OK) {
        error = take_results(agent->core, ticket, results, count);
    }
    ph_core_forget(agent->core, ticket, now);
    pthread_mutex_unlock(&agent->lock);
    return error;
}

/* --- the router --- */

ph_error ph_providers(ph_agent* agent,
                      const char* capability,
                      int timeout_ms,
                      ph_provider** providers,
                      size_t* count) {
    *providers = NULL;
    *count = 0;
    if (agent->transport.forked) {
        return PH_FORKED;
    }
    if (ph_to_all(capability).addressing != TO_PUBSUB) {
        return PH_INVALID;
    }
    ph_message* reply = NULL;
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    const uint64_t ticket = ph_core_providers(agent->core, capability, timeout_of(timeout_ms), now);
    ph_error error = await_reply(agent, ticket, now, &reply, NULL);
    pthread_mutex_unlock(&agent->lock);
    if (reply != NULL && reply->bytes != 0) {
        *providers = malloc(reply->bytes);
        if (*providers == NULL) {
            error = PH_NO_MEMORY;
        } else {
            memcpy(*providers, reply->data, reply->bytes);
            *count = reply->bytes / sizeof **providers;
        }
    }
    ph_free(reply);
    return error;
}

ph_error ph_tenant_of(ph_agent* agent, ph_id of, int timeout_ms, char name[PH_TENANT_BYTES]) {
    name[0] = '\0';
    if (agent->transport.forked) {
        return PH_FORKED;
    }
    ph_message* reply = NULL;
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    const uint64_t ticket = ph_core_tenant_of(agent->core, of, timeout_of(timeout_ms), now);
    const ph_error error = await_reply(agent, ticket, now, &reply, NULL);
    pthread_mutex_unlock(&agent->lock);
    if (reply != NULL) { /* the reply is the value of one TLV, so it has at most 255 bytes */
        memcpy(name, reply->data, reply->bytes);
        name[reply->bytes] = '\0';
    }
    ph_free(reply);
    return error;
}
