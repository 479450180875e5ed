/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/loader/library.h"

#include <dlfcn.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

static bool find_symbols(void* library, const struct symbol* symbols, size_t count) {
    for (size_t i = 0; i < count; ++i) {
        void* const address = dlsym(library, symbols[i].name);
        if (address == NULL) {
            return false;
        }
        memcpy(symbols[i].member, (const void*)&address, sizeof address);
    }
    return true;
}

bool library_load(const char* names, const struct symbol* symbols, size_t count) {
    for (const char* rest = names; *rest != 0;) {
        const size_t length = strcspn(rest, ":");
        char name[PATH_MAX];
        snprintf(name, sizeof name, "%.*s", (int)length, rest);
        rest += length + (rest[length] == ':');
        void* const library = length != 0 ? dlopen(name, RTLD_NOW | RTLD_LOCAL) : NULL;
        if (library != NULL && find_symbols(library, symbols, count)) {
            return true;
        }
        if (library != NULL) {
            dlclose(library);
        }
    }
    return false;
}
