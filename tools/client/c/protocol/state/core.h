/* SPDX-License-Identifier: BSD-3-Clause */
/* The state of an agent's protocol. routing/agent-protocol.md has the rules. */
#pragma once

#include "protocol/state/arrival.h"
#include "protocol/state/delivery.h"
#include "protocol/state/feed.h"
#include "protocol/state/message.h"
#include "protocol/state/registration.h"

enum { OUTPUT_SLICE = 65000 }; /* bytes; as many as a train has */

/* Datagrams that wait to be sent, one behind the other. */
struct output {
    uint8_t* bytes;
    size_t used, size, taken;
    bool blocked;         /* the socket is full: repetitions would only queue up */
    bool pads;            /* datagrams of equal length are cheaper, and their bytes cost little */
    bool offers_sharing;  /* the host reads shared datagrams */
    bool accepts_padding; /* the link to the router has spare capacity */
    /* Sends the datagrams before they exceed OUTPUT_SLICE, while they are in the processor's cache.
     * The receiver then reads them while the next ones are written. May be NULL. */
    void (*drain)(void* context);
    void* context;
};

enum closing_wait { UNTIL_DEADLINE, WHILE_PROGRESS };

/* See calls/closing.c. */
struct ending {
    enum { NOT_BEGUN, DELIVERING, DELIVERING_SLOWLY, GIVEN_UP } step;

    enum closing_wait wait;
    uint64_t begun_at, deadline;
    uint64_t progress, progress_at; /* as last seen in the deliveries */
    uint64_t lingers_until;         /* see linger_for_ordered() */
    uint64_t pings_until;           /* see await_closing_pings(); 0: none was sent yet */
};

/* Beyond these limits, and ALL_UNACKED_BYTES_MAX, the program waits before it sends. */
struct room {
    size_t destination_bytes;
    size_t receipts;
};

struct ph_core {
    ph_id id;
    struct identity identity;
    struct output out;
    struct pacer pacer;
    struct paced_probes paced_probes;
    struct deliveries deliveries;
    struct arrivals arrivals;
    struct registration registration;
    struct offers offers;
    struct feeds feeds;
    struct subscriptions subscriptions;
    struct query* queries;
    struct link searches; /* that wait for a query */
    bool searches_changed;
    struct table streams;
    struct link stream_list;
    struct event_list events;         /* answers and states */
    struct event_detail last_failure; /* see ph_core_last_provider() */
    struct quotas quotas;
    struct callers callers;
    struct inbox inbox;
    struct moves moves;
    struct backlog backlog;
    struct queue_timeout queue_timeout;
    struct slots slots;
    struct health health;
    struct handover handover;
    struct stats stats;
    struct receipts receipts;
    struct gatherings gatherings;
    struct room room;
    struct ending end;
    const struct frame* router_error; /* while it is handled */
    ph_id conversation_secret;
    ph_datagram_receiver receiver;
    /* Each function that a host calls sets this, unless it only passes its time on. */
    uint64_t now;
    uint64_t served_at; /* of the last datagram or ph_core_due() */
    uint64_t seed;      /* of hashes */
    uint32_t incarnation;
    uint64_t coming_ticket; /* the next result of next_ticket() */
    uint64_t own; /* conversation of all messages to agents, so that packed ones need no ids */
    uint64_t random_key[2], random_count;
    bool has_random_key;
    ph_error failure;
    /* It has more events, with details, and its inbox counts the load. */
    bool for_binding;
    bool closing; /* takes no messages but answers */
    bool leaving; /* the same, while the program still sends */
    bool ended;   /* sends no messages */
};

/* Requests that the program has not freed; or messages that the handlers of a binding have. */
static inline size_t unfinished_work(const ph_core* core) {
    return core->for_binding ? core->quotas.sums.held[INBOX_MESSAGES + FOR_HANDLERS]
                             : atomic_load(&core->offers.requests->holders) - 1;
}

static inline bool batches_are_waiting(const ph_core* core) {
    return !list_is_empty(&core->deliveries.batch_pending) ||
           !list_is_empty(&core->deliveries.batch_groups);
}

static inline uint64_t hash_key(const ph_core* core,
                                const ph_id* from,
                                uint64_t conversation,
                                uint64_t number) {
    const uint64_t hash = hash_add(hash_add(hash_id(from, core->seed), conversation), number);
    return (hash ^ hash >> 29) | 1;
}
