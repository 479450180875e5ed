/* SPDX-License-Identifier: BSD-3-Clause */
/* An agent with a socket whose program does the work of the thread. */
#include "api/agent.h"

/* It only hides the functions that need the thread. */
static ph_agent* agent_of(const ph_sockets* sockets) {
    return (ph_agent*)sockets;
}

ph_sockets* ph_sockets_open(const char* routers,
                            const ph_options* options,
                            const ph_identity* identity,
                            const ph_key* key) {
    return (ph_sockets*)agent_new(routers, options, identity, key);
}

void ph_sockets_close(ph_sockets* sockets) {
    agent_delete(agent_of(sockets));
}

ph_core* ph_sockets_core(ph_sockets* sockets) {
    return agent_of(sockets)->core;
}

int ph_sockets_fd(const ph_sockets* sockets) {
    return agent_of(sockets)->polling.set;
}

void ph_sockets_read(ph_sockets* sockets) {
    polling_read(agent_of(sockets));
}

uint64_t ph_sockets_work(ph_sockets* sockets) {
    ph_agent* const agent = agent_of(sockets);
    const uint64_t due = transport_work(&agent->transport, now_us());
    polling_sockets(agent);
    return due;
}
