/* SPDX-License-Identifier: BSD-3-Clause */
/* ph_sockets: the protocol core with its sockets, for an application that has its own event loop.
 * The application waits on one descriptor: the poller's (such as epoll), or the only socket if
 * SYSTEM_HAS_POLLER_FD is false. */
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
    struct transport* const transport = &sockets->transport;
    const unsigned readable = SYSTEM_HAS_POLLER_FD ? poller_wait(&transport->poller, NULL) : 1;
    if (readable == 0) {
        return;
    }
    const uint64_t datagrams_before = transport->datagrams;
    transport_read_ready(transport, readable);
    /* Each call reads one batch of datagrams, so that a flood cannot starve the event loop. If
     * input remains, an edge-triggered loop needs a new event. A short, non-empty read of the only
     * ready UDP socket proves that none remains, which saves the system call that checks. */
    const bool is_empty = transport->drained && transport->datagrams != datagrams_before &&
                          transport->gates == NULL && readable == 1U << transport->joined;
    if (SYSTEM_HAS_POLLER_FD && !is_empty && poller_wait(&transport->poller, NULL) != 0) {
        poller_wake(&transport->poller);
    }
}

uint64_t ph_sockets_work(ph_sockets* sockets) {
    const uint64_t due = transport_work(&sockets->transport, now_us());
    if (SYSTEM_HAS_POLLER_FD) {
        transport_watch(&sockets->transport, true);
    }
    return due;
}
