/* SPDX-License-Identifier: BSD-3-Clause */
/* Carries the datagrams of a core to its routers and back: the sockets and the routers' addresses.
 * No function waits. One thread at a time may use a transport and its core. A transport must not be
 * moved in memory. */
#pragma once

#include "host/addresses.h"
#include "host/gates.h"
#include "host/link_speed.h"
#include "host/lookup.h"
#include "host/system.h"
#include "protocol/core.h"
#include "protocol/transport/gso.h"

/* The socket and address for one router. */
struct channel {
    int fd; /* constant; both channels share one socket unless transport.connected */
    int family;
    struct router_address router; /* may no longer be in the router list */
    bool has_registered;          /* the agent has registered from this socket's current port */
};

/* A transport with a poller has two connected sockets, so the kernel looks up the route once and
 * not for each datagram. One is for the router that has the registration, and one for the next
 * router. Both are read, so messages that the old router still forwards arrive. If the router list
 * has gates, there is at most one UDP socket, and the poller watches the gates' epoll set. */
struct transport {
    ph_core* core;
    bool has_poller;
    bool connected; /* uses connected sockets: there is a poller, and no gates */
    bool forked;    /* this is a forked child's copy: no descriptors, and locks may be stuck */
    struct poller poller;
    struct link in_process;
    struct router_list routers;
    struct gates* gates;         /* NULL: the list has none */
    struct lookup_user* lookups; /* one for each name; NULL if all are numeric */
    int lookup_error;            /* getaddrinfo() code of the last name without an address */
    struct channel channel[2];
    unsigned joined;       /* index of the channel that carries messages */
    bool moving;           /* changing routers: the other channel carries the register frames */
    unsigned moves, joins; /* last seen values of registration.moves and registration.joins */
    /* Unconnected socket only: router changes since the last join or change of source port. Trying
     * another router while still registered (registration.is_checking) does not count. */
    unsigned moves_on_port;
    int previous_port; /* a socket that holds the port of an earlier registration; -1: none */
    uint64_t previous_until;
    bool mtu_is_stale;
    struct gso_state gso; /* GSO state of the path to the current router */
    struct link_speed speed;
    unsigned ipv6_bytes;   /* size of the longest datagram over IPv6 */
    size_t buffer_bytes;   /* receive buffer size that the kernel granted */
    size_t backlog_bytes;  /* bytes of the core's output that the socket has not taken */
    bool awaits_room;      /* the output is blocked until the socket is writable */
    bool long_gso_batches; /* the last read returned large GSO batches */
    bool drained;          /* the last read has emptied the socket */
    uint64_t empty_at;     /* when a read last emptied the socket */
    uint64_t datagrams;    /* count of frames passed to the core */
    uint64_t foreign;      /* datagrams that came from no router */
    uint64_t malformed;    /* datagrams that were no frames for an agent */
};

/* `routers` and `port` are those of ph_open(). Without a poller there is one socket, which is not
 * connected, and no other descriptor. If no router has an address, transport_work() gives the core
 * the event PH_REFUSED with PH_INVALID. False: see errno; the transport is closed. */
bool transport_open(struct transport* transport,
                    ph_core* core,
                    const char* routers,
                    uint16_t port,
                    bool with_poller);
/* Call it before deleting the core. Does nothing if the transport is closed, or all zero. */
void transport_close(struct transport* transport);
/* Like transport_open() and transport_close(), but these also create and delete the core. */
bool transport_open_with_core(struct transport* transport,
                              const char* routers,
                              const ph_options* options,
                              const ph_identity* identity,
                              const ph_key* key,
                              bool with_poller);
void transport_close_with_core(struct transport* transport);
/* Updates the events that the poller watches. If `reads_messages` is false, the poller ignores
 * input on the message socket, which another thread reads. */
void transport_watch(struct transport* transport, bool reads_messages);
/* Reads the sockets that poller_wait() has returned. */
void transport_read_ready(struct transport* transport, unsigned readable);
/* Gives one batch of datagrams from a channel's socket to the core. Returns the current time. */
uint64_t transport_read_channel(struct transport* transport, unsigned index);
/* Does what is due in the core, takes the results of lookups, and sends. What the socket does not
 * take stays in the core's output. Returns when to call it again. */
uint64_t transport_work(struct transport* transport, uint64_t now);

/* What to wait for: the socket that carries messages, or the set of the gates. */
static inline int transport_fd(const struct transport* transport) {
    return transport->gates != NULL && SYSTEM_LINUX ? transport->gates->set
                                                    : transport->channel[transport->joined].fd;
}

static inline uint64_t transport_read(struct transport* transport) {
    return transport_read_channel(transport, transport->joined);
}

/* The process caches buffers for reuse between these calls, which are counted. Each open transport
 * holds the cache. Code that frees messages or a core after transport_close() should hold it
 * too. */
void process_buffers_hold(void);
void process_buffers_release(void);

/* --- between the transport's own files --- */
/* Opens a UDP socket with the configured buffer size. Returns -1 and sets errno on failure. */
int transport_socket(int family);
/* Aims the channels at the routers that the core has chosen, and sets the size of datagrams. */
void transport_follow(struct transport* transport, uint64_t now);
void transport_send(struct transport* transport, uint64_t now);
void receive_buffers_free(void);
