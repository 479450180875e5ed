/* SPDX-License-Identifier: BSD-3-Clause */
/* A transport's connections to the gates in its router list. One descriptor (an epoll set) covers
 * all of them and the transport's UDP socket, and stays the same as connections open and close. */
#pragma once

#include "host/gate_dial.h"
#include "protocol/redial.h"

struct gate {
    struct gate* next;
    struct router_address address;
    const struct gate_url* url;
    struct redial redial;
    struct dial dial;
    short events; /* poll() events that the set watches; 0: the socket is not in it */
};

struct gates {
    int set;
    ph_core* core;
    const struct router_list* list;
    struct gate_url* urls; /* one per name in `list`; `texts` is NULL for a plain router */
    struct gate* first;
    bool has_udp;
    /* Frames that the last gates_read() received, and the malformed ones among them. The opening or
     * the end of a connection counts like a frame, since gates_work() must follow. */
    uint64_t frames, malformed;
};

/* Creates the gates, and replaces each gate URL in `list` with the host to connect to: the gate or
 * its proxy. `*made` is NULL if the list has no gate. Returns false and sets errno on failure. */
bool gates_open(struct gates** made, struct router_list* list, ph_core* core);
/* Closes each connection gracefully, as far as that is possible without blocking. */
void gates_close(struct gates* gates);
/* In the child of a fork(): closes the descriptors, and sends nothing. */
void gates_abandon(struct gates* gates);
/* Adds the transport's UDP socket to the set. Returns false and sets errno on failure. */
bool gates_watch_udp(struct gates* gates, int fd);

/* If entry `name` of the router list is a gate, stores `name` + 1 in `address`. This tells apart
 * several gates, and a router, at the same host and port. */
void gates_mark(const struct gates* gates, unsigned name, struct router_address* address);

static inline bool is_gate(const struct router_address* address) {
    return read16(address->bytes + ADDRESS_GATE_AT) != 0;
}

/* Sends whole frames, or drops them while there is no connection. */
void gates_send(struct gates* gates,
                const struct router_address* to,
                const uint8_t* frames,
                size_t bytes,
                uint64_t now);
/* Whether this gate's send queue is full. The set is readable when that may have changed. */
bool gates_are_full(struct gates* gates, const struct router_address* to);
/* Passes received frames to the core. Returns whether the UDP socket is readable. */
bool gates_read(struct gates* gates, uint8_t* buffer, size_t size);
/* Begins and ends connections. Returns when to call it again. */
uint64_t gates_work(struct gates* gates, uint64_t now);
