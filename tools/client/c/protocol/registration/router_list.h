/* SPDX-License-Identifier: BSD-3-Clause */
/* The routers that a program has named, and their addresses. The core knows a router by its index
 * in this list. The host looks the names up, and only the host can read an address. */
#pragma once

#include "protocol/registration/registration.h"

/* Equal addresses have equal bytes. */
struct router_address {
    uint8_t bytes[24];
};

struct router_name {
    const char* host;
    uint16_t port;
    bool numeric;       /* the host is an address, so it needs no lookup */
    bool wanted;        /* a lookup should begin */
    bool running;       /* a lookup has begun */
    uint64_t lookup_at; /* when the last one began */
};

struct router_entry {
    struct router_address address;
    unsigned name;
    bool duplicate; /* of an earlier entry; it has no index */
};

enum router_list_state { ROUTERS_PENDING, ROUTERS_READY, ROUTERS_NONE };

struct router_list {
    enum router_list_state state;
    char* text;
    struct router_name* names;
    struct router_entry* entries; /* in the order of the names */
    unsigned name_count, entry_count;
    unsigned moves;    /* as last seen in the registration */
    uint64_t start_at; /* from then on, slow lookups are not waited for */
};

/* Reads a list like that of ph_open(). `port` 0: the default. False: no memory. */
bool router_list_open(struct router_list* list, const char* text, uint16_t port, uint64_t now);
void router_list_close(struct router_list* list);
/* `index` is below the core's number of routers. */
const struct router_address* router_list_address(const struct router_list* list, unsigned index);
bool router_list_has_address(const struct router_list* list, unsigned name);
/* The host has begun a lookup of this name. */
void router_list_lookup_begun(struct router_list* list, unsigned name, uint64_t now);
/* Takes the result of a lookup. Without addresses, the name keeps those that it has. The core's
 * indexes may change, so the host must have sent the core's output before. */
void router_list_update(struct router_list* list,
                        ph_core* core,
                        unsigned name,
                        const struct router_address* found,
                        unsigned count);
/* Marks the names for a new lookup if the core has left a router. */
void router_list_follow(struct router_list* list, const ph_core* core, uint64_t now);
/* Ends the state ROUTERS_PENDING when all names are looked up, or when only some take long. With
 * ROUTERS_NONE the core gets the event PH_REFUSED. Returns when to call it again. */
uint64_t router_list_start(struct router_list* list, ph_core* core, uint64_t now);
