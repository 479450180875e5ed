/* SPDX-License-Identifier: BSD-3-Clause */
/* Frames as bytes. */
#include "frames/frame.h"

#include <stdlib.h>

#include "protocol/internal.h"

ph_id router_id(void) {
    ph_id id;
    memcpy(&id, "\x0d\xef\xc9\x82\x00\xec\x5f\xb1\xa4\xde\x2d\x31\x36\xf4\x66\x70", sizeof id);
    return id;
}

bool frame_read(struct frame* frame, const uint8_t* datagram, size_t bytes) {
    if (bytes < HEADER || read16(datagram) != 0x5048 || datagram[2] >> 4 != 1) {
        return false;
    }
    const size_t header = (size_t)(datagram[2] & 15) * 16;
    if (header < HEADER || header + read16(datagram + 10) != bytes) {
        return false;
    }
    frame->type = datagram[3];
    frame->performative = datagram[4];
    frame->addressing = datagram[5];
    frame->follows = (datagram[6] & 1) != 0;
    frame->flags = read16(datagram + 8);
    frame->lifetime_ms = read32(datagram + 12);
    memcpy(&frame->to, datagram + 16, sizeof frame->to);
    memcpy(&frame->from, datagram + 32, sizeof frame->from);
    frame->conversation = read64(datagram + 48);
    frame->number = read64(datagram + 56);
    frame->tlvs = datagram + HEADER;
    frame->tlv_bytes = header - HEADER;
    frame->data = datagram + header;
    frame->bytes = bytes - header;
    return true;
}

const uint8_t* tlv_find(const uint8_t* tlvs, size_t bytes, uint8_t type, size_t* length) {
    for (size_t at = 0; at + 2 <= bytes && tlvs[at] != 0; at += 2 + (size_t)tlvs[at + 1]) {
        if (at + 2 + tlvs[at + 1] > bytes) {
            return NULL;
        }
        if (tlvs[at] == type) {
            *length = tlvs[at + 1];
            return tlvs + at + 2;
        }
    }
    return NULL;
}

size_t write_name(const ph_address* to, uint8_t* tlvs) {
    const size_t length = strlen(to->capability);
    if (length == 0) {
        return 0;
    }
    tlvs[0] = TLV_NAME;
    tlvs[1] = (uint8_t)length;
    memcpy(tlvs + 2, to->capability, length);
    return 2 + length;
}

uint8_t* output_frame(ph_core* core, const struct frame* frame) {
    struct output* const output = &core->out;
    if (output->used + HEADER + TAG_ROOM + padded(frame->tlv_bytes) + frame->bytes > OUTPUT_SLICE &&
        output->drain != NULL && !output->blocked && frame->type == TYPE_MESSAGE) {
        output->drain(output->context);
    }
    const size_t tag = tag_room(&core->identity, frame->type);
    const size_t header = HEADER + tag + padded(frame->tlv_bytes);
    const size_t bytes = header + frame->bytes;
    core->registration.pace.stirred |= frame->type == TYPE_MESSAGE;
    if (output->used + bytes > output->size) {
        const size_t size = output->size * 2 + bytes + 4096;
        uint8_t* grown = realloc(output->bytes, size);
        if (grown == NULL) {
            return NULL;
        }
        output->bytes = grown;
        output->size = size;
    }
    uint8_t* at = output->bytes + output->used;
    output->used += bytes;
    memset(at, 0, header);
    write16(at, 0x5048);
    at[2] = (uint8_t)(1 << 4 | header / 16);
    at[3] = frame->type;
    at[4] = frame->performative;
    at[5] = frame->addressing;
    at[6] = 5 << 4 | (frame->follows ? 1 : 0); /* normal priority */
    at[7] = 8;                                 /* hop limit */
    write16(at + 8, frame->flags);
    write16(at + 10, (uint16_t)frame->bytes);
    write32(at + 12, frame->lifetime_ms);
    memcpy(at + 16, &frame->to, sizeof frame->to);
    memcpy(at + 32, &frame->from, sizeof frame->from);
    write64(at + 48, frame->conversation);
    write64(at + 56, frame->number);
    uint8_t* tlvs = at + HEADER;
    if (tag != 0) { /* ph_core_output() fills it in, when the payload is there */
        tlvs[0] = TLV_TAG;
        tlvs[1] = TAG_BYTES;
        tlvs += 2 + TAG_BYTES;
    }
    if (frame->tlv_bytes != 0) {
        memcpy(tlvs, frame->tlvs, frame->tlv_bytes);
    }
    return at + header;
}

size_t ph_core_output(ph_core* core, const uint8_t** datagram) {
    struct output* const out = &core->out;
    if (out->taken == out->used) {
        out->taken = out->used = 0;
        return 0;
    }
    uint8_t* const next = out->bytes + out->taken;
    const size_t length = datagram_length(next);
    if ((next[2] & 15) * 16 > HEADER && next[HEADER] == TLV_TAG) {
        memset(next + HEADER + 2, 0, TAG_BYTES); /* it may have been put back */
        identity_tag(&core->identity, next, length);
    }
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
    return core->registration.moving && (datagram[3] == TYPE_MESSAGE || datagram[3] == TYPE_QUERY);
}

size_t ph_core_output_to(ph_core* core, const uint8_t** datagram, unsigned* router) {
    core->registration.may_try = true;
    const size_t bytes = ph_core_output(core, datagram);
    const bool old = bytes != 0 && output_is_for_old_router(core, *datagram);
    *router = old ? core->registration.joined : core->registration.router;
    return bytes;
}
