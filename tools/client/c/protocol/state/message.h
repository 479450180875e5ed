/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages for the application, the requests that it handles, and the parts of streamed replies. */
#pragma once

#include <stdatomic.h>

#include "protocol/state/events.h"
#include "protocol/state/stats.h"

/* Counts the received requests that the application has not freed, plus one while the core exists.
 * Whoever decrements the count to 0 frees this struct. */
struct request_count {
    atomic_uint holders;
};

/* Contents of the ACK for an accepted message. */
struct taken {
    uint8_t attempt;
    /* Bytes used in `run` (sequence id and next expected sequence number); 0 if unordered. */
    uint8_t bytes;
    uint8_t run[RUN_BYTES];
};

/* Change the stage only with job_set_stage(). */
enum job_stage {
    JOB_DONE, /* replied to, or not tracked */
    JOB_QUEUED,
    JOB_STARTED,  /* the request has left the inbox */
    JOB_IN_SLOT,  /* like JOB_STARTED, and occupies a handler slot (see ph_set_slots()) */
    JOB_RECALLED, /* the caller has withdrawn the queued request; it never starts here */
    JOB_MOVED,    /* like JOB_RECALLED, and the caller knows that it will not start here */
};

/* Provider-side state of a request that this agent has accepted. */
struct job {
    struct entry entry;
    /* Node in arrivals.jobs_by_age. job_forget() unlinks it, although other references may keep the
     * job allocated. */
    struct link by_age;
    atomic_uint holders; /* reference count: the core, the request message, and the replies */
    atomic_bool cancelled;
    uint8_t priority;
    struct key key; /* the request's source and ids */
    uint64_t deadline;
    /* `extended`: the caller's frames have the flag EXTENDED. `takes_parts`: the caller accepts a
     * reply that is streamed in parts. */
    bool extended, takes_parts;
    struct sequence* sequence; /* orders the parts of the reply */
    size_t parts, part_bytes;  /* reply parts in flight, and their size */
    struct trace trace;        /* trace context to pass on in the reply */
    bool watched;       /* a language binding waits for an EVENT_JOB, which job_wake() queues */
    bool abandoned;     /* nothing more is sent for this request */
    uint8_t* collected; /* concatenated parts, for a caller that accepts only a single reply */
    size_t collected_bytes, collected_size;
    bool returned; /* the request was given back to its caller unstarted */

    struct sender* caller; /* NULL once job_forget() has removed the job from the core's lists */
    /* Nodes in caller->awaiting_reply, caller->owed, callers.blocked and caller->unacked. */
    struct link awaiting_reply, owed, blocked, unacked;
    struct taken taken; /* contents of the request's ACK */
    bool asks_again;    /* the caller retransmits the request if the reply is lost */
    uint64_t came_at;
    size_t weight; /* bytes that this job counts against the reply memory quota (REPLY_BYTES) */
    /* The job's place in the queue and in its conversation. */
    enum job_stage stage;
    uint32_t capability; /* capability_digest(); 0 if the request is for the agent's id */
    struct link in_stage, in_order;
    /* The message before this request in the inbox; invalid if the request is the first. */
    struct stored* predecessor;
    /* Receiver-side state of the request's conversation, or NULL; `in_order` is a node in
     * order->jobs. */
    struct order* order;
    uint32_t seq;
    bool is_ordered; /* the caller has specified a conversation for the request */
    /* A language binding's handler still uses the request, even after the binding has finished the
     * batch of messages that it took from the inbox. */
    bool is_held;
    bool found_no_slot; /* on arrival, so it is reported as queued without the usual wait */
    uint8_t account;
    uint64_t started_at;
    struct job_count count;

    /* Flow control of a streamed reply. */
    uintptr_t handler_thread; /* the thread that has received the request; unused by the core */
    /* While the handler waits to send more reply parts, the application takes no other message. */
    bool holds_up;
    /* Reply parts may exceed the usual limits, so that a slow caller does not keep the handler from
     * finishing. The limit is then AHEAD_BYTES_MAX, but only if the caller accepts parts
     * (`takes_parts`). */
    bool runs_ahead;
    bool refused; /* the caller has refused a part since `progress_at` */
    /* Bytes of reply parts ACKed since `progress_at`. Each part counts as at least PROGRESS_BYTES /
     * PROGRESS_PARTS. */
    size_t progress;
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

/* Limits on the number and total size of one request's reply parts in flight. The same limits apply
 * to the parts that the caller buffers for its application. */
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
    /* The request's job, or NULL. If the caller is a basic client (no flag EXTENDED), a request has
     * a job here only if a queue timeout is set. */
    struct job* job;
    struct offer_stats* stats; /* request counters of the capability; valid only while queued */
    /* Size of the application headers, which follow the data. Only a block with a single message
     * has any. */
    size_t header_bytes;
    uint64_t missed; /* pub/sub messages missed before the block's first message */
    struct trace trace;
    /* Number of messages, counted from the block's first, that are consecutive in the inbox list,
     * so that they can be taken in one step. 0 if the block has a request, or if its list has
     * gaps. */
    size_t in_a_row;
    /* Bytes of memory that the block uses. Once the block is in the inbox, divided by its number of
     * messages: the amount that each message counts against the quota. */
    size_t weight;
    /* Whether handlers served messages to the agent's id (inbox.serves_id) when the block entered
     * the inbox. */
    bool was_served;
    bool is_publication;
    bool is_acknowledged; /* its sender is told that it has arrived */
    bool announces_slot;  /* a reply with the bit FREE_SLOT */
    uint8_t priority;
    char capability[NAME_MAX_BYTES + 1];
    struct stored stored[];
};

static inline struct block* block_of(const ph_message* message) {
    return CONTAINER_OF(message, struct stored, message)->block;
}

/* Whether this is a one-way message that its sender takes for delivered. */
static inline bool is_acknowledged(const ph_message* message) {
    return message->performative != REQUEST && block_of(message)->is_acknowledged;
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

/* Limit on the bytes of received messages that the application has not yet taken. Simulation tests
 * are built with a lower limit. */
#ifndef PH_INBOX_MAX
#define PH_INBOX_MAX (64 << 20)
#endif

/* The inbox has two accounts with separate limits: one for messages that handlers serve, and one
 * for messages to the agent's id that no handler serves. See account_of() in
 * common/round_robin.c. */
enum { FOR_HANDLERS, FOR_RECEIVE, ACCOUNTS };
