/* SPDX-License-Identifier: BSD-3-Clause */
/* Replaces getaddrinfo() for names under .test: it prints the name, and the test writes the
 * addresses in one line, when it likes. */
#pragma once

#include <dlfcn.h>
#include <netdb.h>
#include <unistd.h>

#include "tests/e2e/c_client/steps.h"

int getaddrinfo(const char* name,
                const char* service,
                const struct addrinfo* hints,
                struct addrinfo** found) {
    __typeof__(&getaddrinfo) const real = (__typeof__(&getaddrinfo))dlsym(RTLD_NEXT, "getaddrinfo");
    if ((hints->ai_flags & AI_NUMERICHOST) != 0 || strstr(name, ".test") == NULL) {
        return real(name, service, hints, found);
    }
    char line[1000] = "";
    dprintf(STDOUT_FILENO, "%s\n", name);
    CHECK(read(STDIN_FILENO, line, sizeof line - 1) > 0);
    struct addrinfo** last = found;
    char* rest = line;
    for (const char* address; (address = strsep(&rest, " \n")) != NULL && *address != 0;) {
        CHECK(real(address, service, hints, last) == 0);
        last = &(*last)->ai_next;
    }
    return last == found ? EAI_NONAME : 0;
}
