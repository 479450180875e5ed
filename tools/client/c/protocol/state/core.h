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
    bool blocked;   /* the socket is full: repetitions would only queue up */
    bool in_trains; /* datagrams of equal length are cheaper */
    /* Sends the datagrams before they exceed OUTPUT_SLICE, while they are in the processor's cache.
     * The receiver then reads them while the next ones are written. May be NULL. */
    void (*drain)(void* context);
    void* context;
};

enum { RANDOM_IDS = 32 };

struct ph_core {
    ph_id id;
    struct identity identity;
    struct output out;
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
    struct queued *first_event, *last_event; /* answers and states */
    struct stored_list messages;
    size_t inbox_bytes; /* of `messages`, and of those that ph_agent has taken from there */
    ph_datagram_receiver receiver;
    uint64_t now;  /* of the last datagram or ph_core_due() */
    uint64_t seed; /* of hashes */
    uint32_t incarnation;
    uint64_t number;
    uint64_t own; /* conversation of all messages to agents, so that packed ones need no ids */
    uint64_t random[RANDOM_IDS];
    unsigned random_left;
    ph_error failure;
    bool closing; /* takes no messages but answers */
    bool leaving; /* the same, while the program still sends */
    bool ended;   /* sends no messages */
};

/* The next message id; never 0, so it can be a ticket. */
static inline uint64_t next_ticket(ph_core* core) {
    return core->number += core->number == UINT64_MAX ? 2 : 1;
}

static inline uint64_t hash_key(const ph_core* core,
                                const ph_id* from,
                                uint64_t conversation,
                                uint64_t number) {
    const uint64_t hash = hash_add(hash_add(hash_id(from, core->seed), conversation), number);
    return (hash ^ hash >> 29) | 1;
}
