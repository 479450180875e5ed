/* SPDX-License-Identifier: BSD-3-Clause */
/* What the files of the protocol share. routing/agent-protocol.md describes it. */
#pragma once

#include <openssl/types.h>
#include <stdatomic.h>
#include <string.h>

#define PH_NO_INTERRUPTS /* the library defines both kinds of ph_open() */
#include <posthaste.h>

#include "private_names.h"

#define MS UINT64_C(1000)
#define NEVER UINT64_MAX

enum {
    HEADER = 64,
    MESSAGE_MAX = 10 << 20,
    DATAGRAM_SMALL = 1232, /* fits any IPv6 network */
    FIRST_FRAGMENTS = 32,  /* sent before the receiver has said anything */
};

enum { TYPE_MESSAGE = 1, TYPE_REGISTER = 16, TYPE_HEARTBEAT, TYPE_DEREGISTER };

enum { TYPE_ACK = 21, TYPE_ERROR, TYPE_COOKIE = 24 };

enum { TO_AGENT, TO_ANY, TO_ALL, TO_NOWHERE };

enum { WANT_ERROR = 1, TRACE = 2, FRAGMENT = 16, PACKED = 32, ACKNOWLEDGE = 64, REPORT = 128 };

enum { FAILURE = 0x07, INFORM = 0x08, REQUEST = 0x13 }; /* FIPA00069 */

enum { TLV_NAME = 1, TLV_FRAGMENT = 2, TLV_TRACE = 3, TLV_TAG = 4, TLV_ERROR = 5, TLV_ADDS = 42 };

enum { TLVS_MAX = 144 }; /* bytes: the longest name, a trace context, and a fragment */

static inline bool is_answer(uint8_t performative) {
    return performative == INFORM || performative == FAILURE;
}

/* The room that TLVs take in a header. */
static inline size_t padded(size_t tlv_bytes) {
    return (tlv_bytes + 15) / 16 * 16;
}

/* A point in time; NEVER if the wait is that long. */
static inline uint64_t later(uint64_t now, uint64_t wait) {
    return wait < NEVER - now ? now + wait : NEVER;
}

