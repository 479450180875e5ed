/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/websocket/http_head.h"

#include <string.h>
#include <strings.h>

static struct http_value trimmed(const char* text, size_t bytes) {
    for (; bytes != 0 && strchr(" \t", *text) != NULL; --bytes) {
        ++text;
    }
    while (bytes != 0 && strchr(" \t\r", text[bytes - 1]) != NULL) {
        --bytes;
    }
    return (struct http_value){text, bytes};
}

struct http_value http_next_header(const char* at, const char* name) {
    const size_t length = strlen(name);
    while ((at = strchr(at, '\n')) != NULL) {
        ++at;
        if (strncasecmp(at, name, length) == 0 && at[length] == ':') {
            return trimmed(at + length + 1, strcspn(at + length + 1, "\n"));
        }
    }
    return (struct http_value){NULL, 0};
}

struct http_value http_header(const char* head, const char* name) {
    struct http_value last = {NULL, 0};
    for (struct http_value at = http_next_header(head, name); at.text != NULL;
         at = http_next_header(at.text, name)) {
        last = at;
    }
    return last;
}

bool http_has_token(const char* head, const char* name, const char* token) {
    for (struct http_value list = http_next_header(head, name); list.text != NULL;
         list = http_next_header(list.text, name)) {
        for (size_t at = 0, length = 0; at < list.bytes; at += length + 1) {
            const char* const comma = memchr(list.text + at, ',', list.bytes - at);
            length = comma != NULL ? (size_t)(comma - list.text) - at : list.bytes - at;
            const struct http_value item = trimmed(list.text + at, length);
            if (item.bytes == strlen(token) && strncasecmp(item.text, token, item.bytes) == 0) {
                return true;
            }
        }
    }
    return false;
}
