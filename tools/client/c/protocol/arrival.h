/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages from other agents, until the program has them; and requests, until they are answered. */
#pragma once

#include <stdatomic.h>

#include "protocol/delivery.h"

/* What identifies a message. */
struct key {
    ph_id from;
    uint64_t conversation, number;
};

/* A frame that is being handled, or a whole message. */
struct arrival {
    struct frame frame;
    uint64_t hash; /* of its key */
    uint64_t came_at;
    unsigned index, count; /* of a fragment */
    struct order* order;   /* NULL: it has no turn */
    uint32_t turn;
    bool is_part;
    uint64_t request;     /* of a part */
    uint32_t incarnation; /* of a part's sender */
    const char* name;     /* of the capability, once it is admitted */
    ph_message* message;  /* has the data; NULL: they lie in the datagram */
};

/* One run of one sender's conversation. */
struct order {
    struct entry entry;
    struct link by_age, holding;
    struct key key; /* with the run as its number */
    uint32_t next;
    struct link early;
    uint64_t heard_at;
};

static inline bool is_early(const struct arrival* arrival) {
    return arrival->order != NULL && arrival->turn != arrival->order->next;
}

/* A long message of which some fragments have arrived. */
struct transfer {
    struct entry entry;
    struct link by_age;   /* of its last fragment */
    struct arrival first; /* later ones may go to the agent instead of the capability */
    unsigned count, received, highest, held;
    unsigned attempt; /* of the first fragment */
    unsigned unreported;
    size_t fragment_bytes, room; /* 0: only the last fragment has come, which tells neither */
    uint64_t progress_at;
    /* For a basic sender. */
    unsigned granted;
    unsigned gap; /* the first missing fragment that was not asked for yet */
    uint64_t asked_at, wait;
    uint8_t bits[];
};

struct seen {
    uint64_t* hash;
    size_t size, count;
    uint64_t since;
};

struct arrivals {
    struct seen seen[2]; /* now, and before */
    struct table transfers, orders, early, jobs;
    struct link transfers_by_age, orders_by_age, holding, jobs_by_age;
    size_t open_bytes, early_bytes;
    /* Room is kept for the first message that found none, or shorter ones would starve it. */
    uint64_t next_hash, next_until;
    size_t next_bytes;
    size_t jobs_tidy_at;
    uint64_t check_at;             /* nothing is due before, but for reports */
    struct link reporting, urgent; /* paths */
    uint64_t report_at;            /* then all reports leave */
};

/* A request that this agent has taken. */
struct job {
    struct entry entry;
    struct link by_age;  /* unlisted: the core has forgotten it */
    atomic_uint holders; /* the core, the message, and the answers */
    atomic_bool cancelled;
    ph_id from;
    uint64_t conversation, number, deadline;
    bool extended, takes_parts; /* its caller */
    struct sequence* sequence;  /* of its parts */
    size_t parts, part_bytes;   /* on their way */
    bool abandoned;             /* nothing more is sent for it */
    uint8_t* collected;         /* the parts for a caller that takes one answer */
    size_t collected_bytes, collected_size;
};

enum { PARTS_MAX = 256, PART_BYTES_MAX = 1 << 20 }; /* on their way; as many wait for the caller */

enum { STALLED_MS = 2000 }; /* of silence, after which a message may lose its room */

enum { GIVE_UP_MS = 30000 }; /* after which incomplete and early messages are dropped */

/* --- seen.c --- */
uint64_t hash_key(const ph_core* core, const ph_id* from, uint64_t conversation, uint64_t number);
bool seen_before(const ph_core* core, uint64_t hash);
/* Lets the processor fetch what seen_before() will need for a datagram. */
void seen_prefetch(const ph_core* core, const uint8_t* datagram, size_t bytes);
/* The tables of a busy agent do not fit the cache. */
void seen_prefetch_key(const ph_core* core, const struct frame* frame);
void seen_add(ph_core* core, uint64_t hash, uint64_t now);

/* Stands for a message that is taken only if it comes to this agent's id. */
static inline uint64_t fence_of(uint64_t hash) {
    return hash_add(hash, 1) | 1;
}

