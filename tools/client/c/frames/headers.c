/* SPDX-License-Identifier: BSD-3-Clause */
/* Application headers: NUL-terminated names and values after a message's data, followed by their
 * total length in 2 bytes. */
#include "frames/frame.h"

size_t headers_bytes(const ph_header* headers) {
    size_t bytes = 0;
    for (const ph_header* at = headers; at->name != NULL; ++at) {
        bytes += strlen(at->name) + strlen(at->value) + 2;
    }
    return bytes != 0 ? bytes + 2 : 0;
}

bool headers_are_valid(const ph_header* headers) {
    for (const ph_header* at = headers; at != NULL && at->name != NULL; ++at) {
        if (at->name[0] == 0 || at->value == NULL) {
            return false;
        }
    }
    return headers == NULL || headers_bytes(headers) <= HEADERS_MAX + 2;
}

void write_headers(const ph_header* headers, uint8_t* to) {
    char* at = (char*)to;
    for (; headers->name != NULL; ++headers) {
        at = (char*)write_bytes(at, headers->name, strlen(headers->name) + 1);
        at = (char*)write_bytes(at, headers->value, strlen(headers->value) + 1);
    }
    write16((uint8_t*)at, (uint16_t)(at - (char*)to));
}

bool split_headers(ph_message* message, size_t* header_bytes) {
    const size_t bytes = message->bytes >= 2 ? read16(message->data + message->bytes - 2) : 0;
    if (message->bytes < bytes + 2) {
        return false;
    }
    const uint8_t* const first = message->data + message->bytes - 2 - bytes;
    size_t ends = 0;
    for (size_t i = 0; i < bytes; ++i) {
        ends += first[i] == 0 ? 1 : 0;
    }
    if (ends % 2 != 0 || (bytes != 0 && first[bytes - 1] != 0)) {
        return false;
    }
    message->bytes -= bytes + 2;
    *header_bytes = bytes;
    return true;
}
