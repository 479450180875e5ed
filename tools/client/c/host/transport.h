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

/* The way to one router. */
struct channel {
    int fd; /* the number never changes; without a poller both channels have the same */
    int family;
    struct router_address router; /* it may have left the list */
    bool has_registered;          /* from its present port */
};

/* A transport with a poller has two connected sockets, so the kernel finds the way once and not for
 * each datagram. One is for the router that has the registration, and one for the next router. Both
 * are read, so messages that the old router still forwards arrive. With gates in the list it has
 * one UDP socket at most, and its poller watches their set. */
struct transport {
    ph_core* core;
    bool has_poller;
    bool connected; /* it has a poller, and no gates */
    bool forked;    /* this is the copy in a child: it has no descriptors, and locks may be held */
    struct poller poller;
    struct link in_process;
    struct router_list routers;
    struct gates* gates;         /* NULL: the list has none */
    struct lookup_user* lookups; /* one for each name; NULL if all are numeric */
    int lookup_error;            /* of getaddrinfo(), for the last name that had no address */
    struct channel channel[2];
    unsigned joined;        /* index of the channel that carries messages */
    bool moving;            /* the other one carries the registers */
    unsigned moves, joins;  /* as last seen in the registration */
    unsigned moves_on_port; /* without a poller: since the last registration, trials aside */
    int previous_port;      /* a socket that holds the port of an earlier registration; -1: none */
    uint64_t previous_until;
    bool mtu_is_stale;
    struct gso_state gso; /* to the router that has the registration */
    struct link_speed speed;
    unsigned ipv6_bytes;   /* of the longest datagram over IPv6 */
    size_t buffer_bytes;   /* that the kernel has granted for receiving */
    size_t backlog_bytes;  /* of the core's output that the socket has not taken */
    bool awaits_room;      /* the output is blocked until the socket is writable */
    bool long_gso_batches; /* came with the last read */
    bool drained;          /* the last read has emptied the socket */
    uint64_t empty_at;     /* when a read last did */
    uint64_t datagrams;    /* that the core has got */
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
/* Before the core is deleted. Does nothing if the transport is closed, or all zero. */
void transport_close(struct transport* transport);
/* The same two with a core of core_open(). */
bool transport_open_with_core(struct transport* transport,
                              const char* routers,
                              const ph_options* options,
                              const ph_identity* identity,
                              const ph_key* key,
                              bool with_poller);
void transport_close_with_core(struct transport* transport);
/* Has the poller watch the sockets as the transport needs it. `reads_messages` false: it leaves
 * the datagrams of the socket for messages to another thread. */
void transport_watch(struct transport* transport, bool reads_messages);
/* Reads the sockets that poller_wait() has returned. */
void transport_read_ready(struct transport* transport, unsigned readable);
/* Gives one batch of datagrams from a channel's socket to the core. Returns the time. */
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

/* The process keeps buffers for reuse until its last user has left. An open transport is a user. A
 * caller that frees messages or a core after transport_close() should be one, too. */
void process_buffers_hold(void);
void process_buffers_release(void);

/* --- between the transport's own files --- */
/* -1: see errno. */
int transport_socket(int family);
/* Aims the channels at the routers that the core has chosen, and sets the size of datagrams. */
void transport_follow(struct transport* transport, uint64_t now);
void transport_send(struct transport* transport, uint64_t now);
void receive_buffers_free(void);
