/* SPDX-License-Identifier: BSD-3-Clause */
/* For LD_PRELOAD: a Python program answers the lookups of box.test, through ctypes. */
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>

/* Writes addresses, with spaces between them. */
void (*name_server)(char addresses[200]);

int getaddrinfo(const char* name,
                const char* service,
                const struct addrinfo* hints,
                struct addrinfo** found) {
    __typeof__(&getaddrinfo) const real = (__typeof__(&getaddrinfo))dlsym(RTLD_NEXT, "getaddrinfo");
    if (name == NULL || strcmp(name, "box.test") != 0 || (hints->ai_flags & AI_NUMERICHOST) != 0) {
        return real(name, service, hints, found);
    }
    char line[200] = "";
    name_server(line);
    struct addrinfo** last = found;
    char* rest = line;
    for (const char* address; (address = strsep(&rest, " ")) != NULL && *address != 0;) {
        last = real(address, service, hints, last) == 0 ? &(*last)->ai_next : last;
    }
    return last == found ? EAI_NONAME : 0;
}
