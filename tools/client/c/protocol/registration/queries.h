/* SPDX-License-Identifier: BSD-3-Clause */
/* Queries for the providers of a name, or for the tenant of an agent. */
#pragma once

#include "protocol/state/core.h"

enum { TLV_PROVIDER = 38, TLV_CURSOR, TLV_FLAGS, PROVIDER_BYTES = 24, PROVIDERS_MAX = 100000 };

enum { TLV_ABOUT = 15, TLV_TENANT, TLV_SINCE = 48 };

enum { QUERY_WAIT_FIRST = 250000, QUERY_WAIT_MAX = 1000000 }; /* microseconds, for a reply */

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
    bool asked_again;     /* after the router had no provider */
    bool small;           /* its pages */
};

/* It is sent by the next queries_due(). NULL: no memory. */
struct query* query_new(ph_core* core, const ph_address* to, uint64_t deadline);
/* Asks for its next page, and repeats that after `wait`. */
void query_send(ph_core* core, struct query* query, uint64_t wait, uint64_t now);
/* The list of the searches that wait for a query with these flags, which has not been sent yet.
 * It lists the providers that could be reached `since`. NULL: one is running, or there is no
 * memory. */
struct link* query_for_searches(
    ph_core* core, const ph_address* to, uint8_t flags, uint64_t since, uint64_t deadline);
/* Lists the available providers for search_noted(). False: no memory. */
bool query_for_note(ph_core* core, const ph_address* to, uint64_t deadline);
/* The same for audience_listed(). */
bool query_for_feed(ph_core* core, const ph_address* to, uint64_t deadline);
