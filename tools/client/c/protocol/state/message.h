/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages that the program gets, the requests that it handles, and the parts of answers. */
#pragma once

#include <stdatomic.h>

#include "protocol/state/events.h"

/* Counts the core and the requests that the program has not freed. The last of them frees it. */
struct request_count {
    atomic_uint holders;
};

/* A request that this agent has taken. */
struct job {
    struct entry entry;
    struct link by_age;  /* unlisted: the core has forgotten it */
    atomic_uint holders; /* the core, the message, and the answers */
    atomic_bool cancelled;
    struct key key; /* of the request */
    uint64_t deadline;
    bool extended, takes_parts; /* its caller */
    struct sequence* sequence;  /* of its parts */
    size_t parts, part_bytes;   /* on their way */
    struct trace trace;         /* that its answer carries on */
    bool watched;               /* EVENT_JOB follows */
    bool abandoned;             /* nothing more is sent for it */
    uint8_t* collected;         /* the parts for a caller that takes one answer */
    size_t collected_bytes, collected_size;
};

static inline bool is_wanted(const struct job* job, uint64_t now) {
    return job == NULL || (!atomic_load(&job->cancelled) && now < job->deadline);
}

enum { PARTS_MAX = 256, PART_BYTES_MAX = 1 << 20 }; /* on their way; as many wait for the caller */

static inline bool has_many_parts(const struct job* job) {
    return job->parts >= PARTS_MAX || job->part_bytes >= PART_BYTES_MAX;
}

/* A message and its place in a list. ph_free() takes the message. */
struct stored {
    struct stored* next;
    struct block* block;
    ph_message message;
};

/* The messages of a frame, and behind them their data. */
struct block {
    atomic_uint messages;           /* that were not freed yet */
    struct request_count* requests; /* if it has a request */
    struct job* job;                /* of that, if its caller has the flag EXTENDED */
    size_t header_bytes;            /* behind the data of its only message */
    uint64_t missed;                /* before its first message */
    struct trace trace;
    uint8_t account; /* of the inbox */
    char capability[NAME_MAX_BYTES + 1];
    struct stored stored[];
};

static inline struct block* block_of(const ph_message* message) {
    return OWNER(message, struct stored, message)->block;
}

struct stored_list {
    struct stored *first, *last;
};

static inline void stored_append(struct stored_list* list, struct stored_list* more) {
    if (more->first != NULL) {
        if (list->first == NULL) {
            list->first = more->first;
        } else {
            list->last->next = more->first;
        }
        list->last = more->last;
        more->first = more->last = NULL;
    }
}

static inline ph_message* stored_take(struct stored_list* list) {
    struct stored* const stored = list->first;
    if (stored == NULL) {
        return NULL;
    }
    list->first = stored->next;
    return &stored->message;
}

/* The parts of an answer that wait for the program. */
struct stream {
    struct entry entry;
    struct link link;
    uint64_t ticket;
    struct stored_list parts;
    size_t count, bytes;
    bool begun;           /* the request cannot be repeated any more */
    struct frame refused; /* for lack of room; without flags: none was */
    bool ended;
    struct queued end;
};

/* Bytes of messages that the program has not taken. The simulation is built with less. */
#ifndef PH_INBOX_MAX
#define PH_INBOX_MAX (64 << 20)
#endif

enum { FOR_HANDLERS, FOR_RECEIVE, ACCOUNTS };

struct account {
    size_t messages, bytes;
};

/* Counts the messages that the program has not done with. */
struct inbox {
    /* With ID_APART, unread messages to the agent's id do not stop those for its handlers. */
    enum { ONE_ACCOUNT, ID_APART } sorting;

    struct account limit; /* of each account */
    size_t overhead;      /* bytes that each message counts beyond its data */
    struct account held[ACCOUNTS];
};

/* `capability` is empty for a message to the agent's id. */
static inline uint8_t account_of(const struct inbox* inbox, const char* capability) {
    return inbox->sorting == ID_APART && capability[0] == 0 ? FOR_RECEIVE : FOR_HANDLERS;
}

static inline bool inbox_is_full(const struct inbox* inbox, const char* capability) {
    const struct account* const held = &inbox->held[account_of(inbox, capability)];
    return held->messages >= inbox->limit.messages ||
           held->bytes + held->messages * inbox->overhead >= inbox->limit.bytes;
}

static inline void inbox_count(struct inbox* inbox, const ph_message* message) {
    struct block* const block = block_of(message);
    block->account = account_of(inbox, block->capability);
    ++inbox->held[block->account].messages;
    inbox->held[block->account].bytes += message->bytes;
}

static inline void inbox_release(struct inbox* inbox, unsigned account, struct account done) {
    struct account* const held = &inbox->held[account];
    held->messages -= earlier(held->messages, done.messages);
    held->bytes -= earlier(held->bytes, done.bytes);
}
