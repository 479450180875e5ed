/* SPDX-License-Identifier: BSD-3-Clause */
/* W3C trace context: a traceparent as text, and as a TLV. */
#include "frames/frame.h"

/* The fields are trace id, parent id and flags. In the TLV, a byte with its index precedes each. */
enum { FIELDS = 3 };

enum { SAMPLED = 1 }; /* bit in the traceparent's flags */

static const size_t kFieldBytes[FIELDS] = {16, 8, 1};
static const char kDigits[] = "0123456789abcdef";

static bool is_valid(const uint8_t* value) {
    static const uint8_t zero[16];
    return value[0] == 0 && value[1] == 0 && value[18] == 1 && value[27] == 2 &&
           memcmp(value + 2, zero, 16) != 0 && memcmp(value + 19, zero, 8) != 0;
}

bool trace_from_text(struct trace* trace, const char* text) {
    trace->present = false;
    if (text == NULL || *text == '\0') {
        return true;
    }
    if (strspn(text, kDigits) != 2 || strncmp(text, "ff", 2) == 0) {
        return false;
    }
    /* A traceparent with a version above 00 begins with the same fields. It is sent as version 00,
     * and all its flags except SAMPLED are cleared. */
    const bool later = strncmp(text, "00", 2) != 0;
    text += 2;
    uint8_t* at = trace->value;
    *at++ = 0;
    for (uint8_t field = 0; field < FIELDS; ++field) {
        if (*text++ != '-' || strspn(text, kDigits) != 2 * kFieldBytes[field]) {
            return false;
        }
        *at++ = field;
        for (size_t i = 0; i < kFieldBytes[field]; ++i, text += 2) {
            *at++ = (uint8_t)((strchr(kDigits, text[0]) - kDigits) << 4 |
                              (strchr(kDigits, text[1]) - kDigits));
        }
    }
    if (later) {
        at[-1] &= SAMPLED;
    }
    trace->present = (*text == '\0' || (later && *text == '-')) && is_valid(trace->value);
    return trace->present;
}

void trace_from_frame(struct trace* trace, const struct frame* frame) {
    size_t bytes = 0;
    const uint8_t* const value = tlv_find(frame->tlvs, frame->tlv_bytes, TLV_TRACE, &bytes);
    trace->present = value != NULL && bytes >= sizeof trace->value && is_valid(value);
    if (trace->present) {
        memcpy(trace->value, value, sizeof trace->value);
    }
}

/* A 32-bit digest from the last bytes of the trace id and the parent id, which are random. */
uint32_t trace_digest(const struct trace* trace) {
    return read32(trace->value + 14) + read32(trace->value + 23);
}

bool trace_to_text(const struct trace* trace, char text[PH_TRACEPARENT_BYTES]) {
    if (trace->present) {
        const uint8_t* at = trace->value + 1;
        text = (char*)write_bytes(text, "00", 2);
        for (unsigned field = 0; field < FIELDS; ++field) {
            *text++ = '-';
            ++at;
            for (size_t i = 0; i < kFieldBytes[field]; ++i, ++at) {
                *text++ = kDigits[*at >> 4];
                *text++ = kDigits[*at & 15];
            }
        }
    }
    *text = '\0';
    return trace->present;
}
