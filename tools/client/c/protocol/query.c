/* SPDX-License-Identifier: BSD-3-Clause */
/* Asks the router for the providers of a name, page by page, or for the tenant of an agent. */
#include <stdlib.h>

#include "protocol/internal.h"

enum { TLV_PROVIDER = 38, TLV_CURSOR, TLV_FLAGS, PROVIDER_BYTES = 24, PROVIDERS_MAX = 100000 };

enum { TLV_ABOUT = 15, TLV_TENANT, TLV_SINCE = 48 };

enum {
    PAGE_BYTES = 1024,                        /* a reply is never longer than its query */
    SMALL_PAGE_BYTES = DATAGRAM_MIN - HEADER, /* once a page was lost, or too large */
};

struct query {
    struct query* next;
    ph_address to;
    uint64_t ticket, conversation;
    uint32_t cursor; /* also the message id, so that a page is taken once */
    uint64_t deadline, again_at, wait;
    ph_provider* providers;
    size_t count;
    bool notes;        /* for search_noted() */
    bool feeds;        /* for audience_listed() */
    bool wants_tenant; /* of the agent `to` */
    uint8_t flags;
    uint64_t since;       /* providers whose router was out of use before are left out */
    struct link searches; /* that wait for it, if it has no ticket */
    bool unsettled;       /* the list may be incomplete */
    bool small;           /* its pages */
};

static const uint64_t kWaitFirst = 250 * MS, kWaitMax = 1000 * MS;

static void send_query(ph_core* core, struct query* query, uint64_t wait, uint64_t now) {
    query->small |= wait > kWaitFirst;
    const struct frame frame = {.to = router_id(),
                                .from = core->id,
                                .conversation = query->conversation,
                                .number = query->cursor,
                                .flags = EXTENDED,
                                .type = TYPE_QUERY,
                                .bytes = query->small ? SMALL_PAGE_BYTES : PAGE_BYTES};
    uint8_t* at = output_frame(core, &frame);
    if (at != NULL) {
        memset(at, 0, frame.bytes);
        if (query->wants_tenant) {
            at = mempcpy(at, (uint8_t[]){TLV_ABOUT, sizeof query->to.id}, 2);
            at = mempcpy(at, &query->to.id, sizeof query->to.id);
        } else {
            at += write_name(&query->to, at);
        }
        *at++ = TLV_CURSOR;
        *at++ = 4;
        at = write32(at, query->cursor);
        if (query->flags != 0) {
            at = mempcpy(at, (uint8_t[]){TLV_FLAGS, 1, query->flags, TLV_SINCE, 4}, 5);
            write32(at, (uint32_t)earlier((now - query->since) / MS, UINT32_MAX));
        }
    }
    query->wait = wait;
    query->again_at = now + jitter(core, wait);
}

static struct query* new_query(ph_core* core, const ph_address* to, uint64_t deadline) {
    struct query* const query = malloc(sizeof *query);
    if (query != NULL) {
        *query = (struct query){.next = core->queries,
                                .to = *to,
                                .conversation = random_id(core),
                                .deadline = deadline};
        list_clear(&query->searches);
        core->queries = query;
    }
    return query;
}

struct link* query_for_searches(
    ph_core* core, const ph_address* to, uint8_t flags, uint64_t since, uint64_t deadline) {
    struct query* query = core->queries;
    while (query != NULL && (query->ticket != 0 || query->notes || query->feeds ||
                             query->flags != flags || !same_id(&query->to.id, &to->id))) {
        query = query->next;
    }
    if (query == NULL && (query = new_query(core, to, deadline)) != NULL) {
        query->flags = flags;
        query->since = since;
    }
    if (query == NULL || query->wait != 0) {
        return NULL;
    }
    query->since = earlier(query->since, since);
    return &query->searches;
}

bool query_for_note(ph_core* core, const ph_address* to, uint64_t deadline) {
    struct query* const query = new_query(core, to, deadline);
    if (query != NULL) {
        query->notes = true;
    }
    return query != NULL;
}

bool query_for_feed(ph_core* core, const ph_address* to, uint64_t deadline) {
    struct query* const query = new_query(core, to, deadline);
    if (query != NULL) {
        query->feeds = true;
    }
    return query != NULL;
}

/* For a query of the program. Returns its ticket. */
static uint64_t begin_query(ph_core* core, struct query* query, uint64_t now) {
    if (query == NULL) {
        return 0;
    }
    const uint64_t ticket = query->ticket = next_ticket(core);
    if (core->ended) {
        queries_due(core, NEVER);
    } else {
        send_query(core, query, kWaitFirst, now);
    }
    return ticket;
}

uint64_t ph_core_providers(ph_core* core, const char* capability, uint64_t timeout, uint64_t now) {
    const ph_address to = ph_to_all(capability);
    return to.addressing == TO_ALL
               ? begin_query(core, new_query(core, &to, later(now, timeout)), now)
               : 0;
}

uint64_t ph_core_tenant_of(ph_core* core, ph_id of, uint64_t timeout, uint64_t now) {
    struct query* const query = new_query(core, &(ph_address){.id = of}, later(now, timeout));
    if (query != NULL) {
        query->wants_tenant = true;
    }
    return begin_query(core, query, now);
}

static void delete_query(struct query** at) {
    struct query* const query = *at;
    *at = query->next;
    free(query->providers);
    free(query);
}

