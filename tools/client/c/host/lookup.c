/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/lookup.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

#include "host/addresses.h"

/* Other agents may reuse a DNS result for this long after its lookup began. */
static const uint64_t kRecent = 1000 * MS;

struct lookup {
    struct lookup* next;
    struct link waiting; /* the lookup_users to wake when the lookup ends */
    unsigned users;
    bool running;
    uint64_t recent_until;
    struct lookup_result result;
    uint16_t port;
    char host[];
};

/* All lookups of the process, newest first. lock_lists() guards the list and all its members. */
static struct lookup* lookups;

static struct lookup_result resolve(const char* host, uint16_t port, int flags) {
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = flags | AI_NUMERICSERV};
    struct addrinfo* first = NULL;
    char service[8];
    snprintf(service, sizeof service, "%u", port);
    struct lookup_result result = {.error = getaddrinfo(host, service, &hints, &first)};
    if (result.error != 0) {
        return result;
    }
    size_t most = 1;
    for (const struct addrinfo* at = first; at != NULL; at = at->ai_next) {
        ++most;
    }
    result.addresses = malloc(most * sizeof *result.addresses);
    result.error = result.addresses != NULL ? 0 : EAI_MEMORY;
    for (const struct addrinfo* at = first; at != NULL && result.error == 0; at = at->ai_next) {
        struct socket_address address = {.bytes = at->ai_addrlen};
        if ((at->ai_family == AF_INET || at->ai_family == AF_INET6) &&
            address.bytes <= sizeof address.v6) {
            memcpy(&address.v6, at->ai_addr, address.bytes);
            result.addresses[result.count++] = router_address_of(&address);
        }
    }
    freeaddrinfo(first);
    return result;
}

struct lookup_result lookup_numeric(const struct router_name* name) {
    return resolve(name->host, name->port, AI_NUMERICHOST);
}

/* Frees the finished lookups that have no user and are too old for reuse. The caller holds
 * lock_lists(). */
static void free_unused(uint64_t now) {
    for (struct lookup** at = &lookups; *at != NULL;) {
        struct lookup* const lookup = *at;
        if (lookup->running || lookup->users != 0 || now < lookup->recent_until) {
            at = &lookup->next;
        } else {
            *at = lookup->next;
            free(lookup->result.addresses);
            free(lookup);
        }
    }
}

static void* look_up(void* argument) {
    struct lookup* const lookup = argument;
    const struct lookup_result result = resolve(lookup->host, lookup->port, 0);
    lock_lists();
    lookup->result = result;
    lookup->running = false;
    for (struct link* at; (at = list_take(&lookup->waiting)) != NULL;) {
        const struct lookup_user* const user = CONTAINER_OF(at, struct lookup_user, link);
        if (user->poller != NULL) {
            poller_wake(user->poller);
        }
    }
    free_unused(now_us());
    unlock_lists();
    return NULL;
}

/* A forked child has no lookup threads, so its agents must not wait for running lookups. */
void lookups_forked(void) {
    for (struct lookup* lookup = lookups; lookup != NULL; lookup = lookup->next) {
        lookup->result.error = lookup->running ? EAI_AGAIN : lookup->result.error;
        lookup->running = false;
        lookup->recent_until = 0;
        while (list_take(&lookup->waiting) != NULL) {
        }
    }
}

/* Starts a thread that resolves `name`. Returns NULL on failure. The caller holds lock_lists(). */
static struct lookup* start(const struct router_name* name, uint64_t now) {
    const size_t bytes = strlen(name->host) + 1;
    struct lookup* const lookup = malloc(sizeof *lookup + bytes);
    if (lookup == NULL) {
        return NULL;
    }
    *lookup = (struct lookup){
        .next = lookups, .running = true, .recent_until = now + kRecent, .port = name->port};
    list_clear(&lookup->waiting);
    memcpy(lookup->host, name->host, bytes);
    pthread_t thread;
    if (start_thread(&thread, look_up, lookup) != 0) {
        free(lookup);
        return NULL;
    }
    pthread_detach(thread);
    return lookups = lookup;
}

bool lookup_begin(struct lookup_user* user, const struct router_name* name, bool recent) {
    assert(user->lookup == NULL);
    const uint64_t now = now_us();
    lock_lists();
    free_unused(now);
    struct lookup* lookup = lookups;
    while (lookup != NULL &&
           (lookup->port != name->port || strcmp(lookup->host, name->host) != 0)) {
        lookup = lookup->next;
    }
    if (lookup == NULL || !(lookup->running || (recent && now < lookup->recent_until))) {
        lookup = start(name, now);
    }
    if (lookup != NULL) {
        ++lookup->users;
        if (lookup->running) {
            list_append(&lookup->waiting, &user->link);
        }
    }
    unlock_lists();
    user->lookup = lookup;
    return lookup != NULL;
}

bool lookup_take(struct lookup_user* user, struct lookup_result* result) {
    lock_lists();
    const bool running = user->lookup->running;
    unlock_lists();
    if (running) {
        return false;
    }
    /* The lookup has ended, so its result is constant and can be read without the lock. */
    const struct lookup_result* const shared = &user->lookup->result;
    const size_t bytes = shared->count * sizeof *shared->addresses;
    *result = (struct lookup_result){.error = bytes != 0 ? EAI_MEMORY : shared->error};
    if (bytes != 0 && (result->addresses = malloc(bytes)) != NULL) {
        memcpy(result->addresses, shared->addresses, bytes);
        result->count = shared->count;
        result->error = 0;
    }
    lookup_leave(user);
    return true;
}

void lookup_leave(struct lookup_user* user) {
    if (user->lookup != NULL) {
        lock_lists();
        assert(user->lookup->users != 0);
        list_remove(&user->link);
        --user->lookup->users;
        unlock_lists();
        user->lookup = NULL;
    }
}

void lookups_release(void) {
    lock_lists();
    free_unused(NEVER);
    unlock_lists();
}
