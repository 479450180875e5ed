/* SPDX-License-Identifier: BSD-3-Clause */
/* Resolves routers' host names. A name server may take many seconds, so each lookup runs in its own
 * detached thread. The agents of a process share lookups of the same name. */
#pragma once

#include "host/system.h"
#include "protocol/registration/router_list.h"

struct lookup_result {
    int error; /* result of getaddrinfo(); 0: success */
    unsigned count;
    struct router_address* addresses; /* the receiver of the result must free() it */
};

/* One agent's reference to a shared lookup. All zero: it has none. */
struct lookup_user {
    struct link link; /* node in lookup->waiting while the lookup runs */
    struct lookup* lookup;
    const struct poller* poller; /* woken when the lookup ends; may be NULL */
    int error;                   /* getaddrinfo() code of the last failed lookup */
};

/* Parses a host that is a numeric address. Never blocks. */
struct lookup_result lookup_numeric(const struct router_name* name);
/* Attaches `user` to a running lookup of the name or, if `recent` is set, to a finished one that
 * began under a second ago. Otherwise starts a new lookup. Returns false if memory or a thread
 * cannot be allocated. */
bool lookup_begin(struct lookup_user* user, const struct router_name* name, bool recent);
/* Copies the result, and detaches `user` from the lookup. Returns false if it is still running. */
bool lookup_take(struct lookup_user* user, struct lookup_result* result);
/* Detaches `user` from its lookup, if any. The user's poller is not woken afterwards. */
void lookup_leave(struct lookup_user* user);
/* Frees the results that nobody uses. */
void lookups_release(void);
/* Fails the running lookups in the child of a fork(). The caller holds lock_lists(). */
void lookups_forked(void);
