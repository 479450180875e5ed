/* SPDX-License-Identifier: BSD-3-Clause */
/* The addresses of an agent's routers. A name server may take many seconds, so each lookup has a
 * thread of its own, which nobody waits for. */
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/agent.h"

/* Between two lookups of a name; and until an agent begins with the addresses that it has. */
static const uint64_t kLookupPause = 2000 * MS, kSlowLookup = 2000 * MS;

/* The agent frees it when it is done. If the agent has left before, the lookup's thread does. */
struct lookup {
    pthread_mutex_t lock;
    int wake; /* the agent's; -1: it has left */
    bool done;
    struct addresses found;
    char service[8];
    char name[];
};

static bool same_endpoint(const union endpoint* a, const union endpoint* b) {
    if (a->any.sa_family != b->any.sa_family) {
        return false;
    }
    return a->any.sa_family == AF_INET ? a->v4.sin_addr.s_addr == b->v4.sin_addr.s_addr
                                       : IN6_ARE_ADDR_EQUAL(&a->v6.sin6_addr, &b->v6.sin6_addr);
}

static bool contains(const struct addresses* addresses, const union endpoint* endpoint) {
    for (unsigned i = 0; i < addresses->count; ++i) {
        if (same_endpoint(&addresses->each[i], endpoint)) {
            return true;
        }
    }
    return false;
}

static struct addresses resolve(const char* name, const char* service, int flags) {
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = flags | AI_NUMERICSERV};
    struct addrinfo* first = NULL;
    struct addresses found = {0};
    if (getaddrinfo(name, service, &hints, &first) != 0) {
        return found;
    }
    for (const struct addrinfo* at = first; at != NULL && found.count < ADDRESSES_MAX;
         at = at->ai_next) {
        if (at->ai_addrlen <= sizeof *found.each) {
            memcpy(&found.each[found.count++], at->ai_addr, at->ai_addrlen);
        }
    }
    freeaddrinfo(first);
    return found;
}

static void lookup_delete(struct lookup* lookup) {
    pthread_mutex_destroy(&lookup->lock);
    free(lookup);
}

static void* look_up(void* argument) {
    struct lookup* const lookup = argument;
    const struct addresses found = resolve(lookup->name, lookup->service, 0);
    pthread_mutex_lock(&lookup->lock);
    const bool wanted = lookup->wake >= 0;
    lookup->found = found;
    lookup->done = true;
    if (wanted) {
        signal_fd(lookup->wake);
    }
    pthread_mutex_unlock(&lookup->lock);
    if (!wanted) {
        lookup_delete(lookup);
    }
    return NULL;
}

static void lookup_start(ph_agent* agent, struct router_name* name, uint64_t now) {
    if (name->numeric || name->lookup != NULL || now < name->lookup_at) {
        return;
    }
    const size_t bytes = strlen(name->text) + 1;
    struct lookup* const lookup = calloc(1, sizeof *lookup + bytes);
    if (lookup == NULL) {
        return;
    }
    pthread_t thread;
    pthread_mutex_init(&lookup->lock, NULL);
    lookup->wake = agent->wake;
    memcpy(lookup->service, name->service, sizeof lookup->service);
    memcpy(lookup->name, name->text, bytes);
    if (start_thread(&thread, look_up, lookup) != 0) {
        lookup_delete(lookup);
        return;
    }
    pthread_detach(thread);
    name->lookup = lookup;
    name->lookup_at = now + kLookupPause;
}

/* False: it is still running. */
static bool lookup_take(struct router_name* name, struct addresses* found) {
    struct lookup* const lookup = name->lookup;
    pthread_mutex_lock(&lookup->lock);
    const bool done = lookup->done;
    pthread_mutex_unlock(&lookup->lock);
    if (done) {
        *found = lookup->found;
        lookup_delete(lookup);
        name->lookup = NULL;
    }
    return done;
}

/* Cuts HOST:PORT or [IPv6]:PORT apart. A host alone gets `port`. Any other text stays whole. */
static void split_port(struct router_name* name, char* text, unsigned port) {
    const bool bracketed = *text == '[';
    char* const end = text + strcspn(text, bracketed ? "]" : ":");
    const char* const rest = end + (*end == ']');
    char* stop = NULL;
    const bool has_number = rest[0] == ':' && rest[1] >= '1' && rest[1] <= '9';
    const unsigned long own = has_number ? strtoul(rest + 1, &stop, 10) : port;
    name->text = text;
    if (*end != 0 && end > text + bracketed && own <= UINT16_MAX &&
        *(has_number ? stop : rest) == 0) {
        name->text += bracketed;
        *end = 0;
        port = (unsigned)own;
    }
    snprintf(name->service, sizeof name->service, "%u", (uint16_t)port);
}

