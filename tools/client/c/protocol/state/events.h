/* SPDX-License-Identifier: BSD-3-Clause */
/* Events queued for the application, and the calls whose results it awaits. */
#pragma once

#include "frames/frame.h"
#include "protocol/base/containers.h"

/* What identifies a message. */
struct key {
    ph_id from;
    uint64_t conversation, number;
};

/* Extra event kinds for language bindings. The message of such an event carries a text. */
/* A diagnostic text, like those passed to the callback ph_identity.notify. */
#define EVENT_NOTICE ((ph_event_kind)(PH_PARTS + 1))
/* Pub/sub messages were missed. The event's `ticket` holds their number. */
#define EVENT_MISSED ((ph_event_kind)(PH_PARTS + 2))
/* A request whose handler waits (job.watched) can take more reply parts, or was cancelled. */
#define EVENT_JOB ((ph_event_kind)(PH_PARTS + 3))
/* Backpressure may have ended; try sending again. */
#define EVENT_ROOM ((ph_event_kind)(PH_PARTS + 4))
/* A pub/sub message, or a reply if the event names no capability, was not delivered. */
#define EVENT_UNSENT ((ph_event_kind)(PH_PARTS + 5))
/* Plain messages have failed; see RECORD_LOST. */
#define EVENT_LOST ((ph_event_kind)(PH_PARTS + 6))

/* How far a call had got when it timed out. */
enum timeout_cause {
    NOT_ACKED,
    PROVIDER_HAS_IT,
    ROUTER_UNREACHABLE,
    WAS_REFUSED,
    ROUTER_SILENT,
    STILL_QUEUED,
    STILL_RUNNING,
    /* Only in RECORD_LOST: the destination has never sent an ACK, so it may be a basic client. */
    NEVER_ACKS,
};

/* Whether an application has received the message of a call that has failed. */
enum delivered { DELIVERED_UNKNOWN, DELIVERED_NO, DELIVERED_YES };

/* Details of an event that do not fit in the public ph_event. */
struct event_detail {
    /* For an event about a request that this agent handles, the request's sender and ids. Otherwise
     * only `from` is used: a publisher, or the provider of a call (nil if unknown). */
    struct key key;
    ph_error code; /* the last error of a router or a receiver */
    enum timeout_cause cause;
    enum delivered delivered; /* what the delivery has shown; applications get delivered_of() */
    char capability[sizeof((ph_address*)NULL)->capability]; /* destination of the call */
};

struct queued {
    struct queued* next;
    ph_event event;
    struct event_detail detail;
};

/* The `delivered` of an error, which the bindings only report. */
static inline enum delivered delivered_of(const struct queued* result) {
    const ph_error error = result->event.error;
    const bool is_refusal = !ph_may_have_arrived(error) && error != PH_NO_MEMORY;
    return is_refusal ? DELIVERED_NO : result->detail.delivered;
}

struct event_list {
    struct queued *first, *last;
};

/* A receipt asks for the event PH_ANSWER when a one-way message is delivered or fails. */
enum receipt_kind {
    NO_RECEIPT,
    /* No call waits for the result, so closing the agent waits for the message instead. */
    RECEIPT,
    /* A blocking call waits for the result, and gets an error if the message is abandoned. */
    AWAITED_RECEIPT,
};

struct receipt {
    struct entry entry; /* keyed by message id, which changes if the message's batch is refused */
    uint64_t ticket;
    enum receipt_kind kind;
};

struct receipts {
    struct table table;
    size_t unawaited;
};

/* A plain message is one that is sent with PH_ONCE: it is acknowledged, goes to no second process,
 * and has no receipt. */
struct plain_messages {
    /* A flush starts a new round, and waits for the deliveries of earlier rounds. */
    uint32_t round;
    size_t open, open_in_round; /* deliveries: all, and those of the current round */
    ph_id last_to;              /* the destination of the latest message */
    uint64_t switched_at;       /* when that last changed; 0 if never */
    /* Failures that the application has not been warned of yet, and the first of them. */
    size_t untold;
    ph_address untold_to;
    ph_error untold_error;
    uint64_t tells_at; /* earliest time of the next warning */
    bool never_acks;   /* a failure since ph_core_failure() had the cause NEVER_ACKS */
};

/* Scatter-gather calls whose results the application has not taken. */
struct gatherings {
    /* Scatter-gather calls (`all`) and their individual requests (`calls`), each keyed by
     * ticket. */
    struct table all, calls;
    struct link list;
    struct event_list replies; /* PH_ANSWER events of the requests in `calls` */
};

/* The options of a request or a message. */
struct call {
    ph_context context;
    bool has_conversation; /* the application has specified a conversation id, which may be 0 */
    bool in_parts;
    /* If the request times out and has certainly not arrived, it fails with PH_NOT_DELIVERED
     * instead of PH_NO_ANSWER, unless a router error explains the failure. False for a plain call
     * without a ph_context. */
    bool tells_undelivered;
    uint64_t timeout;
    /* With NO_RECEIPT, a one-way message times out only after `timeout` without an ACK; if that is
     * 0, after IDLE_TIMEOUT_MS. */
    enum receipt_kind receipt;
};

/* Builds call options from a timeout in microseconds and a `context`, which may be NULL. */
static inline struct call call_of(const ph_context* context, uint64_t timeout) {
    return (struct call){.context = context != NULL ? *context : (ph_context){0},
                         .has_conversation = context != NULL && context->conversation != 0,
                         .tells_undelivered = context != NULL,
                         .timeout = timeout};
}

/* A message that the application sends. */
struct outgoing {
    const ph_address* to;
    const void* data;
    size_t bytes;
    uint64_t conversation;
    bool has_conversation, acknowledge;
    bool is_plain; /* with `acknowledge`: see struct plain_messages */
    uint8_t priority;
    uint64_t timeout; /* microseconds; 0: keep sending as long as the receiver sends ACKs */
    /* Asks for an event with the delivery's result; may be NULL. This struct owns the receipt until
     * receipt_enter() files it under the message's id. */
    struct receipt* receipt;
    uint64_t ticket; /* identifies the result event; set by receipt_enter() */
    /* Options that can keep a message out of a batch. */
    struct trace trace;
    const ph_header* headers; /* NULL: none */
    bool waits;               /* wait for an absent destination instead of failing */
};

static inline bool is_plain_send(const ph_address* to, ph_flags flags) {
    return flags == PH_ONCE && addressing_in(to) != TO_PUBSUB;
}

static inline struct outgoing outgoing_of(const ph_address* to,
                                          const void* data,
                                          size_t bytes,
                                          ph_flags flags) {
    const bool is_plain = is_plain_send(to, flags);
    return (struct outgoing){.to = to,
                             .data = data,
                             .bytes = bytes,
                             .acknowledge = is_plain || (flags & PH_ACKNOWLEDGE) != 0,
                             .is_plain = is_plain,
                             .priority = PH_MESSAGE_NORMAL};
}

/* Whether two timeouts are close enough for their messages to share a frame, and so a deadline. */
static inline bool is_same_timeout(uint64_t a, uint64_t b) {
    return (a == 0) == (b == 0) && max_u64(a, b) - min_u64(a, b) <= 10 * MS;
}
