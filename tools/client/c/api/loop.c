/* SPDX-License-Identifier: BSD-3-Clause */
/* A core with sockets, for a program that has an event loop of its own. The program waits for one
 * descriptor. Where a poller has none, that is the only socket. */
#include <errno.h>
#include <stdlib.h>

#include "host/transport.h"

struct ph_sockets {
    struct transport transport;
};

ph_sockets* ph_sockets_open(const char* routers,
                            const ph_options* options,
                            const ph_identity* identity,
                            const ph_key* key) {
    ph_sockets* const sockets = calloc(1, sizeof *sockets);
    if (sockets != NULL &&
        !transport_open_with_core(
            &sockets->transport, routers, options, identity, key, SYSTEM_HAS_POLLER_FD)) {
        const int error = errno;
        free(sockets);
        errno = error;
        return NULL;
    }
    return sockets;
}

void ph_sockets_close(ph_sockets* sockets) {
    transport_close_with_core(&sockets->transport);
    free(sockets);
}

ph_core* ph_sockets_core(ph_sockets* sockets) {
    return sockets->transport.core;
}

int ph_sockets_fd(const ph_sockets* sockets) {
    return SYSTEM_HAS_POLLER_FD ? poller_fd(&sockets->transport.poller)
                                : transport_fd(&sockets->transport);
}

void ph_sockets_read(ph_sockets* sockets) {
    transport_read_ready(&sockets->transport,
                         SYSTEM_HAS_POLLER_FD ? poller_wait(&sockets->transport.poller, NULL) : 1);
}

uint64_t ph_sockets_work(ph_sockets* sockets) {
    const uint64_t due = transport_work(&sockets->transport, now_us());
    if (SYSTEM_HAS_POLLER_FD) {
        transport_watch(&sockets->transport, true);
    }
    return due;
}