bool routers_open(ph_agent* agent, const char* list, uint16_t port) {
    struct routers* const all = &agent->routers;
    const uint64_t now = now_us();
    char* rest = all->text = strdup(list);
    all->start_at = now + kSlowLookup;
    for (char* text; all->names < NAMES_MAX && (text = strsep(&rest, ", ")) != NULL;) {
        if (*text != 0) {
            struct router_name* const name = &all->name[all->names++];
            split_port(name, text, port != 0 ? port : 4747U);
            name->addresses = resolve(name->text, name->service, AI_NUMERICHOST);
            name->numeric = name->addresses.count != 0;
            lookup_start(agent, name, now);
        }
    }
    return all->text != NULL;
}

void routers_close(struct routers* routers) {
    for (unsigned i = 0; i < routers->names; ++i) {
        struct lookup* const lookup = routers->name[i].lookup;
        if (lookup != NULL) {
            pthread_mutex_lock(&lookup->lock);
            const bool done = lookup->done;
            lookup->wake = -1;
            pthread_mutex_unlock(&lookup->lock);
            if (done) {
                lookup_delete(lookup);
            }
        }
    }
    free(routers->text);
}

const union endpoint* routers_address(const struct routers* routers, unsigned index) {
    for (unsigned i = 0; i < routers->names; ++i) {
        const struct addresses* const addresses = &routers->name[i].addresses;
        if (index < addresses->count) {
            return &addresses->each[index];
        }
        index -= addresses->count;
    }
    return NULL;
}

static unsigned count_addresses(const struct routers* routers) {
    unsigned count = 0;
    for (unsigned i = 0; i < routers->names; ++i) {
        count += routers->name[i].addresses.count;
    }
    return count;
}

/* Takes new addresses for a name, while the core goes on with its round. A known address keeps its
 * place, since name servers rotate their answers, and a round must reach each address. */
static void replace_addresses(ph_agent* agent, unsigned index, const struct addresses* found) {
    struct routers* const all = &agent->routers;
    struct registration* const r = &agent->core->registration;
    struct addresses* const known = &all->name[index].addresses;
    unsigned first = 0;
    for (unsigned i = 0; i < index; ++i) {
        first += all->name[i].addresses.count;
    }
    struct addresses merged = {0};
    unsigned passed = r->router + 1; /* addresses up to the one that is asked */
    for (unsigned i = 0; i < known->count; ++i) {
        if (contains(found, &known->each[i])) {
            merged.each[merged.count++] = known->each[i];
        } else if (first + i <= r->router) {
            --passed;
        }
    }
    for (unsigned i = 0; i < found->count; ++i) {
        if (!contains(&merged, &found->each[i])) {
            merged.each[merged.count++] = found->each[i];
            passed += r->router >= first + known->count;
        }
    }
    *known = merged;
    r->routers = count_addresses(all);
    const bool has_joined = r->router == r->joined;
    r->router = all->started ? (passed + r->routers - 1) % r->routers : 0;
    r->joined = has_joined ? r->router : r->joined % r->routers;
}

/* Lets the core begin when all names are looked up, or when some take long. */
static uint64_t start_when_ready(ph_agent* agent, bool looking, uint64_t now) {
    struct routers* const all = &agent->routers;
    const unsigned count = count_addresses(all);
    if (count != 0 && (!looking || now >= all->start_at)) {
        agent->core->registration.routers = count;
        agent->core->registration.may_try = true;
        agent->core->registration.next_at = now + TRY_MS * MS; /* the first one leaves now */
        all->started = true;
    } else if (!looking) {
        agent->state = PH_REFUSED;
        agent->cause = PH_INVALID;
        waiters_wake(agent, FOR_CHANGE);
    } else if (count != 0) {
        return all->start_at;
    }
    return NEVER;
}

uint64_t routers_due(ph_agent* agent, uint64_t now) {
    struct routers* const all = &agent->routers;
    const struct registration* const r = &agent->core->registration;
    const bool moved = all->moves != r->moves && !r->on_trial;
    bool looking = false;
    all->moves = r->moves;
    for (unsigned i = 0; i < all->names; ++i) {
        struct router_name* const name = &all->name[i];
        struct addresses found;
        /* After a failed lookup the name keeps its addresses. */
        if (name->lookup != NULL && lookup_take(name, &found) && found.count != 0) {
            replace_addresses(agent, i, &found);
        }
        if (moved) {
            lookup_start(agent, name, now);
        }
        looking = looking || name->lookup != NULL;
    }
    return all->started ? NEVER : start_when_ready(agent, looking, now);
}
