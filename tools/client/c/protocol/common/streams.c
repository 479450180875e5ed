/* SPDX-License-Identifier: BSD-3-Clause */
/* Passes replies to the application, and buffers the parts of streamed replies. */
#include <stdlib.h>

#include "protocol/common/common.h"

struct stream* stream_new(ph_core* core, uint64_t ticket) {
    struct stream* const stream = calloc(1, sizeof *stream);
    if (stream != NULL) {
        stream->ticket = ticket;
        table_add_number(&core->streams, &stream->entry, ticket);
        list_append(&core->stream_list, &stream->link);
    }
    return stream;
}

struct stream* stream_find(const ph_core* core, uint64_t ticket) {
    struct entry* const found = table_find_number(&core->streams, ticket);
    return found != NULL ? CONTAINER_OF(found, struct stream, entry) : NULL;
}

void stream_delete(ph_core* core, struct stream* stream) {
    table_remove(&core->streams, &stream->entry);
    list_remove(&stream->link);
    for (ph_message* part; (part = stored_take(&stream->parts)) != NULL;) {
        ph_free(part);
    }
    ph_free(stream->end.event.message);
    free(stream);
}

void streams_close(ph_core* core) {
    for (struct link* at; (at = list_take(&core->stream_list)) != NULL;) {
        stream_delete(core, CONTAINER_OF(at, struct stream, link));
    }
    free(core->streams.buckets);
}

static void tell_news(ph_core* core, const struct stream* stream) {
    if (stream->count == 0) {
        core_event(core, &(ph_event){.kind = PH_PARTS, .ticket = stream->ticket});
    }
}

ph_error stream_refusal(struct stream* stream, const struct frame* part) {
    if (stream->count < PARTS_MAX && stream->bytes < PART_BYTES_MAX) {
        return PH_OK;
    }
    stream->refused = (struct frame){.from = part->from,
                                     .conversation = part->conversation,
                                     .number = part->number,
                                     .flags = EXTENDED,
                                     .priority = part->priority};
    return OVERLOADED;
}

void stream_add(ph_core* core, struct stream* stream, ph_message* part) {
    struct stored* const stored = CONTAINER_OF(part, struct stored, message);
    tell_news(core, stream);
    stored_append(&stream->parts, &(struct stored_list){stored, stored});
    ++stream->count;
    stream->bytes += payload_bytes(part);
    stream->begun = true;
}

void request_tell_end(ph_core* core, struct stream* stream, const struct queued* end) {
    if (stream == NULL) {
        core_event_with(core, &end->event, &end->detail);
        return;
    }
    stream->ended = true;
    stream->end = *end;
    tell_news(core, stream);
}

void request_ended(ph_core* core,
                   const struct delivery* request,
                   ph_error error,
                   ph_message* reply) {
    if (error == PH_CANCELLED) {
        return;
    }
    struct queued end = {
        .event = {.kind = PH_ANSWER,
                  .ticket = request->number,
                  .error = reply != NULL && reply->performative == FAILURE ? PH_FAILED : error,
                  .message = reply != NULL ? reply : reason_for(core, error)},
        .detail = detail_of(request)};
    if (reply != NULL) {
        end.detail.key.from = reply->from;
    }
    if (end.event.error == PH_FAILED && ph_header_value(reply, PH_UNBEGUN_HEADER) == NULL) {
        end.detail.delivered = DELIVERED_YES;
    } else if (end.event.error == PH_FAILED && !request->copies.maybe_elsewhere) {
        end.detail.delivered = DELIVERED_NO;
    } else if (end.event.error == PH_FAILED || error == PH_REVOKED) {
        end.detail.delivered = DELIVERED_UNKNOWN;
        if (reply != NULL) { /* an earlier provider may have run the request */
            message_remove_header(reply, PH_UNBEGUN_HEADER);
        }
    }
    end.detail.delivered = has_parts(request) ? DELIVERED_YES : end.detail.delivered;
    request_tell_end(core, request->stream, &end);
}
