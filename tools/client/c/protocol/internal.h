/* SPDX-License-Identifier: BSD-3-Clause */
/* What the files of the protocol share. routing/agent-protocol.md describes it. */
#pragma once

#include <stdatomic.h>

#include "protocol/arrival.h"
#include "protocol/booking.h"
#include "protocol/feed.h"
#include "protocol/identity.h"
#include "protocol/pace.h"
#include "protocol/throttle.h"
#include "protocol/trials.h"

/* --- address.c --- */
/* A capability or a pattern that the agent registers. */
struct offer {
    ph_id id; /* of a capability */
    bool pattern;
    char name[PATTERN_MAX_BYTES + 1];
    uint16_t priority, weight;
};

bool is_name(const char* name, size_t length);
/* False: the text is malformed. */
bool offer_from_text(struct offer* offer, const char* text);

/* --- pattern.c --- */
/* Whether a name matches a pattern with the wildcards *, **, ? and [ ]. */
bool pattern_matches(const char* pattern, const char* name);

/* --- offers.c --- */
struct offer_list {
    struct offer* each;
    size_t count;
};

/* Counts the core and the requests that the program has not freed. The last of them frees it. */
struct tally {
    atomic_uint holders;
};

struct offers {
    struct offer_list wanted;
    struct offer_list accepted; /* before the changes, while `changing` */
    bool changing;              /* the router has not answered a change yet */
    bool draining;
    struct asked_name* asked; /* names that came with messages; NULL until there is a pattern */
    char said[NAME_MAX_BYTES + 1]; /* by the last frame to the agent's id */
    struct tally* requests;
    bool load_set; /* by the program */
    uint16_t load;
    uint32_t queued;
};

/* False: one is malformed, or there is no memory. */
bool offers_open(struct offers* offers, const char* const* capabilities);
void offers_close(struct offers* offers);
void tally_release(struct tally* tally);
size_t offer_tlv_bytes(const struct offer* offer);
uint8_t* write_offer(const struct offer* offer, uint8_t* at);

enum { TLV_STATE = 34, STATE_DRAINING = 2 };

/* The TLVs of a register before its offers: name, lease, state and session. */
uint8_t* write_settings(const ph_core* core, uint8_t* at);
/* Writes the load as a TLV, if the agent has offers. */
uint8_t* write_load(const struct offers* offers, uint8_t* at);
/* For how long the router has had the agent's offers without a change. */
uint64_t offered_time(const ph_core* core, uint64_t now);
/* Tells the program how its changes went. After an error they are undone. */
void offers_settled(ph_core* core, ph_error error);
/* The name of the capability that a frame is for; empty if there is none. NULL: only a pattern can
 * cover it, and the sender must say the name; or it names one that the agent does not offer. */
const char* offers_name_of(ph_core* core, const struct frame* frame);
/* Whether the router has acknowledged that this capability was withdrawn by the last change. */
bool offers_withdrawn(const struct offers* offers, const ph_id* id);
ph_id offers_id_of(const ph_core* core, const char* name);

/* --- query.c --- */
/* False: the frame answers no query. */
bool query_answer(ph_core* core, const struct frame* frame, uint64_t now);
void query_forget(ph_core* core, uint64_t ticket);
/* The list of the searches that wait for a query with these flags, which has not been sent yet.
 * It lists the providers that could be reached `since`. NULL: one is running, or there is no
 * memory. */
struct link* query_for_searches(
    ph_core* core, const ph_address* to, uint8_t flags, uint64_t since, uint64_t deadline);
/* Lists the available providers for search_noted(). False: no memory. */
bool query_for_note(ph_core* core, const ph_address* to, uint64_t deadline);
/* The same for audience_listed(). */
bool query_for_feed(ph_core* core, const ph_address* to, uint64_t deadline);
/* With the time NEVER it ends all, since the agent is closed. */
uint64_t queries_due(ph_core* core, uint64_t now);

/* --- memory.c: in place of malloc() and free(), for any thread --- */
void* memory_take(size_t bytes);
void memory_return(void* piece);
/* Zeros that are read at random. Huge pages spare the processor a search for each. For free(). */
void* memory_for_table(size_t bytes);
/* Frees the pieces that are kept. */
void memory_release(void);

/* --- frame.c --- */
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

/* Adds a frame; returns where its payload goes, or NULL without memory. */
uint8_t* output_frame(ph_core* core, const struct frame* frame);

/* ph_core_output() will return this datagram again, and those that it has returned since. */
void output_put_back(ph_core* core, const uint8_t* datagram);
/* Whether a datagram goes to the router that the agent is leaving. */
bool output_is_for_old_router(const ph_core* core, const uint8_t* datagram);

/* A message and its place in a list. ph_free() takes the message. */
struct stored {
    struct stored* next;
    struct block* block;
    ph_message message;
};

/* The messages of a frame, and behind them their data. */
struct block {
    atomic_uint messages; /* that were not freed yet */
    struct tally* tally;  /* if it has a request */
    struct job* job;      /* of that, if its caller has the flag EXTENDED */
    size_t header_bytes;  /* behind the data of its only message */
    uint64_t missed;      /* before its first message */
    struct trace trace;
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

struct queued {
    struct queued* next;
    ph_event event;
};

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
    ph_error error;
    ph_message* answer;
};

enum { RANDOM_IDS = 32 };

/* Bytes of messages that the program has not taken. The simulation is built with less. */
#ifndef PH_INBOX_MAX
#define PH_INBOX_MAX (64 << 20)
#endif

