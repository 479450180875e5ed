/* SPDX-License-Identifier: BSD-3-Clause */
/* Parses frame headers and TLVs. */
#include "frames/frame.h"

ph_id router_id(void) {
    ph_id id;
    memcpy(&id, "\x0d\xef\xc9\x82\x00\xec\x5f\xb1\xa4\xde\x2d\x31\x36\xf4\x66\x70", sizeof id);
    return id;
}

/* Maps the 4-bit priority on the wire to one of the four ph_message_priority values, grouped as
 * routers group them when they drop frames under overload. */
static const uint8_t kPriorityByLevel[16] = {1, 1, 5, 5, 5, 5, 8, 8, 8, 10, 10, 10, 10, 10, 10, 10};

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
    frame->priority = kPriorityByLevel[datagram[6] >> 4];
    frame->marks = datagram[6] & 15;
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

const uint8_t* header_tlv(const struct frame* frame, uint8_t type, size_t length) {
    size_t found = 0;
    const uint8_t* const value = tlv_find(frame->tlvs, frame->tlv_bytes, type, &found);
    return found == length ? value : NULL;
}

const uint8_t* payload_tlv(const struct frame* frame, uint8_t type, size_t length) {
    size_t found = 0;
    const uint8_t* const value = tlv_find(frame->data, frame->bytes, type, &found);
    return found == length ? value : NULL;
}

bool has_tlv(const struct frame* frame, uint8_t type) {
    size_t length = 0;
    return tlv_find(frame->data, frame->bytes, type, &length) != NULL;
}

size_t write_name(const ph_address* to, uint8_t* tlvs) {
    const size_t length = strlen(to->capability);
    if (length == 0) {
        return 0;
    }
    memcpy(begin_tlv(tlvs, TLV_NAME, length), to->capability, length);
    return 2 + length;
}
