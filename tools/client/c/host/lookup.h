/* SPDX-License-Identifier: BSD-3-Clause */
/* Finds the addresses of routers' names. A name server may take many seconds, so each lookup has a
 * thread of its own, which nobody waits for. The agents of a process share lookups. */
#pragma once

#include "host/system.h"
#include "protocol/registration/router_list.h"

struct lookup_result {
    int error; /* of getaddrinfo() */
    unsigned count;
    struct router_address* addresses; /* for free() */
};

/* One agent's share in a lookup. All zero: it has none. */
struct lookup_user {
    struct link link; /* while the lookup runs */
    struct lookup* lookup;
    const struct poller* poller; /* may be NULL; the lookup's thread wakes it at its end */
    int error;                   /* of the last lookup */
};

/* Reads a host that is an address. Never waits. */
struct lookup_result lookup_numeric(const struct router_name* name);
/* Joins a lookup of the name that is running, or with `recent` one that has just ended. Else it
 * begins one. False: no memory or no thread. */
bool lookup_begin(struct lookup_user* user, const struct router_name* name, bool recent);
/* False: it is still running. Else the user has left it. */
bool lookup_take(struct lookup_user* user, struct lookup_result* result);
/* The poller is not woken afterwards. */
void lookup_leave(struct lookup_user* user);
/* Frees the results that nobody uses. */
void lookups_release(void);
/* In the child of a fork(), with lock_lists(). */
void lookups_forked(void);
