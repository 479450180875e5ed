/* SPDX-License-Identifier: BSD-3-Clause */
/* Answers in parts, through an agent with a socket. */
#include <errno.h>
#include <stdlib.h>

#include "api/agent.h"

struct ph_stream {
    ph_agent* agent;
    uint64_t ticket;
    ph_error error; /* with which it has ended */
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
        return error != PH_OK ? error : PH_NO_MEMORY;
    }
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    *made = (ph_stream){
        agent,
        ph_core_stream(agent->core, &to, data, bytes, context, timeout_of(timeout_ms), now),
        PH_OK};
    agent_work(agent, now);
    pthread_mutex_unlock(&agent->lock);
    if (made->ticket == 0) {
        free(made);
        return PH_NO_MEMORY;
    }
    *stream = made;
    return PH_OK;
}

ph_error ph_next_part(ph_stream* stream, ph_message** part) {
    return ph_next_part_within(stream, -1, part);
}

ph_error ph_next_part_within(ph_stream* stream, int timeout_ms, ph_message** part) {
    ph_agent* const agent = stream->agent;
    *part = NULL;
    if (agent->sockets.forked || stream->error != PH_OK) {
        return agent->sockets.forked ? PH_FORKED : stream->error;
    }
    const uint64_t deadline = deadline_in(timeout_ms);
    pthread_mutex_lock(&agent->lock);
    ph_error error;
    while ((error = ph_core_next_part(agent->core, stream->ticket, part, now_us())) == PH_PENDING &&
           (deadline == NEVER || now_us() < deadline)) {
        struct waiter waiter = {
            .topic = FOR_ANSWER, .ticket = stream->ticket, .deadline = deadline};
        waiter_add(agent, &waiter);
        if (!waiter_sleep(&waiter)) {
            pthread_mutex_unlock(&agent->lock);
            errno = EINTR;
            return PH_INTERRUPTED;
        }
    }
    agent_work(agent, now_us());
    pthread_mutex_unlock(&agent->lock);
    stream->error = error != PH_PENDING ? error : PH_OK;
    return error;
}

void ph_close_stream(ph_stream* stream) {
    if (stream != NULL && !stream->agent->sockets.forked) {
        ph_agent* const agent = stream->agent;
        pthread_mutex_lock(&agent->lock);
        const uint64_t now = now_us();
        ph_core_forget(agent->core, stream->ticket, now);
        agent_work(agent, now);
        pthread_mutex_unlock(&agent->lock);
    }
    free(stream);
}

ph_error ph_reply_part(ph_agent* agent,
                       const ph_message* request,
                       const void* data,
                       size_t bytes,
                       const ph_header* headers) {
    if (agent->sockets.forked) {
        return PH_FORKED;
    }
    pthread_mutex_lock(&agent->lock);
    ph_error error = PH_OK;
    while (error == PH_OK && is_open(agent) && !ph_core_has_room(agent->core, request)) {
        error = await(agent, FOR_ROOM, NEVER);
    }
    /* ph_end() waits as long as messages make progress, so further parts could keep it forever. */
    error = is_open(agent) ? error : PH_CLOSED;
    if (error == PH_OK) {
        const uint64_t now = now_us();
        error = ph_core_reply_part(agent->core, request, data, bytes, headers, now);
        agent_work(agent, now);
    }
    pthread_mutex_unlock(&agent->lock);
    return error;
}
