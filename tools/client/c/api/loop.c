/* SPDX-License-Identifier: BSD-3-Clause */
/* A core with sockets, for a program that has an event loop of its own. The program waits for one
 * descriptor. Where a poller has none, that is the only socket. */
#include <errno.h>
#include <stdlib.h>

#include "host/sockets.h"

ph_sockets* ph_sockets_open(const char* routers,
                            const ph_options* options,
                            const ph_identity* identity,
                            const ph_key* key) {
    ph_sockets* const sockets = calloc(1, sizeof *sockets);
    if (sockets == NULL) {
        return NULL;
    }
    const int error = sockets_open(sockets, routers, options, identity, key, SYSTEM_HAS_POLLER_FD);
    if (error != 0) {
        free(sockets);
        errno = error;
        return NULL;
    }
    return sockets;
}

void ph_sockets_close(ph_sockets* sockets) {
    sockets_close(sockets);
    free(sockets);
}

ph_core* ph_sockets_core(ph_sockets* sockets) {
    return sockets->core;
}

int ph_sockets_fd(const ph_sockets* sockets) {
    return sockets->has_poller ? poller_fd(&sockets->poller) : transport_fd(&sockets->transport);
}

void ph_sockets_read(ph_sockets* sockets) {
    sockets_read(sockets, sockets->has_poller ? poller_wait(&sockets->poller, NULL) : 1);
}

uint64_t ph_sockets_work(ph_sockets* sockets) {
    const uint64_t due = transport_work(&sockets->transport, now_us());
    if (sockets->has_poller) {
        sockets_watch(sockets, true);
    }
    return due;
}
