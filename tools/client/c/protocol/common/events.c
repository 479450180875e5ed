/* SPDX-License-Identifier: BSD-3-Clause */
/* The queue of events for the application. */
#include <stdlib.h>

#include "protocol/common/common.h"

void events_append(struct event_list* list, struct queued* queued) {
    queued->next = NULL;
    *(list->first == NULL ? &list->first : &list->last->next) = queued;
    list->last = queued;
}

struct queued* events_take(struct event_list* list) {
    struct queued* const queued = list->first;
    if (queued != NULL) {
        list->first = queued->next;
    }
    return queued;
}

bool core_event_with(ph_core* core, const ph_event* event, const struct event_detail* detail) {
    assert(event->kind <= PH_PARTS || core->for_binding);
    struct queued* const queued = malloc(sizeof *queued);
    if (queued == NULL) {
        ph_free(event->message);
        return false;
    }
    *queued = (struct queued){.event = *event, .detail = *detail};
    const bool is_gathered = event->kind == PH_ANSWER && core->gatherings.calls.count != 0 &&
                             table_find_number(&core->gatherings.calls, event->ticket) != NULL;
    events_append(is_gathered ? &core->gatherings.replies : &core->events, queued);
    return true;
}

bool core_event(ph_core* core, const ph_event* event) {
    static const struct event_detail kNone;
    return core_event_with(core, event, &kNone);
}

bool core_take_event(ph_core* core, struct queued* taken) {
    struct queued* const queued = events_take(&core->events);
    if (queued != NULL) {
        *taken = *queued;
        free(queued);
    }
    return queued != NULL;
}

ph_error tell_incomplete(ph_core* core, uint8_t cause) {
    if ((cause != core->cause || core->now >= core->cause_until) &&
        (cause != 0 || core->for_binding)) {
        core->cause_until = core->now + 10000 * MS;
        identity_notify(&core->identity, PH_INCOMPLETE, "%s", incomplete_text(cause));
    }
    core->cause = cause;
    return PH_INCOMPLETE;
}

ph_message* reason_for(const ph_core* core, ph_error error) {
    if (core->for_binding && (error == PH_INCOMPLETE || error == PH_INCOMPLETE_SEARCH)) {
        const char* const text = incomplete_text(core->cause);
        return message_of_text("", text, strlen(text));
    }
    const struct frame* const frame = core->router_error;
    size_t bytes = 0;
    const bool has_reason = core->for_binding && frame != NULL && frame->performative == error &&
                            error > PH_NO_PROVIDER;
    const uint8_t* const text =
        has_reason ? tlv_find(frame->data, frame->bytes, TLV_ERROR, &bytes) : NULL;
    return text != NULL && bytes > 1 ? message_of_text("", text + 1, bytes - 1) : NULL;
}
