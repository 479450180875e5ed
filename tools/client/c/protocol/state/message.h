/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages that the program gets, the requests that it handles, and the parts of answers. */
#pragma once

#include <stdatomic.h>

#include "protocol/state/events.h"
#include "protocol/state/stats.h"

/* Counts the core and the requests that the program has not freed. The last of them frees it. */
struct request_count {
    atomic_uint holders;
};

/* What the report of a taken message says. */
struct taken {
    uint8_t attempt;
    uint8_t bytes; /* of `run`; 0: the message has no order */
    uint8_t run[RUN_BYTES];
};

/* It is changed only by job_set_stage(). */
enum job_stage {
    JOB_DONE, /* answered, or not tracked */
    JOB_QUEUED,
    JOB_STARTED,  /* it has left the inbox */
    JOB_IN_SLOT,  /* the same, and it counts against ph_set_slots() */
    JOB_RECALLED, /* it will never start here */
    JOB_MOVED,    /* the same, and its caller knows that */
};

/* A request that this agent has taken. */
struct job {
    struct entry entry;
    struct link by_age;  /* unlisted: the core has forgotten it */
    atomic_uint holders; /* the core, the message, and the answers */
    atomic_bool cancelled;
    uint8_t priority;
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
    bool returned; /* to its caller, unbegun */

    struct sender* caller; /* NULL: the core has forgotten the job */
    struct link awaiting_reply, owed, blocked, unacked;
    struct taken taken; /* for its report */
    bool asks_again;    /* its caller, if the answer is lost */
    uint64_t came_at;
    size_t weight; /* that it holds of REPLY_BYTES */
    /* Its place in the queue and in its conversation. */
    enum job_stage stage;
    uint32_t capability; /* see capability_digest(); 0: it is for the agent's id */
    struct link in_stage, in_order;
    struct stored* predecessor; /* of its message in the inbox, unless that is the first */
    struct order* order;        /* while it is listed there */
    uint32_t seq;
    bool is_ordered; /* of a named conversation */
    bool is_held;    /* a binding's handler has it, beyond its batch */
    uint8_t account;
    uint64_t started_at;
    struct job_count count;

    /* Of its parts. */
    uintptr_t handler_thread; /* for the host: the thread that has received the request */
    bool holds_up;            /* the program takes no message in place of its blocked handler */
    bool runs_ahead;          /* of its caller, so that the handler can end */
    bool refused;             /* by the caller, since `progress_at` */
    size_t progress;          /* since then */
    uint64_t progress_at;
};

static inline uint32_t capability_digest(const ph_id* capability) {
    return read32(capability->bytes) | 1U << 31;
}

static inline bool is_running(const struct job* job) {
    return job->stage == JOB_STARTED || job->stage == JOB_IN_SLOT;
}

static inline bool was_recalled(const struct job* job) {
    return job != NULL && job->stage >= JOB_RECALLED;
}

static inline void job_leave_order(struct job* job) {
    list_remove(&job->in_order);
    job->order = NULL;
}

static inline bool is_wanted(const struct job* job, uint64_t now) {
    return job == NULL || (!atomic_load(&job->cancelled) && now < job->deadline);
}

enum { PARTS_MAX = 256, PART_BYTES_MAX = 1 << 20 }; /* on their way; as many wait for the caller */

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
    struct job* job;                /* of that; a basic caller's only with a queue timeout */
    struct offer_stats* stats;      /* of its requests; valid only while they are queued */
    size_t header_bytes;            /* behind the data of its only message */
    uint64_t missed;                /* before its first message */
    struct trace trace;
    size_t in_a_row; /* its first so many messages wait in the inbox, and none is a request */
    size_t weight;   /* its memory; in the inbox, the part of it that each message counts */
    bool was_served; /* the agent's id, when the block came into the inbox */
    uint8_t priority;
    char capability[NAME_MAX_BYTES + 1];
    struct stored stored[];
};

static inline struct block* block_of(const ph_message* message) {
    return CONTAINER_OF(message, struct stored, message)->block;
}

/* Of the data and the headers. */
static inline size_t payload_bytes(const ph_message* message) {
    return message->bytes + block_of(message)->header_bytes;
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