/* --- receiving.c --- */
void arrivals_open(struct arrivals* all);
void arrivals_frame(ph_core* core, const struct frame* frame, uint64_t came_at, uint64_t now);
/* Whether a new message is taken. If not, the sender is told why. */
bool arrival_admit(ph_core* core, struct arrival* arrival, uint64_t now);
void arrival_refuse(ph_core* core, const struct frame* frame, ph_error code, uint64_t now);
/* Delivers a whole message, or holds it until its turn. Takes over its `message`. */
void arrival_complete(ph_core* core, struct arrival* arrival, uint64_t now);
uint64_t arrivals_due(ph_core* core, uint64_t now);
void arrivals_close(ph_core* core);

/* --- transfer.c --- */
void transfer_fragment(ph_core* core, struct arrival* arrival, uint64_t now);
struct transfer* transfer_find(ph_core* core, const struct frame* frame, uint64_t hash);
void transfer_end(ph_core* core, struct transfer* transfer);
/* Returns when to call it next. */
uint64_t transfers_due(ph_core* core, uint64_t now);

/* --- ordering.c --- */
/* The sender waits for no message below `floor`, so the receiver does not either. NULL: no
 * memory. */
struct order* order_get(
    ph_core* core, const struct frame* frame, uint32_t run, uint32_t floor, uint64_t now);
bool order_holds(ph_core* core, const struct order* order, uint32_t turn);
bool orders_have_room(ph_core* core, uint64_t now);
/* Takes over the arrival's message. False: no memory. */
bool order_hold(ph_core* core, const struct arrival* arrival);
/* Takes out the message whose turn it is. False: it has not come. */
bool order_take(ph_core* core, struct order* order, struct arrival* arrival);
/* Their sender still has the early messages, and sends them again if it lives. */
void order_drop(ph_core* core, struct order* order);
void orders_drop_silent(ph_core* core, uint64_t silence, uint64_t now);
void orders_close(ph_core* core);

/* --- reporting.c --- */
/* Tells the sender of a frame how its message is. The report may `wait` for others. */
void report(ph_core* core,
            const struct frame* frame,
            unsigned state,
            const uint8_t* details,
            size_t bytes,
            uint64_t wait,
            uint64_t now);
/* To a sender without the flag EXTENDED. `gaps` has `count` pairs. */
void report_basic(ph_core* core,
                  const struct frame* frame,
                  unsigned received,
                  unsigned granted,
                  ph_error code,
                  const uint8_t* gaps,
                  unsigned count,
                  uint64_t wait,
                  uint64_t now);
/* An answer is on its way, which tells as much as the report. */
void report_withdraw(ph_core* core, const ph_id* to, uint64_t conversation, uint64_t number);
/* Call it after all datagrams at hand. */
uint64_t reports_due(ph_core* core, uint64_t now);
void reports_flush(ph_core* core, uint64_t now);

/* --- inbox.c --- */
/* An error code if the message cannot be taken now. Else it sets the arrival's name. */
ph_error inbox_refusal(ph_core* core, struct arrival* arrival);
/* Copies the data out of the datagram, unless that is done. False: no memory. */
bool arrival_keep(struct arrival* arrival);
/* Gives a message to its request or to the program. Takes over its `message`. False: no memory. */
bool inbox_accept(ph_core* core, struct arrival* arrival, uint64_t now);

/* --- jobs.c --- */
/* NULL: no memory. */
struct job* job_add(ph_core* core, const ph_message* request, uint64_t deadline, uint64_t now);
struct job* job_find(ph_core* core, const ph_id* from, uint64_t conversation, uint64_t number);
void job_cancel(ph_core* core, struct job* job);
void job_forget(ph_core* core, struct job* job);
struct job* job_hold(struct job* job);
/* Any thread. */
void job_release(struct job* job);

static inline bool is_wanted(const struct job* job, uint64_t now) {
    return job == NULL || (!atomic_load(&job->cancelled) && now < job->deadline);
}

/* --- answering.c --- */
/* Cancels the job, which may be NULL, and ends what is on its way for it. */
void job_abandon(ph_core* core, struct job* job, uint64_t now);
void answer_ended(ph_core* core, const struct delivery* answer, ph_error error, uint64_t now);
