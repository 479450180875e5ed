/* SPDX-License-Identifier: BSD-3-Clause */
/* Scatter-gather. A gathering queries the providers of a capability, and sends each a request. */
#include <stdlib.h>

#include "protocol/calls/calls.h"
#include "protocol/common/common.h"

/* One call within a gathering (scatter-gather call): the query for the providers, or the request to
 * one provider. */
struct member_call {
    struct entry entry;
    struct gathering* gathering;
    uint64_t ticket; /* 0 once the call has ended */
    ph_id provider;
    struct queued* result; /* a finished request's outcome, until the application takes it */
};

struct gathering {
    struct entry entry; /* in core->gatherings.all, keyed by the ticket of its query */
    struct link link;
    struct member_call query;
    struct member_call* requests; /* one per provider, in the order of the query's result */
    size_t count, open, taken;
    ph_address to;
    uint64_t ticket, deadline;
    struct call call;
    const uint8_t* data;
    size_t bytes;
    ph_header headers[]; /* followed by the request's data and the copied strings */
};

static const char* copy_text(char** at, const char* text) {
    const size_t bytes = strlen(text) + 1;
    *at += bytes;
    return memcpy(*at - bytes, text, bytes);
}

/* Allocates a gathering with a copy of the data, headers and traceparent. NULL if memory runs
 * out. */
static struct gathering* gathering_new(const void* data, size_t bytes, const struct call* call) {
    const ph_header* const headers = call->context.headers;
    const char* const trace = call->context.traceparent != NULL ? call->context.traceparent : "";
    size_t count = 0;
    while (headers != NULL && headers[count].name != NULL) {
        ++count;
    }
    const size_t texts = strlen(trace) + 1 + (count != 0 ? headers_bytes(headers) : 0);
    struct gathering* const made =
        malloc(sizeof *made + (count + 1) * sizeof *headers + bytes + texts);
    if (made == NULL) {
        return NULL;
    }
    char* at = (char*)(made->headers + count + 1);
    *made = (struct gathering){.call = *call, .data = (uint8_t*)at, .bytes = bytes};
    at = (char*)write_bytes(at, data, bytes);
    for (size_t i = 0; i < count; ++i) {
        made->headers[i].name = copy_text(&at, headers[i].name);
        made->headers[i].value = copy_text(&at, headers[i].value);
    }
    made->headers[count] = (ph_header){0};
    made->call.context.headers = made->headers;
    made->call.context.traceparent = copy_text(&at, trace);
    return made;
}

/* Indexes `call` by the ticket that next_ticket() will return next, so that its result can be
 * matched to the gathering. Do this before starting the call, because the call may end at once. */
static void expect(ph_core* core, struct member_call* call, struct gathering* gathering) {
    call->gathering = gathering;
    call->ticket = core->coming_ticket;
    table_add_number(&core->gatherings.calls, &call->entry, call->ticket);
}

static void expect_no_longer(ph_core* core, struct member_call* call) {
    table_remove(&core->gatherings.calls, &call->entry);
    call->ticket = 0;
}

static void gathering_delete(ph_core* core, struct gathering* gathering) {
    for (size_t i = gathering->taken; i < gathering->count; ++i) {
        assert(gathering->requests[i].ticket == 0);
        if (gathering->requests[i].result != NULL) {
            ph_free(gathering->requests[i].result->event.message);
            free(gathering->requests[i].result);
        }
    }
    table_remove(&core->gatherings.all, &gathering->entry);
    list_remove(&gathering->link);
    free(gathering->requests);
    free(gathering);
}

static struct gathering* gathering_find(const ph_core* core, uint64_t ticket) {
    struct entry* const found = table_find_number(&core->gatherings.all, ticket);
    return found != NULL ? CONTAINER_OF(found, struct gathering, entry) : NULL;
}

uint64_t gather_start(ph_core* core,
                      const ph_address* to,
                      const void* data,
                      size_t bytes,
                      const struct call* call,
                      uint64_t now) {
    struct gathering* const gathering = gathering_new(data, bytes, call);
    if (gathering == NULL) {
        return 0;
    }
    expect(core, &gathering->query, gathering);
    gathering->to = *to;
    gathering->ticket = gathering->query.ticket;
    gathering->deadline = add_saturating(now, call->timeout);
    table_add_number(&core->gatherings.all, &gathering->entry, gathering->ticket);
    list_append(&core->gatherings.list, &gathering->link);
    const uint64_t ticket = providers_start(core, to, 0, call->timeout, now);
    if (ticket == 0) {
        expect_no_longer(core, &gathering->query);
        gathering_delete(core, gathering);
    }
    return ticket;
}

uint64_t ph_core_gather(ph_core* core,
                        const char* capability,
                        const void* data,
                        size_t bytes,
                        const ph_context* context,
                        uint64_t timeout,
                        uint64_t now) {
    return ph_core_gather_with_priority(
        core, capability, data, bytes, context, PH_MESSAGE_NORMAL, timeout, now);
}

uint64_t ph_core_gather_with_priority(ph_core* core,
                                      const char* capability,
                                      const void* data,
                                      size_t bytes,
                                      const ph_context* context,
                                      ph_message_priority priority,
                                      uint64_t timeout,
                                      uint64_t now) {
    const ph_address to = ph_with_priority(ph_to_any(capability, PH_STICKY), priority);
    const struct call call = call_of(context, timeout);
    return request_error(&to, bytes, context) == PH_OK
               ? gather_start(core, &to, data, bytes, &call, now)
               : 0;
}

