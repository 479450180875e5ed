/* SPDX-License-Identifier: BSD-3-Clause */
#include "protocol/registration/router_list.h"

#include <stdlib.h>

#include "frames/router_text.h"
#include "protocol/common/common.h"

enum { DEFAULT_PORT = 4747 };

/* kLookupPause is the minimum interval between two DNS lookups of a router's name. If the first
 * lookups take longer than kSlowLookup, the agent registers with the addresses that it has so
 * far. */
static const uint64_t kLookupPause = 2000 * MS, kSlowLookup = 2000 * MS;
/* The interval between lookups while no name has an address. */
static const uint64_t kRetryPause = 500 * MS;
/* A name may list only the routers that are ready. An agent that has left a restarting router
 * would never fail back to it without a later lookup. */
static const uint64_t kRefreshPause = 60000 * MS;
static const char kWhitespace[] = " \t\n\v\f\r";

/* FNV-1a, followed by the finalizer of SplitMix64, since host names differ in few bits. */
static uint64_t order_hash(uint64_t seed, const void* data, size_t bytes) {
    uint64_t hash = seed ^ 0xcbf29ce484222325;
    for (size_t i = 0; i < bytes; ++i) {
        hash = (hash ^ ((const uint8_t*)data)[i]) * 0x100000001b3;
    }
    hash = (hash ^ hash >> 30) * 0xbf58476d1ce4e5b9;
    hash = (hash ^ hash >> 27) * 0x94d049bb133111eb;
    return hash ^ hash >> 31;
}

/* Of a URL, only the host and the port count. The rest may differ between the agents of a host. */
static uint64_t spread_rank(const struct router_list* list, const char* item) {
    const char* const scheme = item + strcspn(item, ":");
    const char* host = text_begins(scheme, "://") ? scheme + 3 : item;
    host += router_login_bytes(host);
    return order_hash(list->host_hash, host, strcspn(host, "/?#"));
}

/* Splits HOST:PORT or [IPv6]:PORT in place. A bare host gets `port`. Other text stays whole. */
static struct router_name split_port(char* text, uint16_t port) {
    const bool bracketed = *text == '[';
    char* const end = text + strcspn(text, bracketed ? "]" : ":");
    const char* const rest = end + (*end == ']');
    char* stop = NULL;
    const bool has_number = rest[0] == ':' && rest[1] >= '1' && rest[1] <= '9';
    const unsigned long own = has_number ? strtoul(rest + 1, &stop, 10) : port;
    struct router_name name = {.host = text, .port = port, .wanted = true};
    if (*end != 0 && end > text + bracketed && own <= UINT16_MAX &&
        *(has_number ? stop : rest) == 0) {
        name.host += bracketed;
        name.port = (uint16_t)own;
        *end = 0;
    }
    return name;
}

bool router_list_open(struct router_list* list,
                      const ph_core* core,
                      const char* text,
                      uint16_t port,
                      const char* host_name,
                      uint64_t now) {
    size_t bytes = 0, most = 1;
    for (; text[bytes] != 0; ++bytes) {
        most += text[bytes] == ',' || strchr(kWhitespace, text[bytes]) != NULL;
    }
    *list = (struct router_list){.text = malloc(bytes + 1),
                                 .names = malloc(most * sizeof *list->names),
                                 .host_hash = order_hash(0, host_name, strlen(host_name)),
                                 .start_at = now + kSlowLookup};
    if (list->text == NULL || list->names == NULL) {
        return false;
    }
    for (size_t at = 0; at <= bytes; ++at) {
        list->text[at] = at < bytes && strchr(kWhitespace, text[at]) != NULL ? (char)' ' : text[at];
    }
    for (size_t at = 0, length = 0; at < bytes; at += length + 1) {
        char* const item = list->text + at;
        length = router_item_bytes(item);
        item[length] = 0;
        if (length != 0) {
            const uint64_t rank = core->registration.spreads ? spread_rank(list, item) : 0;
            list->names[list->name_count] = split_port(item, port != 0 ? port : DEFAULT_PORT);
            list->names[list->name_count++].rank = rank;
        }
    }
    return true;
}

void router_list_close(struct router_list* list) {
    free(list->text);
    free(list->names);
    free(list->entries);
    *list = (struct router_list){.state = ROUTERS_NONE};
}

static unsigned entry_of(const struct router_list* list, unsigned index) {
    unsigned at = 0;
    while (at < list->entry_count && (list->entries[at].duplicate || index-- != 0)) {
        ++at;
    }
    return at;
}

const struct router_address* router_list_address(const struct router_list* list, unsigned index) {
    const unsigned at = entry_of(list, index);
    assert(at < list->entry_count);
    return &list->entries[at].address;
}

bool router_list_has_address(const struct router_list* list, unsigned name) {
    for (unsigned i = 0; i < list->entry_count; ++i) {
        if (list->entries[i].name == name) {
            return true;
        }
    }
    return false;
}

/* --- new addresses --- */

static bool same_address(const struct router_address* a, const struct router_address* b) {
    return memcmp(a, b, sizeof *a) == 0;
}

static bool is_preferred(const struct router_list* list,
                         const struct router_entry* a,
                         const struct router_entry* b) {
    const uint64_t of_a = list->names[a->name].rank, of_b = list->names[b->name].rank;
    return of_a != of_b ? of_a < of_b : a->name != b->name ? a->name < b->name : a->rank < b->rank;
}

