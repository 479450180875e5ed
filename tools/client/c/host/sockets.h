/* SPDX-License-Identifier: BSD-3-Clause */
/* A core with its transport, and a poller that watches the transport. A ph_agent has one, too. */
#pragma once

#include "host/system.h"
#include "host/transport.h"

struct ph_sockets {
    ph_core* core;
    struct transport transport;
    bool has_poller; /* else the transport has no owner */
    struct poller poller;
    struct link in_process;
    bool forked; /* this is the copy in a child: it has no descriptors, and locks may be held */
};

/* `sockets` is all zero. `key` may be NULL. Returns 0 or an errno. */
int sockets_open(ph_sockets* sockets,
                 const char* routers,
                 const ph_options* options,
                 const ph_identity* identity,
                 const ph_key* key,
                 bool with_poller);
void sockets_close(ph_sockets* sockets);
/* Has the poller watch the sockets as the transport needs it. `reads_messages` false: it leaves
 * the datagrams of the socket for messages to another thread. */
void sockets_watch(ph_sockets* sockets, bool reads_messages);
/* Reads the sockets that poller_wait() has returned. */
void sockets_read(ph_sockets* sockets, unsigned readable);