/* Sends the request to each listed provider except this agent. Returns false if memory runs out. */
static bool ask_each(ph_core* core, struct gathering* gathering, const ph_message* list) {
    const size_t listed = list->bytes / sizeof(ph_provider);
    if ((gathering->requests = calloc(listed + 1, sizeof *gathering->requests)) == NULL) {
        return false;
    }
    const uint64_t deadline = gathering->deadline;
    gathering->call.timeout = deadline == NEVER ? NEVER : deadline - min_u64(deadline, core->now);
    for (size_t i = 0; i < listed; ++i) {
        struct member_call* const request = &gathering->requests[gathering->count];
        memcpy(&request->provider, list->data + i * sizeof(ph_provider), sizeof(ph_id));
        if (same_id(&request->provider, &core->id)) {
            continue;
        }
        const ph_address to =
            ph_with_priority(ph_to_provider(request->provider, gathering->to.capability),
                             priority_in(&gathering->to));
        /* Flush before expect(), which predicts the request's ticket: sending a batch may use up
         * tickets. */
        batches_send_to(core, &to.id);
        expect(core, request, gathering);
        ++gathering->count;
        ++gathering->open;
        if (request_start(
                core, &to, gathering->data, gathering->bytes, &gathering->call, core->now) == 0) {
            expect_no_longer(core, request);
            --gathering->open;
        }
    }
    return true;
}

/* Handles the result of a gathering's query or of one of its requests. Takes ownership of
 * `event`. */
static void take_reply(ph_core* core, struct member_call* call, struct queued* event) {
    struct gathering* const gathering = call->gathering;
    expect_no_longer(core, call);
    if (call != &gathering->query) {
        call->result = event;
        if (--gathering->open == 0) {
            core_event(core, &(ph_event){.kind = PH_ANSWER, .ticket = gathering->ticket});
        }
        return;
    }
    if (event->event.error == PH_OK) {
        ph_message* const list = event->event.message;
        event->event.message = NULL;
        event->event.error = ask_each(core, gathering, list) ? PH_OK : PH_NO_MEMORY;
        ph_free(list);
    }
    if (gathering->open != 0) {
        free(event);
        return;
    }
    if (event->event.error != PH_OK) {
        gathering_delete(core, gathering);
    }
    events_append(&core->events, event);
}

bool gatherings_due(ph_core* core) {
    const bool has_replies = core->gatherings.replies.first != NULL;
    for (struct queued* event; (event = events_take(&core->gatherings.replies)) != NULL;) {
        struct entry* const found = table_find_number(&core->gatherings.calls, event->event.ticket);
        if (found != NULL) {
            take_reply(core, CONTAINER_OF(found, struct member_call, entry), event);
        } else { /* the application has forgotten the gathering */
            ph_free(event->event.message);
            free(event);
        }
    }
    return has_replies;
}

size_t gather_count(const ph_core* core, uint64_t ticket) {
    const struct gathering* const gathering = gathering_find(core, ticket);
    return gathering != NULL ? gathering->count : 0;
}

bool gather_take(ph_core* core, uint64_t ticket, struct queued* result) {
    struct gathering* const gathering = gathering_find(core, ticket);
    if (gathering == NULL || gathering->query.ticket != 0 || gathering->open != 0) {
        return false;
    }
    if (gathering->taken == gathering->count) {
        gathering_delete(core, gathering);
        return false;
    }
    struct member_call* const request = &gathering->requests[gathering->taken++];
    *result = request->result != NULL
                  ? *request->result
                  : (struct queued){.event = {.kind = PH_ANSWER, .error = PH_NO_MEMORY}};
    result->detail.key.from = request->provider;
    free(request->result);
    return true;
}

bool ph_core_next_gathered(ph_core* core, uint64_t ticket, ph_gathered* result) {
    struct queued taken;
    if (!gather_take(core, ticket, &taken)) {
        return false;
    }
    *result = (ph_gathered){taken.detail.key.from, taken.event.error, taken.event.message};
    return true;
}

static void forget_call(ph_core* core, struct member_call* call) {
    if (call->ticket != 0) {
        request_forget(core, call->ticket);
        expect_no_longer(core, call);
    }
}

static void forget(ph_core* core, struct gathering* gathering) {
    forget_call(core, &gathering->query);
    for (size_t i = 0; i < gathering->count; ++i) {
        forget_call(core, &gathering->requests[i]);
    }
    gathering_delete(core, gathering);
}

void ph_core_forget(ph_core* core, uint64_t ticket, uint64_t now) {
    core->now = now;
    struct gathering* const gathering = gathering_find(core, ticket);
    if (gathering != NULL) {
        forget(core, gathering);
    } else {
        request_forget(core, ticket);
    }
}

void gatherings_close(ph_core* core) {
    for (struct link* at; (at = list_take(&core->gatherings.list)) != NULL;) {
        forget(core, CONTAINER_OF(at, struct gathering, link));
    }
    free(core->gatherings.all.buckets);
    free(core->gatherings.calls.buckets);
}
