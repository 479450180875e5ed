/* SPDX-License-Identifier: BSD-3-Clause */
/* Interprets a router's error response to a register or heartbeat. */
#include "protocol/registration/registration.h"

static bool begins(const uint8_t* text, size_t bytes, const char* with) {
    return text != NULL && bytes > strlen(with) && memcmp(text + 1, with, strlen(with)) == 0;
}

void tell_reason(ph_core* core, ph_error what, const struct frame* frame) {
    core->registration.last_code = frame->performative;
    size_t bytes = 0;
    const uint8_t* const text = tlv_find(frame->data, frame->bytes, TLV_ERROR, &bytes);
    if (bytes > 1) {
        identity_notify(&core->identity, what, "%.*s", (int)bytes - 1, (const char*)text + 1);
    } else {
        identity_notify(&core->identity, what, "%s", ph_error_text(what));
    }
}

/* Routers that do not set EXTENDED have no ID_TAKEN flag, so their error text is matched. */
bool is_taken(const struct frame* frame) {
    size_t bytes = 0;
    const uint8_t* const text = tlv_find(frame->data, frame->bytes, TLV_ERROR, &bytes);
    if ((frame->flags & EXTENDED) != 0) {
        return (frame->flags & ID_TAKEN) != 0;
    }
    return begins(text, bytes, "another host has registered") ||
           begins(text, bytes, "registered at another router") || begins(text, bytes, "id in use");
}

bool is_holder_down(const struct frame* frame) {
    static const char kDown[] = ", which is down";
    size_t bytes = 0;
    const uint8_t* const text = tlv_find(frame->data, frame->bytes, TLV_ERROR, &bytes);
    if ((frame->flags & EXTENDED) != 0) {
        return (frame->flags & UNREACHABLE) != 0;
    }
    for (size_t at = 0; text != NULL && at + sizeof kDown - 1 <= bytes; ++at) {
        if (memcmp(text + at, kDown, sizeof kDown - 1) == 0) {
            return true;
        }
    }
    return false;
}

bool is_for_a_while(ph_error refusal) {
    return refusal == RATE_LIMITED || refusal == DRAINING || refusal == OVERLOADED;
}