static inline uint64_t earlier(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* A frame; its parts lie in the datagram. */
struct frame {
    ph_id to;
    ph_id from;
    uint64_t conversation;
    uint64_t number;
    uint16_t flags;
    uint8_t type;
    uint8_t performative;
    uint8_t addressing;
    const uint8_t* tlvs;
    size_t tlv_bytes;
    const uint8_t* data;
    size_t bytes;
};

/* --- frame.c --- */
bool frame_read(struct frame* frame, const uint8_t* datagram, size_t bytes);
/* Finds a TLV; returns its value, or NULL. */
const uint8_t* tlv_find(const uint8_t* tlvs, size_t bytes, uint8_t type, size_t* length);

static inline uint16_t read16(const uint8_t* at) {
    return (uint16_t)(at[0] << 8 | at[1]);
}

static inline uint64_t read64(const uint8_t* at) {
    uint64_t value;
    memcpy(&value, at, sizeof value);
    return __builtin_bswap64(value);
}

static inline uint8_t* write16(uint8_t* at, uint16_t value) {
    at[0] = (uint8_t)(value >> 8);
    at[1] = (uint8_t)value;
    return at + 2;
}

static inline uint8_t* write32(uint8_t* at, uint32_t value) {
    return write16(write16(at, (uint16_t)(value >> 16)), (uint16_t)value);
}

static inline uint8_t* write64(uint8_t* at, uint64_t value) {
    value = __builtin_bswap64(value);
    memcpy(at, &value, sizeof value);
    return at + 8;
}

static inline bool same_id(const ph_id* a, const ph_id* b) {
    return memcmp(a, b, sizeof *a) == 0;
}

static inline uint64_t hash_id(const ph_id* id, uint64_t seed) {
    return ((read64(id->bytes) ^ seed) * UINT64_C(0x9e3779b97f4a7c15) ^ read64(id->bytes + 8)) *
           UINT64_C(0xd6e8feb86659fd93);
}

/* --- trace.c --- */
struct trace {
    bool present;
    uint8_t value[29]; /* of the TLV */
};

/* False: the text is malformed. NULL and "" are no trace context, and no error. */
bool trace_from_text(struct trace* trace, const char* text);
void trace_from_frame(struct trace* trace, const struct frame* frame);

static inline size_t trace_tlv_bytes(const struct trace* trace) {
    return trace->present ? 2 + sizeof trace->value : 0;
}

/* Writes the TLV; returns its length. */
static inline size_t write_trace(const struct trace* trace, uint8_t* tlvs) {
    if (trace->present) {
        tlvs[0] = TLV_TRACE;
        tlvs[1] = sizeof trace->value;
        memcpy(tlvs + 2, trace->value, sizeof trace->value);
    }
    return trace_tlv_bytes(trace);
}

/* A frame has the trace flag if its context is sampled. */
static inline uint16_t trace_flag(const struct trace* trace) {
    return trace->present && (trace->value[sizeof trace->value - 1] & 1) != 0 ? TRACE : 0;
}

/* --- address.c --- */
/* Writes a capability as its TLV. Returns the length; 0: it is malformed. */
size_t write_offer(const char* text, uint8_t* to);

/* --- identity.c --- */
enum {
    KEY_BYTES = 32,
    COOKIE_BYTES = 24,
    SESSION_KEY_BYTES = 16,
    SECRET_MAX = 256,
    TAG_BYTES = 8,
    TAG_ROOM = 16,     /* bytes that a tag adds to a header */
    PROOF_ROOM = 186,  /* in a register: the TLVs of both keys, cookie, token and signature */
    REASON_ROOM = 160, /* an answer is never longer than its request: for the reason of a refusal */
    REQUEST_TLVS_MAX = DATAGRAM_SMALL - HEADER - PROOF_ROOM - REASON_ROOM,
};

struct session {
    enum { TAG_NOTHING, TAG_HEARTBEATS, TAG_ALL } tags;

    uint8_t key[SESSION_KEY_BYTES];
};

struct identity {
    EVP_PKEY* key;
    EVP_PKEY* exchange_key; /* made when a router first asks for it */
    uint8_t public_key[KEY_BYTES], public_exchange_key[KEY_BYTES];
    EVP_MAC_CTX* siphash;
    char* secret_file;
    char secret[SECRET_MAX];
    size_t secret_bytes;
    uint8_t cookie[COOKIE_BYTES];
    struct session offered; /* by the cookie; valid once a register with it is acknowledged */
    struct session session;
    void (*notify)(void* context, ph_error what, const char* text);
    void* context;
};

/* Whether the present request has got a cookie. */
static inline bool has_cookie(const struct identity* identity) {
    return identity->offered.tags != TAG_NOTHING;
}

/* The bytes that a tag adds to a frame of this type now. */
static inline size_t tag_room(const struct identity* identity, uint8_t type) {
    const bool tagged = (type == TYPE_MESSAGE && identity->session.tags == TAG_ALL) ||
                        (type == TYPE_HEARTBEAT && identity->session.tags != TAG_NOTHING);
    return tagged ? TAG_ROOM : 0;
}

/* Replaces a nil id: see ph_options. False: failed, and the program is told. */
bool identity_open(struct identity* identity, const ph_identity* options, ph_id* id);
void identity_close(struct identity* identity);
void identity_notify(const struct identity* identity, ph_error what, const char* format, ...)
    __attribute__((format(printf, 3, 4)));
/* False: the frame is malformed, and nothing has changed. */
bool identity_take_cookie(struct identity* identity, const ph_id* agent, const struct frame* frame);
/* Writes the payload of a register or deregister with the key added, and with the proofs if it has
 * a cookie. Returns the length. */
size_t identity_prove(struct identity* identity, const struct frame* request, uint8_t* payload);
/* Fills in the tag of a datagram. */
void identity_tag(struct identity* identity, uint8_t* datagram, size_t bytes);

/* --- credentials.c --- */
EVP_PKEY* credentials_new_key(int type);
/* Creates the file if it is missing. NULL: failed, and the program is told. */
EVP_PKEY* credentials_load_key(const struct identity* identity, const char* path);
/* False: failed, the program is told, and the previous secret stays. */
bool credentials_read_secret(struct identity* identity);

/* Datagrams that wait to be sent, one behind the other. */
struct output {
    uint8_t* bytes;
    size_t used, size, taken;
    bool blocked; /* the socket is full: repetitions would only queue up */
};

/* Adds a frame; returns where its payload goes, or NULL without memory. */
uint8_t* output_frame(ph_core* core, const struct frame* frame);

/* ph_core_output() will return this datagram again, and those that it has returned since. */
void output_put_back(ph_core* core, const uint8_t* datagram);
/* Whether a datagram goes to the router that the agent is leaving. */
bool output_is_for_old_router(const ph_core* core, const uint8_t* datagram);

/* --- peer.c: an agent or a capability that messages go to --- */
struct delivery;

/* Small messages that will leave in one frame. */
struct pack {
    uint8_t* bytes;
    size_t used;
    unsigned records;
    uint64_t number; /* of the first message */
    uint64_t due_at;
};

struct peer {
    ph_id id;
    struct peer* next;         /* with the same hash */
    struct peer* next_waiting; /* with packs or reports */
    bool waits;
    bool unpacks;      /* it has shown that it knows this protocol */
    uint64_t asked_at; /* whether it does */
    uint64_t sent_at;
    struct pack pack[2]; /* messages without and with acknowledgement */
    float window;        /* deliveries that may be on their way */
    unsigned flying;
    struct delivery *first, *last; /* that wait until others have arrived */
    uint8_t* reports;
    size_t report_bytes;
    uint64_t report_at;
};

struct peers {
    struct peer** table;
    unsigned count;
    struct peer* waiting;
    uint64_t seed;
};

struct peer* peer_find(struct peers* peers, const ph_id* id);
/* Finds the peer, or adds it. NULL: no memory. */
struct peer* peer_get(struct peers* peers, const ph_id* id);
void peer_wait(struct peers* peers, struct peer* peer);
void peers_delete(struct peers* peers);

/* --- delivery.c: messages on their way; each is sent again until it is reported --- */
struct delivery {
    struct delivery *next, *previous; /* on their way, or waiting */
    struct delivery* same;            /* with the same hash */
    struct peer* peer;
    ph_address to;
    struct trace trace;
    uint64_t conversation, number;
    uint8_t performative;
    uint16_t flags;
    bool named; /* the frames have the capability's name */
    bool flying;
    bool held; /* the holder has some of the fragments, and gets the others */
    ph_id holder;
    unsigned count, fragment_bytes, sent;
    unsigned datagram_bytes; /* for which it was divided */
    unsigned progress;       /* what the receiver has reported last */
    unsigned frames;         /* sent since the name was added, or the message divided anew */
    unsigned stale;          /* and before: their errors mean nothing any more */
    uint64_t stale_until;
    uint64_t wait, again_at, deadline, timeout;
    unsigned records; /* messages in it, if it is packed */
    ph_error error;   /* in the list of failed ones */
    size_t bytes;
    uint8_t data[];
};

struct deliveries {
    struct delivery* first;  /* on their way */
    struct delivery** table; /* by conversation and number */
    size_t bytes;
    unsigned count;
    uint64_t check_at; /* nothing is due before */
    unsigned datagram_bytes;
    size_t packed_bytes; /* of acknowledged messages that wait for others */
    uint64_t progress;   /* grows when messages or fragments are reported */
    size_t lost;         /* messages since ph_core_failure() */
    ph_error lost_error; /* of the first one */
    bool keeps_failed;   /* for ph_finish() */
    struct delivery *failed, *last_failed;
};

/* --- arrival.c: messages from other agents --- */
struct transfer;

struct seen {
    uint64_t* hash;
    size_t size, count;
    uint64_t since;
};

struct arrivals {
    struct transfer* transfers;
    unsigned transfer_count;
    size_t open_bytes;
    struct seen seen[2]; /* now, and before */
    uint64_t check_at;
};

/* A message and its place in a list. ph_free() takes the message. */
struct stored {
    struct stored* next;
    struct block* block;
    ph_message message;
};

/* The messages of a frame, and behind them their data. */
struct block {
    atomic_uint messages; /* that were not freed yet */
    struct trace trace;
    struct stored stored[];
};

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

struct queued {
    struct queued* next;
    ph_event event;
};

struct request;

enum { REQUEST_BUCKETS = 4096, RANDOM_IDS = 32 };

enum { INBOX_MAX = 64 << 20 }; /* bytes of messages that the program has not taken */

/* What a message counts in the inbox. */
static inline size_t inbox_room(const ph_message* message) {
    return sizeof(struct stored) + message->bytes;
}

/* --- core.c --- */
enum { REGISTER_TRY_MS = 250 };

struct registration {
    ph_state state;
    unsigned routers, router;
    unsigned moves;  /* counts the changes of the router; it may be the same one again */
    unsigned joined; /* the router that has last acknowledged a register; messages go there */
    unsigned joins;  /* counts these acknowledgements */
    bool moving;     /* `router` has not acknowledged yet, and `joined` is still in use */
    char* name;
    uint8_t* offers; /* TLVs of the capabilities */
    size_t offer_bytes;
    size_t offered; /* of these, sent in this registration */
    uint32_t lease_ms;
    uint32_t epoch;
    uint64_t conversation, number;
    uint8_t asked; /* type of the request that waits for an answer; 0: none */
    unsigned tries;
    unsigned refusals; /* for a while */
    uint64_t next_at, interval;
    uint64_t restarts_until; /* a router shuts down, and may be back before this time */
    uint64_t conflict_heartbeat_at, conflict_notice_at; /* not before */
    unsigned cookies;                                   /* that came for the request */
    uint8_t tlvs[REQUEST_TLVS_MAX]; /* its payload without key, cookie and proofs */
    size_t tlv_bytes;
    uint8_t request[DATAGRAM_SMALL - HEADER]; /* its whole payload */
    size_t request_bytes;
};

struct ph_core {
    ph_id id;
    struct identity identity;
    struct output out;
    struct peers peers;
    struct deliveries deliveries;
    struct arrivals arrivals;
    struct registration registration;
    struct queued *first_event, *last_event; /* answers and states */
    struct stored_list messages;
    size_t inbox_bytes; /* of `messages`, and of those that ph_agent has taken from there */
    uint64_t number;
    uint64_t own; /* conversation of all messages to agents, so that packed ones need no ids */
    uint64_t random[RANDOM_IDS];
    unsigned random_left;
    ph_error failure;
    bool closing; /* takes no messages but answers */
    bool ended;   /* sends no messages */
    uint64_t requests_check_at;
    struct request* requests[REQUEST_BUCKETS];
};

/* An id that others cannot guess. */
uint64_t random_id(ph_core* core);
/* Nothing can be sent or answered any more. */
void core_ended(ph_core* core);

bool core_event(ph_core* core, const ph_event* event);
/* So many messages, and room for their data. */
struct block* block_new(unsigned messages, size_t bytes);
uint8_t* block_data(struct block* block);
/* Fills in one of them. */
ph_message* message_in(struct block* block,
                       unsigned index,
                       const struct frame* frame,
                       const uint8_t* data,
                       size_t bytes);
/* Gives a message to the program, or to the request that it answers. */
void message_arrived(ph_core* core, ph_message* message, uint64_t now);
/* What is wrong with a message before it is sent. */
ph_error message_error(const ph_address* to, size_t bytes);

/* --- request.c --- */
void request_failed(ph_core* core, uint64_t number, ph_error error);
/* Takes a message if it answers a request. */
bool request_answered(ph_core* core, ph_message* message, uint64_t now);
uint64_t requests_due(ph_core* core, uint64_t now);

/* --- send.c: sends the packs and reports that are due --- */
uint64_t peers_due(ph_core* core, uint64_t now);

/* Sends them all now. */
void peers_flush(ph_core* core, uint64_t now);

/* Writes the name of a capability as a TLV; returns its length. */
size_t write_name(const ph_address* to, uint8_t* tlvs);

/* Takes over the delivery. */
void delivery_start(ph_core* core, struct delivery* delivery, uint64_t now);
struct delivery* delivery_new(const ph_address* to, const void* data, size_t bytes);
/* One that `agent` can have got; NULL: any. */
struct delivery* delivery_find(ph_core* core,
                               uint64_t conversation,
                               uint64_t number,
                               const ph_id* agent);
/* The caller waits no longer. */
void delivery_abandon(ph_core* core, uint64_t conversation, uint64_t number, uint64_t now);
void delivery_finish(ph_core* core, struct delivery* delivery, ph_error error, uint64_t now);
void deliveries_reports(ph_core* core, const struct frame* frame, uint64_t now);
void deliveries_refused(ph_core* core, const struct frame* frame, uint64_t now);
uint64_t deliveries_due(ph_core* core, uint64_t now);
/* Counts messages that were accepted and will not arrive. */
void deliveries_lost(ph_core* core, size_t messages, ph_error error);
/* Ends all, since the agent is closed. */
void deliveries_end(ph_core* core);

void arrivals_frame(ph_core* core, const struct frame* frame, uint64_t now);
void arrivals_replied(ph_core* core, const ph_message* request);
/* Sends the reports that are due. */
void arrivals_report(ph_core* core, struct peer* peer);
uint64_t arrivals_due(ph_core* core, uint64_t now);
void arrivals_delete(ph_core* core);

void registration_start(ph_core* core, uint64_t now);
void registration_answer(ph_core* core, const struct frame* frame, uint64_t now);
void registration_conflict(ph_core* core, const struct frame* frame, uint64_t now);
void registration_check(ph_core* core, uint64_t now);
uint64_t registration_due(ph_core* core, uint64_t now);
