/* SPDX-License-Identifier: BSD-3-Clause */
/* The interface that the Python package calls through ctypes; posthaste/native.py mirrors these
 * layouts. They are not part of the ABI, so the package accepts only a library of its own version.
 * An operation, or fetching a whole batch of events, takes only one foreign function call. */
#pragma once

#include "host/background.h"

/* Copies the bytes into a new object of the binding's language, such as Python's `bytes`. */
typedef void* binding_make_bytes(const void* data, ptrdiff_t bytes);

struct binding_settings {
    const char* routers;
    const char* name;
    const char* secret_file; /* may be NULL */
    const ph_id* id;
    const ph_key* key;         /* may be NULL */
    const char* const* offers; /* the list ends with NULL */
    binding_make_bytes* make_bytes;
    uint64_t token; /* identifies the binding in ph_binding_next_unattended() */
    /* Limits on queued incoming messages. They apply separately to the two parts of the inbox:
     * messages for handlers, and messages for receive calls. */
    uint64_t messages_max, bytes_max;
    /* Limit on running handlers. 0: they are not counted, because the application takes only the
     * messages that it can start. */
    uint64_t handlers_max;
    double queue_timeout; /* seconds that a request may wait in the queue; 0: no limit */
    uint32_t lease_ms;
    uint16_t port, mtu;
    bool wakes_for_messages;
    /* Each registration raises a RECORD_NOTICE with the error PH_PENDING. The application then
     * passes its current secret to ph_binding_set_secret(). */
    bool renews_secret;
    /* The id is random and has never been registered, so no earlier process can have had a message
     * for it. False is always safe. */
    bool has_new_id;
    bool spread;
    const char* secret; /* the secret itself, in place of the file; may be NULL */
};

enum { BINDING_TEXT_BYTES = 1024 };

struct binding {
    struct connection connection; /* must be first: the binding reads `counters` at offset 0 */
    binding_make_bytes* make_bytes;
    char* failure;                /* buffer for the text of a PH_IDENTITY error; NULL once opened */
    struct stored_list long_data; /* large messages that await ph_binding_long_data() */
    /* Messages that have left the core's inbox but did not fit into a batch of events yet. */
    struct stored_list taken;
    unsigned taken_account;
    uint32_t long_count;
    char secret[PH_SECRET_MAX + 1];
    uint64_t asks_secret_at; /* earliest time to ask for the secret again; may be NEVER */
};

