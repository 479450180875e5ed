/* SPDX-License-Identifier: BSD-3-Clause */
/* Points a transport's sockets at the chosen routers, changes their source ports, and finds this
 * host's MTU towards the router. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "host/addresses.h"
#include "host/process.h"
#include "host/transport.h"

enum { SOCKET_BYTES = 4 << 20 }; /* requested buffer size; the system may grant less */

enum { IPV4_UDP = 28, IPV6_UDP = 48 }; /* bytes of the IP and UDP headers */

enum { JUMBO_MTU = 9000 };

/* The shortest time for which an old source port stays bound: the default lease. */
static const uint64_t kHoldPort = 30000 * MS;

int transport_socket(int family) {
    return system_socket(family, (int)setting("POSTHASTE_SOCKET_BUFFER", 1, SOCKET_BYTES));
}

static void release_oldest_port(struct transport* transport) {
    struct held_port* const held = transport->held;
    close_fd(&held->fd);
    memmove(held, held + 1, --transport->held_count * sizeof *held);
}

/* Keeps an old source port bound until its lease has expired, even if the agent moves again. A
 * router that has missed the move would otherwise get ICMP "port unreachable", and consider the
 * agent dead. */
static void hold_port(struct transport* transport, const struct socket_address* own, uint64_t now) {
    if (transport->held_count == HELD_PORTS_MAX) {
        release_oldest_port(transport);
    }
    int fd = system_socket(own->any.sa_family, 1);
    /* Once half of the descriptor limit is in use, do not double the agent's descriptors. */
    const bool is_scarce =
        (!transport->connected || transport->held_count != 0) && fd >= sysconf(_SC_OPEN_MAX) / 2;
    if (fd < 0 || is_scarce || bind(fd, &own->any, own->bytes) != 0) {
        close_fd(&fd);
        return;
    }
    const uint64_t lease = transport->core->registration.schedule.lease;
    transport->held[transport->held_count++] =
        (struct held_port){fd, now + max_u64(kHoldPort, lease != NEVER ? lease : 0)};
}

/* Discards the datagrams that arrived at the old port. They may be for its previous owner, and
 * would seem to come from the new port. */
static void discard_input(int fd) {
    enum { DATAGRAMS_MAX = 1 << 16 }; /* more than the socket's buffer holds */

    for (unsigned i = 0; i < DATAGRAMS_MAX; ++i) {
        if (recv(fd, &(char){0}, 1, MSG_DONTWAIT) < 0 && errno == EAGAIN) {
            break;
        }
    }
}

/* Switches to a new source port, because NAT and load balancers pin a flow to its router, even a
 * dead one. Disconnecting a socket makes Linux release its ephemeral port (__udp_disconnect()), and
 * bind a new port on the next use. */
static void change_port(struct transport* transport, struct channel* channel, uint64_t now) {
    const struct sockaddr nowhere = {.sa_family = AF_UNSPEC};
    struct socket_address own = {.bytes = sizeof own.v6};
    const bool holds =
        channel->has_registered && getsockname(channel->fd, &own.any, &own.bytes) == 0;
    connect(channel->fd, &nowhere, sizeof nowhere);
    discard_input(channel->fd);
    channel->has_registered = false;
    ++transport->channel[transport->connected ? channel - transport->channel : 0].port_changes;
    if (holds) {
        hold_port(transport, &own, now);
    }
}

/* Connects a channel's socket to its router. A failure needs no handling: the router then does not
 * respond, and the core tries the next one. */
static void connect_channel(struct transport* transport, unsigned index) {
    struct channel* const channel = &transport->channel[index];
    const int family = family_of(&channel->router);
    if (family != channel->family) {
        int other = transport_socket(family);
        poller_remove(&transport->poller, index);
        const bool replaced = other >= 0 && system_replace_socket(channel->fd, other);
        close_fd(&other);
        if (!poller_add(&transport->poller, index, channel->fd) || !replaced) {
            return;
        }
        channel->family = family;
        /* Wake any application thread that is still polling the replaced socket. */
        wakeup_set(&transport->poller.reader);
    }
    const struct socket_address router = socket_address_of(&channel->router, family);
    connect(channel->fd, &router.any, router.bytes);
}

