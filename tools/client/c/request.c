/* SPDX-License-Identifier: BSD-3-Clause */
/* Requests and their answers. */
#include <stdlib.h>

#include "internal.h"

/* A request whose answer is awaited. */
struct request {
    struct request* next; /* with the same hash */
    uint64_t conversation, number;
    uint64_t deadline;
    bool any; /* whoever has the capability may answer; otherwise only this agent */
    ph_id agent;
};

static struct request** find(ph_core* core, uint64_t number) {
    struct request** at = &core->requests[number % REQUEST_BUCKETS];
    while (*at != NULL && (*at)->number != number) {
        at = &(*at)->next;
    }
    return at;
}

/* Ends a request with an error or an answer. */
static void end(ph_core* core, struct request** at, ph_error error, ph_message* answer) {
    struct request* const request = *at;
    const ph_event event = {
        .kind = PH_ANSWER, .ticket = request->number, .error = error, .message = answer};
    *at = request->next;
    free(request);
    core_event(core, &event);
}

void request_failed(ph_core* core, uint64_t number, ph_error error) {
    struct request** const at = find(core, number);
    if (*at != NULL) {
        end(core, at, error, NULL);
    }
}

bool request_answered(ph_core* core, ph_message* message, uint64_t now) {
    struct request** const at = find(core, message->number);
    const struct request* const request = *at;
    if (request == NULL || request->conversation != message->conversation ||
        !(request->any || same_id(&request->agent, &message->from))) {
        return false;
    }
    const ph_error error = message->performative == FAILURE ? PH_FAILED : PH_OK;
    end(core, at, error, message);
    /* The answer says that the request has arrived. */
    struct delivery* const delivery =
        delivery_find(core, message->conversation, message->number, NULL);
    if (delivery != NULL && !delivery->flying) {
        delivery->deadline = 0; /* it ends when its turn comes */
    } else if (delivery != NULL) {
        delivery_finish(core, delivery, PH_OK, now);
    }
    return true;
}

uint64_t ph_core_request(ph_core* core,
                         const ph_address* to,
                         const void* data,
                         size_t bytes,
                         uint64_t timeout,
                         uint64_t now) {
    return ph_core_request_in(core, to, data, bytes, NULL, timeout, now);
}

uint64_t ph_core_request_traced(ph_core* core,
                                const ph_address* to,
                                const void* data,
                                size_t bytes,
                                const char* traceparent,
                                uint64_t timeout,
                                uint64_t now) {
    return ph_core_request_in(
        core, to, data, bytes, &(ph_context){.traceparent = traceparent}, timeout, now);
}

uint64_t ph_core_request_in(ph_core* core,
                            const ph_address* to,
                            const void* data,
                            size_t bytes,
                            const ph_context* context,
                            uint64_t timeout,
                            uint64_t now) {
    const ph_context given = context != NULL ? *context : (ph_context){0};
    struct trace trace;
    if (!trace_from_text(&trace, given.traceparent)) {
        return 0;
    }
    if (message_error(to, bytes) != PH_OK || to->addressing == TO_ALL) {
        return 0;
    }
    struct request* const request = malloc(sizeof *request);
    struct delivery* const delivery = request != NULL ? delivery_new(to, data, bytes) : NULL;
    if (delivery == NULL) {
        free(request);
        return 0;
    }
    const uint64_t ticket = next_ticket(core);
    delivery->conversation = given.conversation != 0 ? given.conversation : random_id(core);
    delivery->number = ticket;
    delivery->performative = REQUEST;
    delivery->timeout = timeout;
    delivery->trace = trace;
    struct request** const bucket = &core->requests[ticket % REQUEST_BUCKETS];
    *request = (struct request){.next = *bucket,
                                .conversation = delivery->conversation,
                                .number = ticket,
                                .deadline = later(now, timeout),
                                .any = to->addressing != TO_AGENT,
                                .agent = to->id};
    *bucket = request;
    if (request->deadline < core->requests_check_at) {
        core->requests_check_at = request->deadline;
    }
    if (core->ended) {
        end(core, bucket, PH_CLOSED, NULL);
        free(delivery);
    } else {
        delivery_start(core, delivery, now);
    }
    return ticket;
}

void ph_core_forget(ph_core* core, uint64_t ticket, uint64_t now) {
    struct request** const at = find(core, ticket);
    struct request* const request = *at;
    if (request != NULL) {
        *at = request->next;
        delivery_abandon(core, request->conversation, ticket, now);
        free(request);
    } else {
        query_forget(core, ticket);
    }
}

ph_error ph_core_reply(ph_core* core,
                       const ph_message* request,
                       const void* data,
                       size_t bytes,
                       bool failed,
                       uint64_t now) {
    const ph_address to = ph_to_agent(request->from);
    if (core->ended) {
        return PH_CLOSED;
    }
    if (bytes > MESSAGE_MAX) {
        return PH_TOO_LARGE;
    }
    struct delivery* const delivery = delivery_new(&to, data, bytes);
    if (delivery == NULL) {
        return PH_NO_MEMORY;
    }
    arrivals_replied(core, request);
    delivery->conversation = request->conversation;
    delivery->number = request->number;
    delivery->performative = failed ? FAILURE : INFORM;
    delivery_start(core, delivery, now);
    return PH_OK;
}

/* Ends the requests whose time is over; with the time NEVER all, since the agent is closed. */
uint64_t requests_due(ph_core* core, uint64_t now) {
    if (now < core->requests_check_at) {
        return core->requests_check_at;
    }
    core->requests_check_at = NEVER;
    for (unsigned i = 0; i < REQUEST_BUCKETS; ++i) {
        for (struct request** at = &core->requests[i]; *at != NULL;) {
            const struct request* const request = *at;
            if (now >= request->deadline) {
                const uint64_t conversation = request->conversation, number = request->number;
                end(core, at, now == NEVER ? PH_CLOSED : PH_NO_ANSWER, NULL);
                delivery_abandon(core, conversation, number, now);
                continue;
            }
            if (request->deadline < core->requests_check_at) {
                core->requests_check_at = request->deadline;
            }
            at = &(*at)->next;
        }
    }
    return core->requests_check_at;
}
