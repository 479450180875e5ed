/* SPDX-License-Identifier: BSD-3-Clause */
/* Converts between socket addresses and the addresses of a router list. */
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include "protocol/registration/router_list.h"

/* The host's own bytes in a router_address: a gate number (0 for a plain router; see gates_mark())
 * and an IPv6 scope id. A router's address has the same bytes whether it came from an IPv4 or an
 * IPv6 socket. */
enum { ADDRESS_GATE_AT = ADDRESS_OWN_AT, ADDRESS_SCOPE_AT = 20 };

struct socket_address {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    };

    socklen_t bytes;
};

static inline int family_of(const struct router_address* address) {
    return router_address_is_ipv4(address) ? AF_INET : AF_INET6;
}

static inline bool is_loopback(const struct router_address* address) {
    return family_of(address) == AF_INET
               ? address->bytes[ADDRESS_V4_AT] == 127
               : memcmp(address->bytes, &in6addr_loopback, sizeof in6addr_loopback) == 0;
}

static inline struct router_address router_address_of(const struct socket_address* from) {
    struct router_address address = {{0}};
    if (from->any.sa_family == AF_INET) {
        memcpy(address.bytes, kMappedPrefix, sizeof kMappedPrefix);
        memcpy(address.bytes + ADDRESS_V4_AT, &from->v4.sin_addr, sizeof from->v4.sin_addr);
        memcpy(address.bytes + ADDRESS_PORT_AT, &from->v4.sin_port, sizeof from->v4.sin_port);
    } else {
        memcpy(address.bytes, &from->v6.sin6_addr, sizeof from->v6.sin6_addr);
        memcpy(address.bytes + ADDRESS_PORT_AT, &from->v6.sin6_port, sizeof from->v6.sin6_port);
        memcpy(address.bytes + ADDRESS_SCOPE_AT, &from->v6.sin6_scope_id, sizeof(uint32_t));
    }
    return address;
}

/* Converts an address for a socket of `family`. The result has the exact length of that family's
 * sockaddr, because BSD kernels refuse any other. */
static inline struct socket_address socket_address_of(const struct router_address* from,
                                                      int family) {
    struct socket_address address;
    memset(&address, 0, sizeof address);
    address.any.sa_family = (sa_family_t)family;
    if (family == AF_INET) {
        memcpy(&address.v4.sin_addr, from->bytes + ADDRESS_V4_AT, sizeof address.v4.sin_addr);
        memcpy(&address.v4.sin_port, from->bytes + ADDRESS_PORT_AT, sizeof address.v4.sin_port);
        address.bytes = sizeof address.v4;
    } else {
        memcpy(&address.v6.sin6_addr, from->bytes, sizeof address.v6.sin6_addr);
        memcpy(&address.v6.sin6_port, from->bytes + ADDRESS_PORT_AT, sizeof address.v6.sin6_port);
        memcpy(&address.v6.sin6_scope_id, from->bytes + ADDRESS_SCOPE_AT, sizeof(uint32_t));
        address.bytes = sizeof address.v6;
    }
    return address;
}

/* Compares without the IPv6 scope, which the kernel adds to the source of a datagram. */
static inline bool same_host_and_port(const struct router_address* a,
                                      const struct router_address* b) {
    return memcmp(a, b, ADDRESS_SCOPE_AT) == 0;
}
