/* SPDX-License-Identifier: BSD-3-Clause */
/* Reads the headers in the head of an HTTP/1.1 request or response, which ends with a NUL. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

struct http_value {
    const char* text; /* NULL: there is no such header */
    size_t bytes;
};

/* The first header with this name in a line after `at`. */
struct http_value http_next_header(const char* at, const char* name);
/* The last header with this name, without the white space around its value. */
struct http_value http_header(const char* head, const char* name);
/* Whether the comma-separated list of some header with this name has the token. */
bool http_has_token(const char* head, const char* name, const char* token);