enum binding_verb {
    /* For the next six verbs, `target` of ph_binding_call() is a ph_address. The result is a
     * ticket: the number that identifies the call in later events. */
    VERB_REQUEST,
    VERB_STREAM,
    VERB_GATHER,
    /* Like PH_ONCE, or with CALL_UNACKNOWLEDGED like PH_UNACKNOWLEDGED. The result is 0, not a
     * ticket; RECORD_LOST reports failures. The timeout restarts with each ACK of the receiver. */
    VERB_SEND,
    VERB_POST,
    VERB_SEND_AWAITED, /* acknowledged; exempt from backpressure, since its caller waits */
    /* For the next six verbs, `target` is the binding_record.key of a received request. */
    VERB_REPLY,
    VERB_FAIL,
    /* Gives back an unstarted request. The data are its capability's name, or empty if it was sent
     * to the agent's id. See request_return(). */
    VERB_RETURN,
    /* Sends one part of a streamed reply. The result is 1 if too many reply bytes are already held
     * for the tenant of the requesting agent. */
    VERB_REPLY_PART,
    /* Checks for room to send a reply part. After PH_PENDING, RECORD_JOB says when to try again. */
    VERB_PARTS_ROOM,
    /* Returns PH_PENDING if the request is still wanted. RECORD_JOB then reports a cancellation. */
    VERB_WATCH,
    /* Queries to the router. The target is a ph_address, or a ph_id for VERB_TENANT. */
    VERB_PROVIDERS,
    VERB_ALL_PROVIDERS,
    VERB_TENANT,
    /* The target is the text of an offer. The result is the change's sequence number (see
     * RECORD_CHANGED), or 0 if the agent has no such offer to withdraw. */
    VERB_OFFER,
    VERB_WITHDRAW,
    VERB_DRAIN,
    /* Returns PH_PENDING while messages are in flight. RECORD_ROOM then says when to ask again. */
    VERB_ALL_SENT,
    VERB_SERVE_ID, /* messages to the agent's id now have a handler */
    VERB_LEAVE_ID,
    VERB_BEGIN_CLOSING,
    VERB_FINISH,
    VERB_FORGET,          /* abandons the call whose ticket is in binding_call.number */
    VERB_OPENING_REFUSAL, /* the result is a router's latest refusal (ph_error), or 0 */
    VERB_REGISTERS,       /* the result is the number of times the agent joined a router */
    VERB_FLUSH,
    VERB_CLOSE,       /* stops the protocol at once, and closes the socket */
    VERB_ABANDON,     /* like VERB_CLOSE, without a deregister or a state event */
    VERB_FLUSH_FEEDS, /* the result is binding_call.number for VERB_PUBLISHED */
    /* Like VERB_ALL_SENT, but waits only for the messages of VERB_SEND before VERB_FLUSH_FEEDS.
     * Take the events afterwards, since RECORD_LOST reports those that are not pub/sub messages.
     * The result is 0, or the ph_error with which pub/sub messages have failed; see ph_flush(). */
    VERB_PUBLISHED,
    /* Like VERB_DRAIN, and also passes conversations to other providers. binding_call.number is 1
     * if the application runs the requests of a conversation one at a time, and skips those that
     * are cancelled before they start. */
    VERB_HAND_OVER,
    /* Sets how many requests the application can run at once, from binding_call.number. For use
     * when binding_settings.handlers_max is 0. */
    VERB_SET_SLOTS,
    /* Returns request_progress() of the request whose ticket is in binding_call.number. */
    VERB_PROGRESS,
    /* Refuses new messages like VERB_BEGIN_CLOSING, but handlers keep their limit and may send. */
    VERB_REFUSE_NEW,
    /* The result is the number of acknowledged one-way messages that no batch of events has had. */
    VERB_UNREAD,
    /* The result is the last error of getaddrinfo(), as 32 bits, while no name has resolved; or 0.
     */
    VERB_LOOKUP_ERROR,
};

enum {
    CALL_HAS_CONVERSATION = 1,
    CALL_WAITS_FOR_PROVIDER = 2,
    /* With VERB_PARTS_ROOM: while the handler waits for room to send a reply part, the application
     * takes no other messages. */
    CALL_HOLDS_UP = 4,
    CALL_UNACKNOWLEDGED = 8 /* with VERB_SEND */
};

/* Flags for ph_binding_events(). TAKE_MESSAGES takes the queued messages for handlers, and
 * TAKE_MESSAGES << 1 takes those for receive calls. */
enum { TAKE_EVENTS = 1, READ_SOCKET = 2, TAKE_MESSAGES = 4 };

/* A value for `account` of ph_binding_hold(), for a message whose handler has not started yet. Like
 * FOR_HANDLERS, except that the message does not count as a running handler. */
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
    /* A stream or gather call has new results: call ph_binding_next_result() with `ticket`. */
    RECORD_PARTS,
    /* The agent's state has changed to the ph_state in `flags`. If `error` is PH_INVALID, `ticket`
     * is the error code of getaddrinfo(). */
    RECORD_STATE,
    RECORD_CHANGED, /* the router has responded to all offer changes up to number `ticket` */
    RECORD_NOTICE,  /* an error code and a text, like the arguments of ph_identity.notify */
    RECORD_MISSED,  /* `ticket` is the number of missed pub/sub messages */
    RECORD_JOB,
    RECORD_ROOM,
    /* Reports an undelivered pub/sub message or, at shutdown, an undelivered reply. The record of a
     * reply has no `name`. */
    RECORD_UNSENT,
    /* Messages of VERB_SEND to one destination have failed; `ticket` is their number. The data hold
     * each message after its length, which has 4 bytes in network byte order. The other fields are
     * those of a failed RECORD_ANSWER: the destination is `name`, or else the id in `key`. The
     * error's text follows binding_extra in place of headers. */
    RECORD_LOST,
};

