/* SPDX-License-Identifier: BSD-3-Clause */
/* The interface that the Python package calls through ctypes; posthaste/native.py mirrors these
 * layouts. They are not part of the ABI, so the package accepts only a library of its own version.
 * Each call, and each batch of events, crosses into the library once. */
#pragma once

#include "host/background.h"

/* Makes an object of the binding's language that has a copy of the bytes. */
typedef void* binding_make_bytes(const void* data, ptrdiff_t bytes);

struct binding_settings {
    const char* routers;
    const char* name;
    const char* secret_file; /* may be NULL */
    const ph_id* id;
    const ph_key* key;         /* may be NULL */
    const char* const* offers; /* the list ends with NULL */
    binding_make_bytes* make_bytes;
    uint64_t token;                   /* identifies the binding in ph_binding_next_unattended() */
    uint64_t messages_max, bytes_max; /* limits for each account of the inbox */
    /* Limit on running handlers. 0: they are not counted, because the application takes only the
     * messages that it can start. */
    uint64_t handlers_max;
    double queue_timeout; /* seconds; 0: none */
    uint32_t lease_ms;
    uint16_t port, mtu;
    bool wakes_for_messages;
};

enum { BINDING_TEXT_BYTES = 1024 };

struct binding {
    struct connection connection; /* must be first: the binding reads `counters` at offset 0 */
    binding_make_bytes* make_bytes;
    char* failure;                /* buffer for the cause of PH_IDENTITY; NULL once opened */
    struct stored_list long_data; /* large messages that await ph_binding_long_data() */
    struct stored_list taken;     /* messages from the inbox that await room in a batch */
    unsigned taken_account;
    uint32_t long_count;
};

enum binding_verb {
    /* The target is a ph_address. The result is the ticket. */
    VERB_REQUEST,
    VERB_STREAM,
    VERB_GATHER,
    VERB_SEND, /* unacknowledged; gets a ticket only if the message is large */
    VERB_POST,
    VERB_SEND_AWAITED, /* acknowledged; exempt from backpressure, since its caller waits */
    /* The target is the key of a request. */
    VERB_REPLY,
    VERB_FAIL,
    VERB_RETURN,     /* see request_return(); the data are the capability */
    VERB_REPLY_PART, /* the result is 1 if too many reply bytes wait for the caller's tenant */
    VERB_PARTS_ROOM, /* PH_PENDING: no room for a part; RECORD_JOB follows */
    VERB_WATCH,      /* PH_PENDING: not cancelled yet; RECORD_JOB follows a cancellation */
    /* Queries to the router. The target is a ph_address, or a ph_id for VERB_TENANT. */
    VERB_PROVIDERS,
    VERB_ALL_PROVIDERS,
    VERB_TENANT,
    /* The target is the text of an offer. The result is the change's sequence number (see
     * RECORD_CHANGED), or 0 if the agent has no such offer to withdraw. */
    VERB_OFFER,
    VERB_WITHDRAW,
    VERB_DRAIN,
    VERB_ALL_SENT, /* PH_PENDING: messages are still in flight; RECORD_ROOM follows */
    VERB_SERVE_ID, /* messages to the agent's id now have a handler */
    VERB_LEAVE_ID,
    VERB_BEGIN_CLOSING,
    VERB_FINISH,
    VERB_FORGET,          /* `number` is the ticket */
    VERB_OPENING_REFUSAL, /* the result is the last ph_error of a router, or 0 */
    VERB_REGISTERS,       /* the result is the number of times the agent joined a router */
    VERB_FLUSH,
    VERB_CLOSE,   /* ends the core, and closes the socket */
    VERB_ABANDON, /* like VERB_CLOSE, without a deregister or a state event */
    VERB_FLUSH_FEEDS,
    /* As VERB_ALL_SENT, for the pub/sub messages sent before VERB_FLUSH_FEEDS. Result 1: a live
     * subscriber has not confirmed them. */
    VERB_PUBLISHED,
    /* As VERB_DRAIN, with a handover. `number` is 1 if the application starts a request only after
     * it has replied to the earlier ones of that conversation, and only if it is not cancelled by
     * then. */
    VERB_HAND_OVER,
    VERB_SET_SLOTS, /* `number` is the slot count; for use without `handlers_max` */
    VERB_PROGRESS,  /* `number` is a ticket; the result is that of request_progress() */
};