/* What a message counts in the inbox. */
static inline size_t inbox_room(const ph_message* message) {
    return sizeof(struct stored) + message->bytes;
}

/* --- core.c --- */
struct registration {
    ph_state state;
    unsigned routers, router;
    unsigned moves;  /* counts the changes of the router; it may be the same one again */
    unsigned joined; /* the router that has last acknowledged a register; messages go there */
    unsigned joins;  /* counts these acknowledgements */
    bool moving;     /* `router` has not acknowledged yet, and `joined` is still in use */
    char* name;
    size_t offered; /* offers that were sent in this registration */
    uint32_t lease_ms;
    uint32_t epoch;
    uint64_t conversation, number;
    uint8_t asked; /* type of the request that waits for an answer; 0: none */
    unsigned tries;
    unsigned delays;   /* refusals for a while, in a row */
    unsigned refusals; /* routers that have turned the agent away, in a row */
    ph_error refusal;  /* the last one since the agent was registered */
    bool narrow;       /* a long register has not arrived, so all are short now */
    struct trials trials;
    bool may_try;  /* the program sends each datagram to its own router */
    bool on_trial; /* `router` is asked although `joined` still has the agent */
    uint64_t next_at;
    struct booking booking;
    struct pace pace;
    uint64_t registered_at; /* of the last ack of a register */
    uint64_t joined_at;     /* of the last one after a router had lost the agent, or a move */
    bool returning;         /* the next one is such */
    unsigned cookies;       /* that came for the request */
    uint8_t tlvs[REQUEST_TLVS_MAX]; /* its payload without key, cookie and proofs */
    size_t tlv_bytes;
    uint8_t request[DATAGRAM_SMALL - HEADER]; /* its whole payload */
    size_t request_bytes;
};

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
    bool ended;   /* sends no messages */
};

/* The next message id; never 0, so it can be a ticket. */
static inline uint64_t next_ticket(ph_core* core) {
    return core->number += core->number == UINT64_MAX ? 2 : 1;
}

/* ph_core_new_as() with a key in place of the key file. `key` may be NULL. */
ph_core* core_new(const ph_options* options,
                  const ph_identity* identity,
                  const ph_key* key,
                  unsigned routers,
                  uint64_t now);
/* An id that others cannot guess. */
uint64_t random_id(ph_core* core);
/* Three quarters of the time, up to all of it. Agents that failed together drift apart. */
uint64_t jitter(ph_core* core, uint64_t time);
/* Any part of the time. */
uint64_t share_of(ph_core* core, uint64_t time);
/* Nothing can be sent or answered any more. */
void core_ended(ph_core* core);

bool core_event(ph_core* core, const ph_event* event);
/* So many messages, and room for their data. */
struct block* block_new(unsigned messages, size_t bytes);
uint8_t* block_data(struct block* block);
void block_name(struct block* block, const char* capability);
/* Fills in one of them. */
ph_message* message_in(struct block* block,
                       unsigned index,
                       const struct frame* frame,
                       const uint8_t* data,
                       size_t bytes);
/* What is wrong with a message before it is sent. */
ph_error message_error(const ph_address* to, size_t bytes);

/* --- datagrams.c --- */
/* False: the frame is no datagram, or the program takes none. */
bool datagrams_frame(ph_core* core, const struct frame* frame);
void datagrams_error(ph_core* core, const struct frame* error, uint64_t now);

/* --- headers.c --- */
bool headers_are_valid(const ph_header* headers);
/* What they add to a payload. */
size_t headers_bytes(const ph_header* headers);
void write_headers(const ph_header* headers, uint8_t* to);
/* Takes them off the end of the data. False: they are malformed. */
bool split_headers(ph_message* message);

/* --- request.c --- */
/* What is wrong with a request before it is sent. */
ph_error request_error(const ph_address* to, size_t bytes, const ph_context* context);
/* Takes over the answer. */
void request_ended(ph_core* core,
                   const struct delivery* request,
                   ph_error error,
                   ph_message* answer);
/* Tells the providers of all open requests that nobody will wait for the answers. */
void requests_cancel(ph_core* core, uint64_t now);
/* OVERLOADED while too many parts wait. */
ph_error stream_refusal(struct stream* stream, const struct frame* part);
void stream_add(ph_core* core, struct stream* stream, ph_message* part);
void streams_close(ph_core* core);

/* --- send.c --- */
/* Sends the packs that are due; with the time NEVER all. */
uint64_t packs_due(ph_core* core, uint64_t until, uint64_t now);
/* So that a message in a frame of its own does not overtake them. */
void packs_send_to(ph_core* core, const ph_id* agent, uint64_t now);

/* --- refusals.c --- */
/* Reads a TLV with milliseconds. False: it is missing. */
bool time_in(const struct frame* frame, uint8_t type, uint64_t* time);
/* Gives the text of a router's error to the program. */
void tell_reason(const ph_core* core, ph_error what, const struct frame* frame);
bool is_taken(const struct frame* frame);       /* another process holds the id */
bool is_holder_down(const struct frame* frame); /* at a router that is down, so it may be dead */
bool is_for_a_while(ph_error refusal);          /* it ends by itself */

/* --- registration.c --- */
void registration_start(ph_core* core, uint64_t now);
void registration_answer(ph_core* core, const struct frame* frame, uint64_t now);
void registration_conflict(ph_core* core, const struct frame* frame, uint64_t now);
void registration_check(ph_core* core, uint64_t now);
void registration_doubt(ph_core* core, uint64_t now);
uint64_t registration_due(ph_core* core, uint64_t now);