/* Ends a query of the program. The data may belong to the query. */
static void end_with(
    ph_core* core, struct query** at, ph_error error, const void* data, size_t bytes) {
    struct block* const block = error == PH_OK ? block_new(1, bytes) : NULL;
    ph_event event = {.kind = PH_ANSWER, .ticket = (*at)->ticket, .error = error};
    if (block != NULL) {
        const struct frame frame = {.to = core->id, .from = router_id(), .performative = INFORM};
        if (bytes != 0) {
            memcpy(block_data(block), data, bytes);
        }
        event.message = message_in(block, 0, &frame, block_data(block), bytes);
    } else if (error == PH_OK) {
        event.error = PH_NO_MEMORY;
    }
    delete_query(at);
    core_event(core, &event);
}

static void end(ph_core* core, struct query** at, ph_error error) {
    struct query* const query = *at;
    if (query->ticket == 0) {
        static const ph_provider kNobody;
        const ph_provider* const listed = query->count != 0 ? query->providers : &kNobody;
        struct path* const path = query->notes ? path_find(core, &query->to.id) : NULL;
        if (path != NULL) {
            search_noted(path, error == PH_OK ? listed : NULL, query->count);
        }
        if (query->feeds) {
            audience_listed(core, &query->to.id, error == PH_OK ? listed : NULL, query->count);
        }
        searches_listed(core,
                        &query->searches,
                        error == PH_OK ? listed : NULL,
                        query->count,
                        query->unsettled,
                        core->now);
        delete_query(at);
        return;
    }
    end_with(core, at, error, query->providers, query->count * sizeof *query->providers);
}

/* Adds the providers of a reply. */
static ph_error take_page(struct query* query, const struct frame* frame) {
    const size_t most = query->count + frame->bytes / PROVIDER_BYTES + 1;
    if (query->count >= PROVIDERS_MAX) {
        return PH_TOO_LARGE;
    }
    ph_provider* const grown = realloc(query->providers, most * sizeof *grown);
    if (grown == NULL) {
        return PH_NO_MEMORY;
    }
    query->providers = grown;
    const uint8_t* const end = frame->data + frame->bytes;
    size_t bytes = 0;
    for (const uint8_t* at = frame->data;
         (at = tlv_find(at, (size_t)(end - at), TLV_PROVIDER, &bytes)) != NULL;
         at += bytes) {
        if (bytes >= PROVIDER_BYTES) {
            ph_provider* const provider = &grown[query->count++];
            *provider = (ph_provider){
                .priority = read16(at + 16), .weight = read16(at + 18), .load = read16(at + 20)};
            memcpy(&provider->id, at, sizeof provider->id);
            memcpy(provider->router, at + PROVIDER_BYTES, bytes - PROVIDER_BYTES);
        }
    }
    return PH_OK;
}

bool query_answer(ph_core* core, const struct frame* frame, uint64_t now) {
    struct query** at = &core->queries;
    while (*at != NULL && (*at)->conversation != frame->conversation) {
        at = &(*at)->next;
    }
    struct query* const query = *at;
    if (query == NULL || frame->number != query->cursor) {
        return query != NULL;
    }
    query->unsettled |= (frame->flags & EXTENDED) != 0
                            ? (frame->flags & (UNSETTLED | UNREACHABLE)) != 0
                            : is_unsettled(core, now);
    if (frame->type == TYPE_ERROR && frame->performative == PH_TOO_LARGE && !query->small) {
        query->small = true;
        send_query(core, query, kWaitFirst, now);
    } else if (frame->type == TYPE_ERROR && !is_transient(frame->performative)) {
        const bool nobody = frame->performative == PH_UNKNOWN_CAPABILITY;
        end(core, at, nobody ? PH_OK : (ph_error)frame->performative);
    } else if (frame->type == TYPE_QUERY_REPLY && query->wants_tenant) {
        size_t bytes = 0;
        const uint8_t* const name = tlv_find(frame->data, frame->bytes, TLV_TENANT, &bytes);
        end_with(core, at, PH_OK, name, name != NULL ? bytes : 0);
    } else if (frame->type == TYPE_QUERY_REPLY) {
        const ph_error error = take_page(query, frame);
        size_t bytes = 0;
        const uint8_t* const cursor = tlv_find(frame->data, frame->bytes, TLV_CURSOR, &bytes);
        const uint32_t next = bytes == 4 ? read32(cursor) : 0;
        if (error != PH_OK || next <= query->cursor) {
            end(core, at, error);
        } else {
            query->cursor = next;
            send_query(core, query, kWaitFirst, now);
        }
    }
    return true;
}

void query_forget(ph_core* core, uint64_t ticket) {
    for (struct query** at = &core->queries; *at != NULL; at = &(*at)->next) {
        if ((*at)->ticket == ticket && ticket != 0) {
            delete_query(at);
            return;
        }
    }
}

uint64_t queries_due(ph_core* core, uint64_t now) {
    uint64_t next = NEVER;
    for (struct query** at = &core->queries; *at != NULL;) {
        struct query* const query = *at;
        if (now >= query->deadline) {
            end(core, at, now == NEVER ? PH_CLOSED : PH_NO_ANSWER);
            continue;
        }
        if (now >= query->again_at) {
            send_query(core, query, earlier(latest(2 * query->wait, kWaitFirst), kWaitMax), now);
        }
        next = earlier(next, earlier(query->again_at, query->deadline));
        at = &query->next;
    }
    return next;
}
