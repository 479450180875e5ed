/* SPDX-License-Identifier: BSD-3-Clause */
/* The program's requests: their start, the parts of their answers, and their cancellation. */
#include "protocol/calls/calls.h"
#include "protocol/common/common.h"
#include "protocol/deliveries/deliveries.h"
#include "protocol/transport/transport.h"

static const uint64_t kCancel = 5000 * MS; /* for how long a cancellation is repeated */

ph_error ph_core_next_part(ph_core* core, uint64_t ticket, ph_message** part, uint64_t now) {
    struct stream* const stream = stream_find(core, ticket);
    *part = stream != NULL ? stored_take(&stream->parts) : NULL;
    if (*part != NULL) {
        --stream->count;
        stream->bytes -= (*part)->bytes;
        if (stream->refused.flags != 0 && stream->count <= PARTS_MAX / 2 &&
            stream->bytes <= PART_BYTES_MAX / 2) {
            report(core, &stream->refused, READY, NULL, 0, 0, now);
            stream->refused.flags = 0;
        }
        return PH_OK;
    }
    if (stream == NULL || !stream->ended) {
        return stream == NULL ? PH_OK : PH_PENDING;
    }
    const ph_error error = stream->error;
    const ph_message* const answer = stream->answer;
    if (answer != NULL && (error != PH_OK || answer->bytes + block_of(answer)->header_bytes != 0)) {
        *part = stream->answer;
        stream->answer = NULL;
    }
    stream_delete(core, stream);
    return error;
}

ph_error request_error(const ph_address* to, size_t bytes, const ph_context* context) {
    struct trace trace;
    if (to->addressing == TO_ALL ||
        (context != NULL &&
         (!trace_from_text(&trace, context->traceparent) || !headers_are_valid(context->headers) ||
          (unsigned)context->repeat > PH_IF_SILENT))) {
        return PH_INVALID;
    }
    return message_error(to, bytes);
}

enum kind { PLAIN, TRACED, IN_PARTS };

static uint64_t start_request(ph_core* core,
                              const ph_address* to,
                              const void* data,
                              size_t bytes,
                              const ph_context* context,
                              uint64_t timeout,
                              enum kind kind,
                              uint64_t now) {
    const ph_context given = context != NULL ? *context : (ph_context){0};
    const bool in_parts = kind == IN_PARTS;
    if (request_error(to, bytes, context) != PH_OK) {
        return 0;
    }
    packs_send_to(core, &to->id, now);
    const uint64_t ticket = next_ticket(core);
    struct stream* const stream = in_parts ? stream_new(core, ticket) : NULL;
    if (in_parts && stream == NULL) {
        return 0;
    }
    if (core->ended) {
        request_tell_end(core, ticket, stream, PH_CLOSED, NULL);
        return ticket;
    }
    struct sequence* const sequence =
        given.conversation != 0 ? sequence_get(core, to, given.conversation) : NULL;
    struct delivery* const request = sequence != NULL || given.conversation == 0
                                         ? delivery_new(A_REQUEST, to, data, bytes, given.headers)
                                         : NULL;
    if (request != NULL) {
        request->conversation = given.conversation != 0 ? given.conversation : random_id(core);
        request->number = ticket;
        request->performative = REQUEST;
        request->flags |= in_parts ? PART : 0;
        request->deadline = later(now, timeout);
        request->sequence = sequence;
        request->stream = stream;
        request->repeat = given.repeat;
        if (kind != TRACED && (context != NULL || in_parts)) {
            request->timeout_error = PH_NOT_DELIVERED;
        }
        if (request->header_bytes != 0 || given.repeat == PH_NEVER || is_for_offer(to)) {
            request->route.start = WHEN_RECEIVER_IS_KNOWN;
        }
        trace_from_text(&request->trace, given.traceparent);
    }
    if (request != NULL && delivery_start(core, request, now)) {
        return ticket;
    }
    if (stream != NULL) {
        stream_delete(core, stream);
    }
    return 0;
}

uint64_t ph_core_request(ph_core* core,
                         const ph_address* to,
                         const void* data,
                         size_t bytes,
                         uint64_t timeout,
                         uint64_t now) {
    return start_request(core, to, data, bytes, NULL, timeout, PLAIN, now);
}

uint64_t ph_core_request_traced(ph_core* core,
                                const ph_address* to,
                                const void* data,
                                size_t bytes,
                                const char* traceparent,
                                uint64_t timeout,
                                uint64_t now) {
    return start_request(
        core, to, data, bytes, &(ph_context){.traceparent = traceparent}, timeout, TRACED, now);
}

uint64_t ph_core_request_in(ph_core* core,
                            const ph_address* to,
                            const void* data,
                            size_t bytes,
                            const ph_context* context,
                            uint64_t timeout,
                            uint64_t now) {
    return start_request(core, to, data, bytes, context, timeout, PLAIN, now);
}

uint64_t ph_core_stream(ph_core* core,
                        const ph_address* to,
                        const void* data,
                        size_t bytes,
                        const ph_context* context,
                        uint64_t timeout,
                        uint64_t now) {
    return start_request(core, to, data, bytes, context, timeout, IN_PARTS, now);
}

/* Tells the provider that nobody waits for the answer. */
static void cancel(ph_core* core, const struct delivery* request, uint64_t now) {
    if ((may_have_arrived(request) || has_reported_fragments(request)) && request->deadline > now) {
        struct delivery* const probe =
            probe_new(core, NOTICE, request, receiver_of(request), CANCEL);
        if (probe != NULL) {
            probe->deadline = earlier(request->deadline, now + kCancel);
            probe_start(core, probe, now);
        }
    }
}

void ph_core_forget(ph_core* core, uint64_t ticket, uint64_t now) {
    struct entry* const found = table_find(&core->deliveries.by_ticket, hash_add(0, ticket), NULL);
    struct stream* const stream = stream_find(core, ticket);
    if (found != NULL) {
        struct delivery* const request = OWNER(found, struct delivery, by_ticket);
        cancel(core, request, now);
        delivery_finish(core, request, PH_CANCELLED, NULL, now);
    } else {
        query_forget(core, ticket);
    }
    if (stream != NULL) {
        stream_delete(core, stream);
    }
}

void requests_cancel(ph_core* core, uint64_t now) {
    const struct link* const open = &core->deliveries.open;
    for (const struct link* at = open->previous; at != open; at = at->previous) {
        const struct delivery* const delivery = OWNER(at, struct delivery, in_core);
        if (delivery->role == A_REQUEST) {
            cancel(core, delivery, now);
        }
    }
    deliveries_due(core, now); /* on a long path the probes are only queued so far */
}
