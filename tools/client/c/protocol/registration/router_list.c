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
static const char kSeparators[] = ", ";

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

bool router_list_open(struct router_list* list, const char* text, uint16_t port, uint64_t now) {
    size_t bytes = 0, most = 1;
    for (; text[bytes] != 0; ++bytes) {
        most += strchr(kSeparators, text[bytes]) != NULL;
    }
    *list = (struct router_list){.text = malloc(bytes + 1),
                                 .names = malloc(most * sizeof *list->names),
                                 .start_at = now + kSlowLookup};
    if (list->text == NULL || list->names == NULL) {
        return false;
    }
    memcpy(list->text, text, bytes + 1);
    for (size_t at = 0, length = 0; at < bytes; at += length + 1) {
        length = router_item_bytes(text + at);
        list->text[at + length] = 0;
        if (length != 0) {
            list->names[list->name_count++] =
                split_port(list->text + at, port != 0 ? port : DEFAULT_PORT);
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

static bool is_among(const struct router_address* address,
                     const struct router_address* all,
                     unsigned count) {
    for (unsigned i = 0; i < count; ++i) {
        if (same_address(&all[i], address)) {
            return true;
        }
    }
    return false;
}

/* The new entries that router_list_update() builds. `routers` counts the distinct addresses. */
struct merge {
    struct router_entry* entries;
    unsigned count, routers;
};

static void append(struct merge* merge, const struct router_address* address, unsigned name) {
    bool duplicate = false;
    for (unsigned i = 0; i < merge->count; ++i) {
        if (same_address(&merge->entries[i].address, address)) {
            if (merge->entries[i].name == name) {
                return;
            }
            duplicate = true;
        }
    }
    merge->entries[merge->count++] = (struct router_entry){*address, name, duplicate};
    merge->routers += !duplicate;
}

/* A DNS result must not disturb the order in which the core tries its routers. A known address
 * therefore keeps its position, although name servers rotate their answers. If the core's current
 * router is no longer in the result, its index moves to the preceding address. */
void router_list_update(struct router_list* list,
                        ph_core* core,
                        unsigned name,
                        const struct router_address* found,
                        unsigned count) {
    assert(name < list->name_count);
    list->names[name].wanted = list->names[name].running = false;
    struct merge merge = {0};
    if (count == 0 ||
        (merge.entries = malloc((list->entry_count + count) * sizeof *merge.entries)) == NULL) {
        return;
    }
    struct registration* const r = &core->registration;
    const unsigned asked_at = entry_of(list, r->router), joined_at = entry_of(list, r->joined);
    unsigned to_asked = 1, to_joined = 1; /* 1-based new positions of r->router and r->joined */
    for (unsigned at = 0, added = 0; at <= list->entry_count; ++at) {
        while (added < count && (at == list->entry_count || list->entries[at].name > name)) {
            append(&merge, &found[added++], name);
        }
        if (at < list->entry_count) {
            const struct router_entry* const entry = &list->entries[at];
            if (entry->name != name || is_among(&entry->address, found, count)) {
                append(&merge, &entry->address, entry->name);
            }
            to_asked = at == asked_at ? merge.routers : to_asked;
            to_joined = at == joined_at ? merge.routers : to_joined;
        }
    }
    free(list->entries);
    list->entries = merge.entries;
    list->entry_count = merge.count;
    r->routers = (unsigned)max_u64(merge.routers, 1);
    if (list->state == ROUTERS_READY) {
        r->router = (to_asked + r->routers - 1) % r->routers;
        r->joined = (to_joined + r->routers - 1) % r->routers;
    }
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
    for (unsigned i = 0; has_left && i < list->name_count; ++i) {
        struct router_name* const name = &list->names[i];
        name->wanted |= !name->numeric && !name->running && now >= name->lookup_at + kLookupPause;
    }
}

uint64_t router_list_start(struct router_list* list, ph_core* core, uint64_t now) {
    assert(list->state == ROUTERS_PENDING);
    bool running = false;
    for (unsigned i = 0; i < list->name_count; ++i) {
        running |= list->names[i].running;
    }
    if (list->entry_count != 0 && (!running || now >= list->start_at)) {
        core->registration.may_try = true;
        /* The first register frame has waited in the output queue for an address, and is sent now.
         * Count its retransmission time (`next_at`) from now. */
        core->registration.next_at = now + TRY_MS * MS;
        list->state = ROUTERS_READY;
    } else if (!running) {
        core_event(core, &(ph_event){.kind = PH_STATE, .state = PH_REFUSED, .error = PH_INVALID});
        list->state = ROUTERS_NONE;
    } else if (list->entry_count != 0) {
        return list->start_at;
    }
    return NEVER;
}
