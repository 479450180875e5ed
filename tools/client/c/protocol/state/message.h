/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages for the application, the requests that it handles, and the parts of streamed replies. */
#pragma once

#include <stdatomic.h>

#include "protocol/state/events.h"
#include "protocol/state/stats.h"

/* Reference count: one for the core, plus the requests that the application has not freed. The last
 * holder frees this struct. */
struct request_count {
    atomic_uint holders;
};

/* Contents of the ACK for an accepted message. */
struct taken {
    uint8_t attempt;
    uint8_t bytes; /* length of `run`; 0 if the message is unordered */
    uint8_t run[RUN_BYTES];
};

/* Change the stage only with job_set_stage(). */
enum job_stage {
    JOB_DONE, /* replied to, or not tracked */
    JOB_QUEUED,
    JOB_STARTED,  /* the request has left the inbox */
    JOB_IN_SLOT,  /* like JOB_STARTED, and counts against ph_set_slots() */
    JOB_RECALLED, /* recalled by its caller; never starts here */
    JOB_MOVED,    /* like JOB_RECALLED, and the caller knows that it will not start here */
};

/* Provider-side state of a request that this agent has accepted. */
struct job {
    struct entry entry;
    struct link by_age;  /* node in arrivals.jobs_by_age; unlisted once the core forgets the job */
    atomic_uint holders; /* reference count: the core, the request message, and the replies */
    atomic_bool cancelled;
    uint8_t priority;
    struct key key; /* the request's source and ids */
    uint64_t deadline;
    bool extended, takes_parts; /* the caller is an extended client; it accepts a streamed reply */
    struct sequence* sequence;  /* orders the parts of the reply */
    size_t parts, part_bytes;   /* reply parts in flight, and their size */
    struct trace trace;         /* trace context to pass on in the reply */
    bool watched;               /* job_wake() queues an EVENT_JOB */
    bool abandoned;             /* nothing more is sent for this request */
    uint8_t* collected; /* concatenated parts, for a caller that accepts only a single reply */
    size_t collected_bytes, collected_size;
    bool returned; /* the request was given back to its caller unstarted */

    struct sender* caller; /* NULL: the core has forgotten the job */
    /* Nodes in the caller's lists of the same names; `blocked` is a node in callers.blocked. */
    struct link awaiting_reply, owed, blocked, unacked;
    struct taken taken; /* contents of the request's ACK */
    bool asks_again;    /* the caller retransmits the request if the reply is lost */
    uint64_t came_at;
    size_t weight; /* bytes of the REPLY_BYTES quota that this job holds */
    /* The job's place in the queue and in its conversation. */
    enum job_stage stage;
    uint32_t capability; /* capability_digest(); 0 if the request is for the agent's id */
    struct link in_stage, in_order;
    /* The message before this request in the inbox; invalid if the request is the first. */
    struct stored* predecessor;
    struct order* order; /* the sequence whose `jobs` list has `in_order`, or NULL */
    uint32_t seq;
    bool is_ordered; /* the request belongs to a named conversation */
    bool is_held;    /* a binding's handler keeps the request beyond its inbox batch */
    uint8_t account;
    uint64_t started_at;
    struct job_count count;

    /* Flow control of a streamed reply. */
    uintptr_t handler_thread; /* for the host: the thread that has received the request */
    bool holds_up;   /* while the handler is blocked, the application takes no other message */
    bool runs_ahead; /* parts may be buffered ahead of the caller, so that the handler can end */
    bool refused;    /* the caller has refused a part since `progress_at` */
    size_t progress; /* bytes ACKed since `progress_at`; small parts count as larger */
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

/* Limits on the reply parts in flight for one request. The caller buffers as much again. */
enum { PARTS_MAX = 256, PART_BYTES_MAX = 1 << 20 };

/* A message with its list node. The application gets only `message`, and passes it to ph_free(). */
struct stored {
    struct stored* next;
    struct block* block;
    ph_message message;
};

/* One allocation with the messages of a frame, followed by their data. */
struct block {
    atomic_uint messages;           /* reference count: messages not yet freed */
    struct request_count* requests; /* NULL unless the block has a request */
    struct job* job; /* the request's job; for a basic caller, only with a queue timeout */
    struct offer_stats* stats; /* counters for its requests; valid only while they are queued */
    size_t header_bytes;       /* size of the headers behind the data of the block's only message */
    uint64_t missed;           /* pub/sub messages missed before the block's first message */
    struct trace trace;
    /* Number of messages at the start of the block that are adjacent in the inbox; 0 if the block
     * has a request. */
    size_t in_a_row;
    size_t weight;   /* bytes of memory; in the inbox, the amount charged per message */
    bool was_served; /* inbox.serves_id when the block entered the inbox */
    uint8_t priority;
    char capability[NAME_MAX_BYTES + 1];
    struct stored stored[];
};

static inline struct block* block_of(const ph_message* message) {
    return CONTAINER_OF(message, struct stored, message)->block;
}

/* The size of a message's data plus its headers. */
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

/* Caller-side buffer for the parts of a streamed reply, until the application takes them. */
struct stream {
    struct entry entry;
    struct link link;
    uint64_t ticket;
    struct stored_list parts;
    size_t count, bytes;
    bool begun;           /* a part has arrived, so the request can no longer be retried */
    struct frame refused; /* last part refused for lack of buffer space; flags are 0 if none */
    bool ended;
    struct queued end;
};

/* Limit on the bytes of messages that the application has not taken. The simulation uses less. */
#ifndef PH_INBOX_MAX
#define PH_INBOX_MAX (64 << 20)
#endif

/* The inbox has two accounts with separate limits: one for messages that handlers serve, and one
 * for messages to the agent's id that no handler serves. See account_of() in
 * common/round_robin.c. */
enum { FOR_HANDLERS, FOR_RECEIVE, ACCOUNTS };
