/* SPDX-License-Identifier: BSD-3-Clause */
/* The headers of requests and answers: names and values of text, behind the data. */
#include "protocol/internal.h"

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
        at = stpcpy(stpcpy(at, headers->name) + 1, headers->value) + 1;
    }
    write16((uint8_t*)at, (uint16_t)(at - (char*)to));
}

bool split_headers(ph_message* message) {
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
    block_of(message)->header_bytes = bytes;
    return true;
}

bool ph_next_header(const ph_message* message, ph_header* header) {
    const char* const first = (const char*)message->data + message->bytes;
    const char* const at = header->name == NULL ? first : strchr(header->value, 0) + 1;
    if ((size_t)(at - first) >= block_of(message)->header_bytes) {
        return false;
    }
    *header = (ph_header){at, strchr(at, 0) + 1};
    return true;
}

const char* ph_header_value(const ph_message* message, const char* name) {
    for (ph_header header = {0}; ph_next_header(message, &header);) {
        if (strcmp(header.name, name) == 0) {
            return header.value;
        }
    }
    return NULL;
}
