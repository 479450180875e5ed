/* SPDX-License-Identifier: BSD-3-Clause */
/* A transport's WebSocket connections to the gates (proxies in front of routers) in its router
 * list. One descriptor (an epoll set) covers all of them and the transport's UDP socket, and stays
 * the same as connections open and close. */
#pragma once

#include "host/gate_dial.h"
#include "protocol/redial.h"

struct gate {
    struct gate* next;
    struct router_address address;
    const struct gate_url* url;
    struct redial redial;
    struct dial dial;
    short events; /* poll() events watched for the socket; 0: it is not in the epoll set */
};

struct gates {
    int set;
    ph_core* core;
    const struct router_list* list;
    struct gate_url* urls; /* one per name in `list`; `texts` is NULL for a plain router */
    struct gate* first;
    bool has_udp;
    /* Number of frames that the last gates_read() received, and of the malformed ones among them. A
     * connection that opens or ends also adds 1 to `frames`, so that the caller runs
     * gates_work(). */
    uint64_t frames, malformed;
};

/* Creates the gates, and replaces each gate URL in `list` with the host to connect to: the gate or
 * its proxy. `*made` is NULL if the list has no gate. Returns false and sets errno on failure. */
bool gates_open(struct gates** made, struct router_list* list, ph_core* core);
/* Closes each connection gracefully, as far as that is possible without blocking. */
void gates_close(struct gates* gates);
/* In the child of a fork(): closes the descriptors, and sends nothing. */
void gates_abandon(struct gates* gates);
/* Adds the transport's UDP socket to the epoll set. Returns false and sets errno on failure. */
bool gates_watch_udp(struct gates* gates, int fd);

/* If entry number `name` of the router list is a gate, stores `name` + 1 as the gate number in
 * `address`. Gates and routers that share a host and port thus get distinct addresses. */
void gates_mark(const struct gates* gates, unsigned name, struct router_address* address);

static inline bool is_gate(const struct router_address* address) {
    return read16(address->bytes + ADDRESS_GATE_AT) != 0;
}

/* Sends whole frames to the gate `to`. Drops them if its WebSocket is not open. */
void gates_send(struct gates* gates,
                const struct router_address* to,
                const uint8_t* frames,
                size_t bytes,
                uint64_t now);
/* Whether the send queue to the gate `to` is full. The epoll set becomes readable when the queue
 * can drain. */
bool gates_are_full(struct gates* gates, const struct router_address* to);
/* Reads the gates' connections, and passes the frames to the core. Returns whether the transport's
 * UDP socket is readable too. */
bool gates_read(struct gates* gates, uint8_t* buffer, size_t size);
/* Opens, pings and closes the connections to gates as needed. Returns when to call it again. */
uint64_t gates_work(struct gates* gates, uint64_t now);