/* Keeps the entries in order. The array must have room. */
static void insert_entry(struct router_list* list, struct router_entry entry) {
    for (unsigned i = 0; i < list->entry_count; ++i) {
        if (list->entries[i].name == entry.name &&
            same_address(&list->entries[i].address, &entry.address)) {
            return;
        }
    }
    unsigned at = list->entry_count++;
    for (; at != 0 && is_preferred(list, &entry, &list->entries[at - 1]); --at) {
        list->entries[at] = list->entries[at - 1];
    }
    list->entries[at] = entry;
}

/* Returns the number of distinct addresses. */
static unsigned mark_duplicates(struct router_list* list) {
    unsigned routers = 0;
    for (unsigned at = 0; at < list->entry_count; ++at) {
        struct router_entry* const entry = &list->entries[at];
        entry->duplicate = false;
        for (unsigned i = 0; i < at; ++i) {
            entry->duplicate |= same_address(&list->entries[i].address, &entry->address);
        }
        routers += !entry->duplicate;
    }
    return routers;
}

/* The index of a router of the former list. One that is gone gets the index of the preceding
 * address, so that the core tries the following one next. */
static unsigned index_after_update(const struct router_list* list,
                                   const struct router_entry* former,
                                   unsigned routers) {
    unsigned index = 0, preceding = 0;
    for (const struct router_entry* at = list->entries; at != list->entries + list->entry_count;
         ++at) {
        if (same_address(&at->address, &former->address)) {
            return index;
        }
        index += !at->duplicate;
        preceding = is_preferred(list, at, former) ? index : preceding;
    }
    return (preceding + routers - 1) % routers;
}

void router_list_update(struct router_list* list,
                        ph_core* core,
                        unsigned name,
                        const struct router_address* found,
                        unsigned count) {
    assert(name < list->name_count);
    list->names[name].wanted = list->names[name].running = false;
    const struct router_list before = *list;
    struct router_entry* const entries =
        count != 0 ? calloc(list->entry_count + count, sizeof *entries) : NULL;
    if (entries == NULL) {
        return;
    }
    list->entries = entries;
    list->entry_count = 0;
    for (unsigned i = 0; i < before.entry_count; ++i) {
        if (before.entries[i].name != name) {
            entries[list->entry_count++] = before.entries[i];
        }
    }
    for (unsigned i = 0; i < count; ++i) {
        const uint64_t is_other_family =
            router_address_is_ipv4(&found[i]) != router_address_is_ipv4(found);
        const uint64_t hash = order_hash(list->host_hash, found[i].bytes, ADDRESS_OWN_AT);
        insert_entry(
            list, (struct router_entry){found[i], name, is_other_family << 63 | hash >> 1, false});
    }
    struct registration* const r = &core->registration;
    r->routers = (unsigned)max_u64(mark_duplicates(list), 1);
    if (list->state == ROUTERS_READY) {
        r->router =
            index_after_update(list, &before.entries[entry_of(&before, r->router)], r->routers);
        r->joined =
            index_after_update(list, &before.entries[entry_of(&before, r->joined)], r->routers);
    }
    free(before.entries);
}

/* --- when to look up names, and when to start registering --- */

void router_list_lookup_begun(struct router_list* list, unsigned name, uint64_t now) {
    assert(list->names[name].wanted && !list->names[name].running);
    list->names[name].wanted = false;
    list->names[name].running = true;
    list->names[name].lookup_at = now;
}

void router_list_follow(struct router_list* list, const ph_core* core, uint64_t now) {
    const struct registration* const r = &core->registration;
    const bool has_left = list->moves != r->moves && !r->is_checking;
    list->moves = r->moves;
    const uint64_t pause = has_left ? kLookupPause : kRefreshPause;
    for (unsigned i = 0; i < list->name_count; ++i) {
        struct router_name* const name = &list->names[i];
        name->wanted |= !name->numeric && !name->running && now >= name->lookup_at + pause;
    }
}

/* Requests new lookups of the names that may resolve later. Returns when the next one is due, or
 * NEVER. */
static uint64_t retry_lookups(struct router_list* list, uint64_t now) {
    uint64_t due = NEVER;
    for (unsigned i = 0; i < list->name_count; ++i) {
        struct router_name* const name = &list->names[i];
        const bool is_host_name = name->host[strcspn(name->host, ":/?#@&;=[]")] == 0;
        if (is_host_name && !name->numeric && !name->running) {
            name->wanted = now >= name->lookup_at + kRetryPause;
            due = min_u64(due, max_u64(now, name->lookup_at + kRetryPause));
        }
    }
    return due;
}

uint64_t router_list_start(struct router_list* list, ph_core* core, uint64_t now) {
    assert(list->state == ROUTERS_PENDING);
    bool running = false;
    for (unsigned i = 0; i < list->name_count; ++i) {
        running |= list->names[i].running;
    }
    if (list->entry_count == 0) {
        const uint64_t due = retry_lookups(list, now);
        if (due == NEVER && !running) {
            core_event(core,
                       &(ph_event){.kind = PH_STATE, .state = PH_REFUSED, .error = PH_INVALID});
            list->state = ROUTERS_NONE;
        }
        return due;
    }
    if (running && now < list->start_at) {
        return list->start_at;
    }
    core->registration.may_try = true;
    /* The first register frame has waited in the output queue for an address, and is sent now.
     * Count its retransmission time (`next_at`) from now. */
    core->registration.next_at = now + TRY_MS * MS;
    list->state = ROUTERS_READY;
    return NEVER;
}
