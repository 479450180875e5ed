/* SPDX-License-Identifier: BSD-3-Clause */
/* Begins the queries to the router. calls/query.c takes their replies. */
#include "protocol/registration/queries.h"

#include <stdlib.h>

#include "protocol/common/common.h"

enum {
    PAGE_BYTES = 1024,                        /* a reply is never longer than its query */
    SMALL_PAGE_BYTES = DATAGRAM_MIN - HEADER, /* once a page was lost, or too large */
};

void query_send(ph_core* core, struct query* query, uint64_t wait, uint64_t now) {
    query->small |= wait > QUERY_WAIT_FIRST;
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
            at = write_bytes(at, (uint8_t[]){TLV_ABOUT, sizeof query->to.id}, 2);
            at = write_bytes(at, &query->to.id, sizeof query->to.id);
        } else {
            at += write_name(&query->to, at);
        }
        *at++ = TLV_CURSOR;
        *at++ = 4;
        at = write32(at, query->cursor);
        if (query->flags != 0) {
            at = write_bytes(at, (uint8_t[]){TLV_FLAGS, 1, query->flags}, 3);
        }
        if (query->flags != 0 && query->ticket == 0) {
            at = write_bytes(at, (uint8_t[]){TLV_SINCE, 4}, 2);
            write32(at, (uint32_t)earlier((now - query->since) / MS, UINT32_MAX));
        }
    }
    query->wait = wait;
    query->again_at = now + jitter(core, wait);
}

struct query* query_new(ph_core* core, const ph_address* to, uint64_t deadline) {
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
    if (query == NULL && (query = query_new(core, to, deadline)) != NULL) {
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
    struct query* const query = query_new(core, to, deadline);
    if (query != NULL) {
        query->notes = true;
    }
    return query != NULL;
}

bool query_for_feed(ph_core* core, const ph_address* to, uint64_t deadline) {
    struct query* const query = query_new(core, to, deadline);
    if (query != NULL) {
        query->feeds = true;
    }
    return query != NULL;
}