static void take_join(struct transport* transport) {
    if (transport->moving) {
        transport->joined ^= 1;
        transport->gso = (struct gso_state){0};
        transport->speed = (struct link_speed){0};
        transport->mtu_is_stale = true;
        if (transport->connected) {
            /* Wake any application thread that is still polling the old router's socket. */
            wakeup_set(&transport->poller.reader);
        }
    }
    transport->channel[transport->joined].has_registered = true;
    transport->moves_on_port = 0;
}

/* Points a channel at the router that the core has chosen. A connected socket gets a new source
 * port each time. The single unconnected socket also carries the agent's messages, so it gets a new
 * port only after every router has been tried, or if a router has another agent at its port. */
static void take_move(struct transport* transport, uint64_t now) {
    const struct registration* const r = &transport->core->registration;
    const unsigned index = transport->joined ^ transport->moving;
    transport->channel[index].router = *router_list_address(&transport->routers, r->router);
    transport->mtu_is_stale |= !transport->moving;
    const bool is_port_refused = transport->socket_changes != ph_core_socket(transport->core);
    transport->socket_changes = ph_core_socket(transport->core);
    if (transport->connected) {
        change_port(transport, &transport->channel[index], now);
        connect_channel(transport, index);
    } else if (transport->channel[0].fd >= 0 &&
               (is_port_refused ||
                (r->moves != 0 && !r->is_checking && !slow_link_needs_port(r, now) &&
                 ++transport->moves_on_port >= r->routers))) {
        change_port(transport, &transport->channel[transport->joined], now);
        transport->moves_on_port = 0;
        if (is_port_refused) { /* the next send, which would bind it, may be after a pause */
            const struct socket_address any =
                socket_address_of(&(struct router_address){{0}}, transport->channel[0].family);
            (void)!bind(transport->channel[0].fd, &any.any, any.bytes);
        }
    }
}

/* Returns the MTU of the route to a router, or 0 if unknown. Uses a temporary socket, because only
 * a connected one has a route. */
static unsigned mtu_towards(const struct router_address* router) {
    const struct socket_address to = socket_address_of(router, family_of(router));
    int fd = transport_socket(to.any.sa_family);
    const unsigned mtu =
        fd >= 0 && connect(fd, &to.any, to.bytes) == 0 ? system_mtu(fd, to.any.sa_family) : 0;
    close_fd(&fd);
    return mtu;
}

static void fit_datagrams(struct transport* transport) {
    struct deliveries* const all = &transport->core->deliveries;
    const struct router_address* const router = &transport->channel[transport->joined].router;
    /* Assume IPv6 header sizes for a gate, which may reach its router over IPv6. */
    const bool v6 = family_of(router) == AF_INET6 || is_gate(router);
    const unsigned headers = v6 ? IPV6_UDP : IPV4_UDP;
    const unsigned mtu = is_gate(router) ? 0 : mtu_towards(router);
    all->datagram_bytes =
        (unsigned)min_u64(v6 ? transport->ipv6_bytes : all->datagram_max,
                          mtu > headers ? max_u64(mtu - headers, DATAGRAM_MIN) : NEVER);
    const uint64_t jumbo = is_gate(router) ? JUMBO_MTU : min_u64(mtu, JUMBO_MTU);
    all->host_jumbo_bytes = (uint16_t)(jumbo - min_u64(jumbo, headers));
    transport->mtu_is_stale = false;
}

void transport_follow(struct transport* transport, uint64_t now) {
    const struct registration* const r = &transport->core->registration;
    if (transport->joins != r->joins) {
        transport->joins = r->joins;
        take_join(transport);
    }
    transport->moving = r->moving;
    if (transport->moves != r->moves) {
        transport->moves = r->moves;
        take_move(transport, now);
    }
    if (transport->mtu_is_stale) {
        fit_datagrams(transport);
    }
    while (transport->held_count != 0 && now >= transport->held[0].until) {
        release_oldest_port(transport);
    }
}
