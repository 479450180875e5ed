/* SPDX-License-Identifier: BSD-3-Clause */
/* The routers that the application has named, and their addresses. The core knows a router only by
 * its index in this list. The host resolves the names; addresses are opaque to the core. */
#pragma once

#include "protocol/registration/registration.h"

/* An address in the host's own encoding. Equal addresses must have equal bytes. */
struct router_address {
    uint8_t bytes[24];
};

struct router_name {
    const char* host;
    uint16_t port;
    bool numeric;       /* `host` is an IP address, so it needs no lookup */
    bool wanted;        /* the host should begin a DNS lookup of this name */
    bool running;       /* a lookup is in progress */
    uint64_t lookup_at; /* when the last lookup began */
};

struct router_entry {
    struct router_address address;
    unsigned name;
    bool duplicate; /* an earlier entry has the same address, so this one has no router index */
};

enum router_list_state { ROUTERS_PENDING, ROUTERS_READY, ROUTERS_NONE };

struct router_list {
    enum router_list_state state;
    char* text;
    struct router_name* names;
    struct router_entry* entries; /* in the order of the names */
    unsigned name_count, entry_count;
    /* The value of registration.moves (how often the agent has turned to a router, even to the same
     * one again) at the last router_list_follow(). */
    unsigned moves;
    uint64_t start_at; /* when to stop waiting for slow lookups */
};

/* Parses a router list as for ph_open(). `port` 0 selects the default port. Returns false if memory
 * runs out. */
bool router_list_open(struct router_list* list, const char* text, uint16_t port, uint64_t now);
void router_list_close(struct router_list* list);
/* Returns the address of a router. `index` must be below registration.routers. */
const struct router_address* router_list_address(const struct router_list* list, unsigned index);
bool router_list_has_address(const struct router_list* list, unsigned name);
/* Records that the host has begun a lookup of list->names[name]. */
void router_list_lookup_begun(struct router_list* list, unsigned name, uint64_t now);
/* Stores the result of a lookup. If `count` is 0, the name keeps its old addresses. Router indexes
 * may change, so the host must first send the core's pending output. */
void router_list_update(struct router_list* list,
                        ph_core* core,
                        unsigned name,
                        const struct router_address* found,
                        unsigned count);
/* Requests new DNS lookups of the router names if the agent has given up on a router since the last
 * call, even if that is its only router. */
void router_list_follow(struct router_list* list, const ph_core* core, uint64_t now);
/* Changes the list's state from ROUTERS_PENDING to ROUTERS_READY once all DNS lookups have ended,
 * or at `start_at` if there is an address by then. If the lookups yield no address, the state
 * becomes ROUTERS_NONE and the application gets PH_REFUSED. Returns when to call it again, or
 * NEVER. */
uint64_t router_list_start(struct router_list* list, ph_core* core, uint64_t now);
