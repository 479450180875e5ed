/* SPDX-License-Identifier: BSD-3-Clause */
/* What the files of the protocol share. routing/agent-protocol.md describes it. */
#pragma once

#include <stdatomic.h>

#include "frame.h"
#include "identity.h"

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
/* Writes the load as a TLV, if the agent has offers. */
uint8_t* write_load(const struct offers* offers, uint8_t* at);
/* Tells the program how its changes went. After an error they are undone. */
void offers_settled(ph_core* core, ph_error error);
/* The name of the capability that a frame is for; empty if there is none. NULL: only a pattern can
 * cover it, and the sender must say the name. */
const char* offers_name_of(ph_core* core, const struct frame* frame);

/* --- query.c --- */
/* False: the frame answers no query. */
bool query_answer(ph_core* core, const struct frame* frame, uint64_t now);
void query_forget(ph_core* core, uint64_t ticket);
/* With the time NEVER it ends all, since the agent is closed. */
uint64_t queries_due(ph_core* core, uint64_t now);

/* --- frame.c --- */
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

enum { EARLY_MAX = 64 };

/* Of a message whose last fragment came first. The others then come to the agent's id. */
struct first_address {
    uint64_t hash;
    ph_id to;
};

struct arrivals {
    struct transfer* transfers;
    unsigned transfer_count;
    size_t open_bytes;
    struct seen seen[2]; /* now, and before */
    struct first_address early[EARLY_MAX];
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
    struct tally* tally;  /* if it has a request */
    struct trace trace;
    char capability[NAME_MAX_BYTES + 1];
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
    size_t offered; /* offers that were sent in this registration */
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
    struct offers offers;
    struct query* queries;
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

/* The next message id; never 0, so it can be a ticket. */
static inline uint64_t next_ticket(ph_core* core) {
    return core->number += core->number == UINT64_MAX ? 2 : 1;
}

/* An id that others cannot guess. */
uint64_t random_id(ph_core* core);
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

uint64_t seen_hash(const ph_core* core, const struct frame* frame);
bool seen_before(const ph_core* core, uint64_t hash);
void seen_add(ph_core* core, uint64_t hash, uint64_t now);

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