enum {
    RECORD_WANTS_REPLY = 1,
    RECORD_FOR_ID = 2, /* sent to the agent's id and queued for receive calls (FOR_RECEIVE) */
    /* The data are too large for the batch. Pass the record's `start` to ph_binding_long_data(). */
    RECORD_LONG = 4,
    RECORD_UNDELIVERED = 8,    /* of an error: DELIVERED_NO */
    RECORD_IS_PUBLICATION = 8, /* of a message: ph_is_publication() */
    /* The message was sent to the agent's id, and its handler was removed while it was queued. */
    RECORD_WITHDRAWN = 16,
    RECORD_DELIVERED = 128, /* of an error: DELIVERED_YES */
};

/* Position of the two-bit message priority in the flags of a record or a call. The values are 0
 * normal, 1 low, 2 high and 3 critical. A call may instead carry these bits in its target's
 * ph_address.addressing, at PRIORITY_SHIFT. */
enum { BINDING_PRIORITY_SHIFT = 5 };

/* A batch of events consists of this header, the bytes that its records point to, and an array of
 * binding_record at byte offset `records_at`. */
struct binding_batch {
    uint32_t records_at;
    uint32_t has_more;
};

struct binding_record {
    uint64_t ticket;
    double remaining; /* seconds until the request's caller gives up; may be INFINITY */
    /* The next four fields are byte offsets from the start of the batch; 0: absent. */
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
    /* For a failed call: the last ph_error from a router or receiver, and an enum timeout_cause. */
    uint8_t code, cause;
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

/* Checks the key and secret files, and loads or creates the key. A nil `*id` becomes the key file's
 * id or a random one. `libraries` lists file names of libcrypto, separated by colons; empty: the
 * usual names. Returns 1 if there is a key, 0 if not, or -1 with the cause in `text`. */
int ph_binding_identify(const char* libraries,
                        const char* key_file,
                        const char* secret_file,
                        ph_id* id,
                        ph_key* key,
                        char text[BINDING_TEXT_BYTES]);
/* Creates a binding and starts its registration. The binding is stored in `*made`, not returned, so
 * that an exception in the calling language cannot leak it. If `*made` stays NULL, the cause is in
 * `text`, or in errno if no text was written. */
void ph_binding_open(const struct binding_settings* settings,
                     struct binding** made,
                     char text[BINDING_TEXT_BYTES]);
/* Deletes the binding. Returns a stub that refuses all calls, for finalizers that run later. */
struct binding* ph_binding_delete(struct binding* binding);
/* Replaces binding_settings.secret. If it has changed, the agent registers again. */
void ph_binding_set_secret(struct binding* binding, const char* secret);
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

/* Performs the operation `call->verb`. Returns its result, or a negated ph_error. For a send,
 * PH_PENDING and PH_RATE_LIMITED mean that there is no room yet; RECORD_ROOM says when to retry. */
int64_t ph_binding_call(struct binding* binding,
                        const struct binding_call* call,
                        const void* target,
                        const void* data);
/* Fast path of VERB_SEND, for small messages without options and with a timeout of 30 s. Returns 1
 * if the message was accepted, or 2 if in addition delayed output or events await the application
 * (counters.held is 1). Returns 0 if the caller must use ph_binding_call() instead. */
int ph_binding_send(struct binding* binding, const ph_address* to, const void* data, int bytes);
/* The same with CALL_UNACKNOWLEDGED. */
int ph_binding_send_bare(struct binding* binding,
                         const ph_address* to,
                         const void* data,
                         int bytes);
/* Keeps a received message charged to its sender's inbox quota after the application has finished
 * the batch of events that contained it. A negative `bytes` releases the charge. If `account` is
 * FOR_HANDLERS, the message also counts as a running handler. */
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
