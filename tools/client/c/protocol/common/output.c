/* SPDX-License-Identifier: BSD-3-Clause */
/* The datagrams that wait to be sent. */
#include <stdlib.h>

#include "protocol/common/common.h"

bool output_frame(ph_core* core, const struct frame* frame) {
    struct output* const output = &core->out;
    if (output->used + HEADER + TAG_ROOM + padded(frame->tlv_bytes) + frame->bytes > OUTPUT_SLICE &&
        output->drain != NULL && !output->blocked && frame->type == TYPE_MESSAGE) {
        output->drain(output->context);
    }
    assert(frame->tlv_bytes <= TLVS_MAX && frame->bytes <= UINT16_MAX);
    const size_t tag = tag_room(&core->identity, frame->type);
    const size_t header = HEADER + tag + padded(frame->tlv_bytes);
    const size_t bytes = header + frame->bytes;
    core->registration.schedule.had_work |= frame->type == TYPE_MESSAGE;
    if (output->used + bytes > output->size) {
        const size_t size = output->size * 2 + bytes + 4096;
        uint8_t* grown = realloc(output->bytes, size);
        if (grown == NULL) {
            return false;
        }
        output->bytes = grown;
        output->size = size;
    }
    uint8_t* at = output->bytes + output->used;
    output->used += bytes;
    write_header(frame, &core->id, header, at);
    uint8_t* tlvs = at + HEADER;
    if (tag != 0) { /* reserve space for the authentication tag; ph_core_output() computes it */
        tlvs = begin_tlv(tlvs, TLV_TAG, TAG_BYTES) + TAG_BYTES;
    }
    write_bytes(tlvs, frame->tlvs, frame->tlv_bytes);
    if (frame->data != NULL) {
        memcpy(at + header, frame->data, frame->bytes);
    } else {
        memset(at + header, 0, frame->bytes);
    }
    return true;
}

size_t ph_core_output(ph_core* core, const uint8_t** datagram) {
    struct output* const out = &core->out;
    if (out->taken == out->used) {
        out->taken = out->used = 0;
        return 0;
    }
    uint8_t* const next = out->bytes + out->taken;
    const size_t length = datagram_length(next);
    /* The flag SHARED may still be set if the host has returned this frame with
     * output_put_back(). */
    next[6] &= (uint8_t)~SHARED;
    /* The router's agreement to put several frames in one datagram lasts only until its next `ack`
     * frame. Each register, heartbeat and stats report therefore asks for it again
     * (OFFERS_SHARING). */
    if (out->offers_sharing &&
        (next[3] == TYPE_REGISTER || next[3] == TYPE_HEARTBEAT || next[3] == TYPE_STATS_REPORT)) {
        const bool accepts = out->accepts_padding && next[3] != TYPE_REGISTER;
        write16(next + 8, read16(next + 8) | OFFERS_SHARING | (accepts ? ACCEPTS_PADDING : 0));
    }
    if ((next[2] & 15) * 16 > HEADER && next[HEADER] == TLV_TAG) {
        memset(next + HEADER + 2, 0, TAG_BYTES);
        identity_tag(&core->identity, next, length);
    }
    assert(out->taken + length <= out->used);
    *datagram = next;
    out->taken += length;
    return length;
}

void output_put_back(ph_core* core, const uint8_t* datagram) {
    struct output* const out = &core->out;
    out->taken = (size_t)(datagram - out->bytes);
    if (out->taken > out->used / 2) {
        out->used -= out->taken;
        memmove(out->bytes, out->bytes + out->taken, out->used);
        out->taken = 0;
    }
}

bool output_is_for_old_router(const ph_core* core, const uint8_t* datagram) {
    return core->registration.moving && (datagram[3] == TYPE_MESSAGE || datagram[3] == TYPE_QUERY ||
                                         datagram[3] == TYPE_STATS_REPORT);
}

size_t ph_core_output_to(ph_core* core, const uint8_t** datagram, unsigned* router) {
    core->registration.may_try = true;
    const size_t bytes = ph_core_output(core, datagram);
    const bool old = bytes != 0 && output_is_for_old_router(core, *datagram);
    *router = old ? core->registration.joined : core->registration.router;
    return bytes;
}
