/* SPDX-License-Identifier: BSD-3-Clause */
/* Loads a shared library at run time. Its user declares what it needs of the library's ABI, so the
 * client is compiled without the library's headers, and runs without the library. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* Declares a function pointer for each entry of a list of F(result, name, parameters...). */
#define AS_MEMBER(result, name, ...) result (*name)(__VA_ARGS__); /* NOLINT(*-parentheses) */

struct symbol {
    const char* name;
    void* member; /* gets the function's address */
};

/* Loads the first file in the colon-separated `names` that has all symbols. False: none has. */
bool library_load(const char* names, const struct symbol* symbols, size_t count);
