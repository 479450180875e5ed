/* SPDX-License-Identifier: BSD-3-Clause */
/* The routers that the application has named, and their addresses. The core knows a router only by
 * its index in this list. The host resolves the names.
 *
 * The order is one of preference. Names keep the application's order, unless ph_options.spread is
 * set. The addresses of a name are ordered by rendezvous hashing with the host's name. So hosts
 * spread evenly, the agents of a host agree, and a new address attracts only its share of hosts. */
#pragma once

#include <string.h>

#include "protocol/registration/registration.h"

/* An IPv6 or IPv4-mapped address and a port, in network order, followed by bytes of the host's own.
 * Equal addresses must have equal bytes. */
struct router_address {
    uint8_t bytes[24];
};

enum { ADDRESS_V4_AT = 12, ADDRESS_PORT_AT = 16, ADDRESS_OWN_AT = 18 };

static const uint8_t kMappedPrefix[ADDRESS_V4_AT] = {[10] = 0xff, [11] = 0xff};

static inline bool router_address_is_ipv4(const struct router_address* address) {
    return memcmp(address->bytes, kMappedPrefix, sizeof kMappedPrefix) == 0;
}

struct router_name {
    const char* host;
    uint16_t port;
    bool numeric;       /* `host` is an IP address, so it needs no lookup */
    bool wanted;        /* the host should begin a DNS lookup of this name */
    bool running;       /* a lookup is in progress */
    uint64_t lookup_at; /* when the last lookup began */
    uint64_t rank;      /* names with a lower one are preferred */
};

struct router_entry {
    struct router_address address;
    unsigned name;
    uint64_t rank;  /* among the addresses of its name */
    bool duplicate; /* an earlier entry has the same address, so this one has no router index */
};

enum router_list_state { ROUTERS_PENDING, ROUTERS_READY, ROUTERS_NONE };

struct router_list {
    enum router_list_state state;
    char* text;
    struct router_name* names;
    struct router_entry* entries; /* in the order of preference */
    unsigned name_count, entry_count;
    /* The value of registration.moves (how often the agent has turned to a router, even to the same
     * one again) at the last router_list_follow(). */
    unsigned moves;
    uint64_t host_hash;
    uint64_t start_at; /* when to stop waiting for slow lookups */
};

/* Parses a router list as for ph_open(). `port` 0 selects the default port. `host_name` is that
 * of this machine. Returns false if memory runs out. */
bool router_list_open(struct router_list* list,
                      const ph_core* core,
                      const char* text,
                      uint16_t port,
                      const char* host_name,
                      uint64_t now);
void router_list_close(struct router_list* list);
/* Returns the address of a router. `index` must be below registration.routers. */
const struct router_address* router_list_address(const struct router_list* list, unsigned index);
bool router_list_has_address(const struct router_list* list, unsigned name);
/* Records that the host has begun a lookup of list->names[name]. */
void router_list_lookup_begun(struct router_list* list, unsigned name, uint64_t now);
/* Stores the result of a lookup. The IP family of found[0] is preferred. If `count` is 0, the name
 * keeps its old addresses. Router indexes may change, so the host must first send the core's
 * pending output. */
void router_list_update(struct router_list* list,
                        ph_core* core,
                        unsigned name,
                        const struct router_address* found,
                        unsigned count);
/* Requests new DNS lookups of the router names if the agent has given up on a router since the last
 * call, even if that is its only router, and otherwise once a minute. */
void router_list_follow(struct router_list* list, const ph_core* core, uint64_t now);
/* Changes the list's state from ROUTERS_PENDING to ROUTERS_READY once all DNS lookups have ended,
 * or at `start_at` if there is an address by then. Without any address, it requests the lookups
 * again. Only if no name could ever resolve does the state become ROUTERS_NONE, and the application
 * gets PH_REFUSED. Returns when to call it again, or NEVER. */
uint64_t router_list_start(struct router_list* list, ph_core* core, uint64_t now);