enum {
    CALL_HAS_CONVERSATION = 1,
    CALL_WAITS_FOR_PROVIDER = 2,
    /* The handler's wait in VERB_PARTS_ROOM keeps the application from taking other messages. */
    CALL_HOLDS_UP = 4
};

/* Flags for ph_binding_events(). TAKE_MESSAGES takes messages from the inbox account FOR_HANDLERS,
 * and TAKE_MESSAGES << 1 takes them from FOR_RECEIVE. */
enum { TAKE_EVENTS = 1, READ_SOCKET = 2, TAKE_MESSAGES = 4 };

/* A value for `account` of ph_binding_hold(): charges FOR_HANDLERS for a message whose handler has
 * not started, without counting a running handler. */
enum { HOLD_QUEUED = ACCOUNTS };

struct binding_call {
    double timeout;  /* seconds */
    uint64_t number; /* the conversation, unless the verb gives it another meaning */
    uint64_t bytes;  /* length of the data */
    uint8_t verb, flags;
    uint16_t repeat;
    uint8_t unused[4];
    /* The traceparent, then the names and values of the headers, then an empty name. Each ends with
     * a NUL. */
    char texts[];
};

enum binding_kind {
    RECORD_MESSAGE,
    RECORD_ANSWER, /* result of the call with this ticket: a message or an error */
    RECORD_DONE,   /* the call with this ticket has ended without a message */
    RECORD_PARTS,  /* call ph_binding_next_result() for this ticket */
    RECORD_STATE, /* `flags` is the ph_state; after PH_INVALID the ticket is getaddrinfo()'s code */
    RECORD_CHANGED, /* the router has responded to all offer changes up to number `ticket` */
    RECORD_NOTICE,  /* as for ph_identity.notify */
    RECORD_MISSED,  /* `ticket` is the number of missed pub/sub messages */
    RECORD_JOB,
    RECORD_ROOM,
    RECORD_UNSENT, /* at shutdown: an unsent pub/sub message or, without a name, a reply */
};

enum {
    RECORD_WANTS_REPLY = 1,
    RECORD_FOR_ID = 2, /* sent to the agent's id and queued for receive calls (FOR_RECEIVE) */
    RECORD_LONG = 4,   /* `start` is the number for ph_binding_long_data() */
    RECORD_UNDELIVERED = 8,
    RECORD_WITHDRAWN = 16, /* the handler for the agent's id was removed after the arrival */
};

/* A message priority has two bits: 0 normal, 1 low, 2 high, 3 critical. They are shifted by this
 * amount in the flags of a record or a call. A call may instead carry them in its target's
 * ph_address.addressing, at PRIORITY_SHIFT. */
enum { BINDING_PRIORITY_SHIFT = 5 };

/* A batch has this head, then the bytes that its records point to, then the records. */
struct binding_batch {
    uint32_t records_at;
    uint32_t has_more;
};

struct binding_record {
    uint64_t ticket;
    double remaining; /* seconds until the request's caller gives up; may be INFINITY */
    /* Byte offsets in the batch; 0: absent. */
    uint32_t name;       /* the capability's name, NUL-terminated */
    uint32_t start, end; /* bounds of the data, or of an error's text */
    uint32_t extra;
    uint16_t error;
    uint8_t kind, flags, unused[4];
    uint8_t key[32]; /* the sender's id, then conversation and message id in network byte order */
};

/* Rarely needed fields, at offset binding_record.extra. The message's headers follow. */
struct binding_extra {
    uint64_t missed;
    uint32_t header_bytes;
    uint8_t code, cause; /* as in struct event_detail */
    char traceparent[PH_TRACEPARENT_BYTES];
    uint8_t unused[2];
};

