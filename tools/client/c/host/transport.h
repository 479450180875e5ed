/* SPDX-License-Identifier: BSD-3-Clause */
/* A transport carries datagrams between a protocol core (ph_core) and its routers. It owns the
 * sockets and the routers' addresses. No function blocks. Only one thread at a time may use a
 * transport and its core. A transport must not be moved in memory. */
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
    int fd; /* never changes; both channels share one socket unless transport.connected */
    int family;
    struct router_address router; /* may no longer be in the router list */
    bool has_registered;          /* the agent has registered from this socket's current port */
    unsigned port_changes;        /* channel 0 counts them for a shared socket */
};

/* An earlier source port, at which a router may still have the agent's session. */
struct held_port {
    int fd; /* a bound socket that is never read */
    uint64_t until;
};

enum { HELD_PORTS_MAX = 8 };

/* A transport with a poller has two connected UDP sockets; connecting saves the kernel a route
 * lookup per datagram. One socket is for the router at which the agent is registered, and one for
 * the router that it tries next. Both are read, so that messages which the old router still
 * forwards after a change arrive. If the router list has gates (WebSocket proxies), there is at
 * most one UDP socket, and the poller watches the gates' epoll set. */
struct transport {
    ph_core* core;
    bool has_poller;
    bool connected; /* uses connected sockets: there is a poller, and no gates */
    bool forked;    /* copy in a forked child: descriptors are closed, locks may be held forever */
    struct poller poller;
    struct link in_process;
    struct router_list routers;
    struct gates* gates;         /* NULL if the router list has no gate URL */
    struct lookup_user* lookups; /* one per router name; NULL if no name needs DNS */
    int lookup_error;            /* getaddrinfo() error of the last name that failed to resolve */
    bool has_told_unresolved;
    struct channel channel[2];
    unsigned joined;         /* index of the channel that carries messages */
    bool moving;             /* changing routers: the other channel carries the register frames */
    unsigned moves, joins;   /* last seen values of registration.moves and registration.joins */
    unsigned socket_changes; /* last seen value of ph_core_socket() */
    /* For an unconnected socket only: number of router changes since the agent last registered or
     * changed its source port. Trying another router while still registered
     * (registration.is_checking) does not count. */
    unsigned moves_on_port;
    struct held_port held[HELD_PORTS_MAX]; /* the oldest first */
    unsigned held_count;
    bool mtu_is_stale;
    struct gso_state gso; /* GSO state of the path to the current router */
    struct link_speed speed;
    unsigned ipv6_bytes;   /* largest UDP payload in bytes if the router uses IPv6 */
    size_t buffer_bytes;   /* receive buffer size that the kernel granted */
    size_t backlog_bytes;  /* bytes of the core's output that the socket has not taken */
    bool awaits_room;      /* the output is blocked until the socket is writable */
    bool long_gso_batches; /* the last read returned large GSO batches */
    bool drained;          /* the last read has emptied the socket */
    uint64_t empty_at;     /* when a read last emptied the socket */
    uint64_t datagrams;    /* count of frames passed to the core */
    uint64_t foreign;      /* count of datagrams dropped because the source is no router */
    uint64_t malformed;    /* count of frames that the core rejected as invalid */
};

/* `routers` is the router list as in ph_open(), and `port` the default port. Without a poller or
 * gates there is one unconnected socket and no other descriptor. If no item is a valid address,
 * transport_work() later queues the event PH_REFUSED with the error PH_INVALID. On failure, closes
 * the transport, sets errno and returns false. */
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
 * input on the current router's socket, because another thread reads that socket. */
void transport_watch(struct transport* transport, bool reads_messages);
/* Reads the sockets whose bits are set in `readable`, the result of poller_wait(). */
void transport_read_ready(struct transport* transport, unsigned readable);
/* Gives one batch of datagrams from a channel's socket to the core. Returns the current time. */
uint64_t transport_read_channel(struct transport* transport, unsigned index);
/* Runs the core's timers, collects DNS results, and sends the core's output. Frames that do not fit
 * the socket buffer stay queued in the core. Returns when to call it again. */
uint64_t transport_work(struct transport* transport, uint64_t now);

/* Returns the descriptor to poll for input: the current router's socket, or the epoll set if the
 * router list has gates. */
static inline int transport_fd(const struct transport* transport) {
    return transport->gates != NULL && SYSTEM_LINUX ? transport->gates->set
                                                    : transport->channel[transport->joined].fd;
}

/* Whether all names have failed to resolve so far. They are still being retried. */
static inline bool transport_awaits_names(const struct transport* transport) {
    return transport->has_told_unresolved && transport->routers.state == ROUTERS_PENDING;
}

static inline uint64_t transport_read(struct transport* transport) {
    return transport_read_channel(transport, transport->joined);
}

/* A reference count on the process's caches (buffers, DNS results, TLS context); the last release
 * frees them. Each open transport holds a reference. Code that frees messages or a core after
 * transport_close() should hold one too, or the freed memory stays cached. */
void process_buffers_hold(void);
void process_buffers_release(void);

/* --- between the transport's own files --- */
/* Opens a UDP socket with the configured buffer size. Returns -1 and sets errno on failure. */
int transport_socket(int family);
/* Applies the core's choice of routers to the sockets, and updates the datagram size limit from the
 * MTU of the route. */
void transport_follow(struct transport* transport, uint64_t now);
void transport_send(struct transport* transport, uint64_t now);
void receive_buffers_free(void);
