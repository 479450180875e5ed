/* SPDX-License-Identifier: BSD-3-Clause */
/* The events that wait for the program, and the calls whose ends it waits for. */
#pragma once

#include "protocol/base/containers.h"

/* What identifies a message. */
struct key {
    ph_id from;
    uint64_t conversation, number;
};

/* Only the core of a binding has these events. Their messages carry texts. */
#define EVENT_NOTICE ((ph_event_kind)(PH_PARTS + 1)) /* as for ph_identity.notify */
#define EVENT_MISSED ((ph_event_kind)(PH_PARTS + 2)) /* the ticket is the count of the messages */
#define EVENT_JOB ((ph_event_kind)(PH_PARTS + 3))    /* a watched one has room, or is cancelled */
#define EVENT_ROOM ((ph_event_kind)(PH_PARTS + 4))   /* for messages, perhaps */
#define EVENT_UNSENT \
    ((ph_event_kind)(PH_PARTS + 5)) /* a message to all; without a name: an answer */

/* How far a call had come when its time was up. */
enum timeout_cause {
    NOT_ACKED,
    PROVIDER_HAS_IT,
    ROUTER_UNREACHABLE,
    WAS_REFUSED,
    ROUTER_SILENT,
    STILL_QUEUED,
    STILL_RUNNING,
};

/* What ph_event has no room for. */
struct event_detail {
    struct key key; /* of a job; the sender of missed messages; the provider of a call, or nil */
    ph_error code;  /* the last error of a router or a receiver */
    enum timeout_cause cause;
    bool undelivered;                                       /* no program has got the message */
    char capability[sizeof((ph_address*)NULL)->capability]; /* of a call */
};

struct queued {
    struct queued* next;
    ph_event event;
    struct event_detail detail;
};

struct event_list {
    struct queued *first, *last;
};

/* The end of a message with a receipt is the event PH_ANSWER. */
enum receipt_kind {
    NO_RECEIPT,
    RECEIPT,         /* closing waits for the message */
    AWAITED_RECEIPT, /* a call waits for it, and learns if it is given up */
};

struct receipt {
    struct entry entry; /* by the message id, which changes if its pack is refused */
    uint64_t ticket;
    enum receipt_kind kind;
};

struct receipts {
    struct table table;
    size_t unawaited;
};

/* The gatherings that the program has not taken. */
struct gatherings {
    struct table all, calls; /* by their tickets */
    struct link list;
    struct event_list replies; /* to those calls */
};

/* The options of a request or a message. */
struct call {
    ph_context context;
    bool has_conversation; /* also if that is 0 */
    bool in_parts;
    bool tells_undelivered; /* by PH_NOT_DELIVERED, which programs of 0.1.0 do not know */
    uint64_t timeout;
    enum receipt_kind receipt; /* without one, a message has no timeout but IDLE_TIMEOUT_MS */
};

/* `context` may be NULL. */
static inline struct call call_of(const ph_context* context, uint64_t timeout) {
    return (struct call){.context = context != NULL ? *context : (ph_context){0},
                         .has_conversation = context != NULL && context->conversation != 0,
                         .tells_undelivered = context != NULL,
                         .timeout = timeout};
}

/* A message that the program sends. */
struct outgoing {
    const ph_address* to;
    const void* data;
    size_t bytes;
    uint64_t conversation;
    bool has_conversation, acknowledge;
    uint8_t priority;
    uint64_t timeout;        /* 0: it is sent while its receiver reports */
    struct receipt* receipt; /* until it has its message id; may be NULL */
    uint64_t ticket;         /* of the receipt */
    /* What only a message in a frame of its own can have. */
    struct trace trace;
    const ph_header* headers; /* NULL: none */
    bool waits;               /* for its destination */
};

/* Whether two messages may share a frame, and so a deadline. */
static inline bool is_same_timeout(uint64_t a, uint64_t b) {
    return (a == 0) == (b == 0) && max_u64(a, b) - min_u64(a, b) <= 10 * MS;
}