static inline void write_key(const struct key* key, uint8_t* to) {
    memcpy(to, &key->from, sizeof key->from);
    write64(write64(to + sizeof key->from, key->conversation), key->number);
}

static inline struct key read_key(const uint8_t* at) {
    struct key key = {.conversation = read64(at + 16), .number = read64(at + 24)};
    memcpy(&key.from, at, sizeof key.from);
    return key;
}

#pragma GCC visibility push(default)

/* --- binding_life.c --- */

/* Checks the files, loads or creates the key, and replaces a nil id. `libraries`: empty, or as for
 * libcrypto_choose(). Returns 1 if there is a key, 0 if not, or -1 with the cause in `text`. */
int ph_binding_identify(const char* libraries,
                        const char* key_file,
                        const char* secret_file,
                        ph_id* id,
                        ph_key* key,
                        char text[BINDING_TEXT_BYTES]);
/* Creates a binding and starts its registration. Stores it in `*made`, so that no exception in the
 * caller can lose it. If `*made` stays NULL, `text` or else errno has the cause. */
void ph_binding_open(const struct binding_settings* settings,
                     struct binding** made,
                     char text[BINDING_TEXT_BYTES]);
/* Deletes the binding. Returns a stub that refuses all calls, for finalizers that run later. */
struct binding* ph_binding_delete(struct binding* binding);
int ph_binding_descriptor(struct binding* binding);
int ph_binding_wait(struct binding* binding, double seconds);
int ph_binding_watch_unattended(int watches);
uint64_t ph_binding_next_unattended(void);

/* Builds an address. `strategy` is a ph_strategy, -1 for pub/sub, or -2 if `text` points to a
 * ph_id. Returns whether the address is valid. */
int ph_binding_address(const char* text, int strategy, ph_address* address);
/* Returns the length of the name or pattern at the start of an offer; 0 if it is invalid. */
int ph_binding_offer_name(const char* text);
int ph_binding_matches(const char* pattern, const char* name);
uint64_t ph_binding_conversation(const ph_id* secret, const char* name, size_t bytes);

/* --- binding_calls.c --- */

/* Returns the verb's result, or minus a ph_error. PH_PENDING and PH_RATE_LIMITED: there is no room
 * for the message, and RECORD_ROOM follows. */
int64_t ph_binding_call(struct binding* binding,
                        const struct binding_call* call,
                        const void* target,
                        const void* data);
/* Fast path of VERB_SEND, for messages without options that need no ticket. Returns 1 if the
 * message was accepted, or 2 if it was accepted and counters.held is 1. Returns 0 if the caller
 * must use ph_binding_call() instead. */
int ph_binding_send(struct binding* binding, const ph_address* to, const void* data, int bytes);
/* Keeps a message charged to its sender's quota after the application has finished the message's
 * batch. A negative `bytes` releases the charge. In the account FOR_HANDLERS the message also
 * counts as a running handler. */
void ph_binding_hold(struct binding* binding, const uint8_t* key_bytes, int account, int bytes);
int ph_binding_is_cancelled(struct binding* binding, const uint8_t* key);

/* --- binding_events.c: these return objects of `make_bytes` --- */

/* Returns the next batch of events, which is empty if there are none. */
void* ph_binding_events(struct binding* binding, int what);
/* Returns a batch with the next record of a stream or a gather call: RECORD_ANSWER, RECORD_DONE at
 * the end, or RECORD_PARTS if nothing new has arrived. RECORD_PARTS and errors have the capability
 * in `name`, and the provider in `key`. */
void* ph_binding_next_result(struct binding* binding, uint64_t ticket);
void* ph_binding_long_data(struct binding* binding, uint64_t number);

#pragma GCC visibility pop

static inline uint64_t microseconds(double seconds) {
    return seconds >= 1e12 ? NEVER : seconds > 0 ? (uint64_t)(seconds * 1e6) : 0;
}

/* Converts seconds for ph_core_set_queue_timeout(). A positive time never becomes 0 (no limit). */
static inline uint64_t queue_timeout_of(double seconds) {
    return seconds > 0 ? max_u64(microseconds(seconds), 1) : 0;
}
