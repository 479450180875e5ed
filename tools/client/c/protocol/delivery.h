/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages on their way, the sequences that keep them in order, and the paths that they take.
 * These are freed only at the end of ph_core_due(), so they stay valid while others end. */
#pragma once

#include "protocol/congestion.h"
#include "protocol/containers.h"

enum role {
    FOR_PROGRAM, /* an acknowledged message, or a pack */
    A_REQUEST,
    AN_ANSWER,
    A_PART,
    /* Probes. */
    MEETS, /* finds the receiver of a careful message */
    ASKS,  /* in a search */
    TELLS, /* a ping or a cancellation */
};

enum progress {
    WAITING, /* for its turn in the sequence, or for the answer to a probe */
    SENDING, /* has frames to send, or on their way */
    RESTING, /* was refused; its timer puts it back into the window */
    CALLING, /* its timer repeats the first frame, outside the window */
    EARLY,   /* is complete at the receiver, and waits there for its turn */
    IN_HAND, /* a request that its provider has taken */
    ENDED,
};

struct fragment {
    struct link link;  /* in the flight of `path`; without that, among the lost ones */
    struct path* path; /* NULL: it is not on its way */
    struct delivery* delivery;
    uint64_t number, at; /* of its frame */
    bool repeated;
};

struct delivery {
    struct entry by_ids;
    struct entry by_ticket; /* of a request */
    struct link in_core;    /* open; or ended, until it is freed */
    struct link in_path, ready, in_sequence, parked, in_search;
    struct link picked; /* in the list of a function that changes the others */
    struct timer timer;

    enum role role;
    ph_address to;
    uint64_t conversation, number;
    uint8_t performative;
    uint16_t flags;
    struct trace trace;
    ph_repeat repeat;
    uint64_t deadline;
    uint64_t patience;   /* each report moves the deadline so far ahead */
    bool careful;        /* is sent only when its receiver is known */
    bool has_context;    /* its caller expects PH_NOT_DELIVERED at a timeout */
    unsigned records;    /* messages in it, if it is packed */
    struct path* origin; /* of `to` */
    struct job* job;     /* of an answer or a part */
    struct stream* stream;

    bool batched;             /* it is a batch to a capability, or a piece of one */
    bool once;                /* its program has asked for no acknowledgement */
    bool leads, overdue;      /* it asks its provider whether that takes packs */
    struct delivery* partner; /* the followers of a lead, and the lead of followers */
    struct link leading;      /* while it has followers */

    enum progress state;
    bool held;         /* its frames go to an agent, and not to the capability */
    struct path* path; /* of that destination */
    struct sequence* sequence;
    bool numbered; /* it is open in the sequence */
    uint32_t turn;
    struct delivery* probe; /* that it waits for; of a probe that MEETS: the one that waits */
    struct search* search;  /* for it; of a probe that ASKS: its search */
    bool asks_everyone;
    bool searched;   /* since the first copy */
    bool was_silent; /* no provider has said anything of it for a while */

    bool follows; /* a policy redirects its frames, and any agent may report them */
    bool has_taker, has_left;
    ph_id taker; /* the agent that does so */
    ph_id left;  /* the receiver from before the redirect */

    size_t payload_bytes; /* with the headers, if they are sent */
    unsigned count, fragment_bytes;
    uint64_t divided_at;
    unsigned sent;  /* fragments that were sent at least once */
    unsigned limit; /* that may be sent */
    unsigned flying;
    struct fragment* fragments;
    struct fragment only; /* if there is one */
    uint8_t* arrived;     /* a bit for each, behind `fragments`; NULL for `only` */
    unsigned settled;     /* bytes of `arrived` that are full */
    struct link lost;     /* fragments to be sent again, but for the first */
    bool again;           /* the first one is */
    bool resent;          /* another one was */
    bool grounded;        /* only the first one is sent until a report comes */

    unsigned attempt; /* counts the copies of the first frame */
    unsigned open;    /* a bit for each attempt that nobody has refused; bit 0: for older ones */
    bool named;       /* the last one had the capability's name */
    bool whole;       /* all fragments were sent */
    bool doubt;       /* an agent that is gone may have got it */
    bool limited;     /* a rate limit has refused a frame of it */
    uint64_t first_at, first_number; /* of the first copy */
    uint64_t wait, again_at;
    ph_error code;  /* of the router, with which it has failed */
    ph_error error; /* in the list of failed ones */

    size_t bytes, header_bytes;
    uint8_t data[]; /* then the headers */
};

static inline bool is_probe(const struct delivery* delivery) {
    return delivery->role >= MEETS;
}

/* Whether a router chooses its receiver. */
static inline bool is_for_any(const struct delivery* delivery) {
    return delivery->to.addressing != TO_AGENT;
}

/* Whether one known agent reports its frames, so that a missing report means a loss. */
static inline bool is_bound(const struct delivery* delivery) {
    return delivery->follows ? delivery->has_taker : delivery->held;
}

/* Whether a copy may have reached the program where it is sent to now. */
static inline bool may_have_arrived(const struct delivery* delivery) {
    return delivery->whole && delivery->open != 0;
}

static inline bool is_undelivered(const struct delivery* delivery) {
    return !delivery->doubt && !may_have_arrived(delivery);
}

/* Of the first missing one. A report about them is no longer than a fragment. */
static inline unsigned fragments_ahead(const struct delivery* delivery) {
    return (unsigned)earlier(FRAGMENTS_AHEAD, 8 * (uint64_t)(delivery->fragment_bytes - 32));
}

/* The acknowledged messages of one conversation with one destination. */
struct sequence {
    struct entry entry;
    struct link by_age;
    ph_id to;
    uint64_t conversation;
    size_t users; /* deliveries */
    bool held;    /* a provider has reported; or else it goes to an agent */
    ph_id holder;
    bool basic; /* the provider's client keeps no order, and takes nothing by its id */
    uint32_t run, next_turn;
    struct link waiting, open;
    /* Open ones that were refused for lack of room. Each that arrives lets two of them go. */
    struct link parked;
    uint64_t heard_at;
};

/* NULL: none is open. */
static inline struct delivery* first_open(const struct sequence* sequence) {
    return list_is_empty(&sequence->open)
               ? NULL
               : OWNER(sequence->open.next, struct delivery, in_sequence);
}

/* Small messages that will leave in one frame. */
struct pack {
    uint8_t* bytes;
    size_t used;
    unsigned records;
    uint64_t number;   /* of the first message */
    size_t last_bytes; /* of the last message, also of an earlier pack */
    bool uneven;       /* its messages differ in length, from each other or from that one */
    uint64_t due_at;
};

/* What is known for packs to a capability. */
struct flow {
    /* Of the capability. */
    uint64_t last_at, count; /* the messages of the present stream */
    uint64_t alone_until;
    size_t overdue; /* leads */
    /* Of an agent. */
    uint32_t packs_of; /* the incarnation that takes such packs */
    bool has_packs;    /* it has reported one */
    bool has_led;      /* it has sent a lead, so reports tell it that packs are taken */
};

/* A provider, and when a query last had it. */
struct listed {
    ph_id id;
    uint64_t at;
};

/* The size of a path's datagrams, and its probes. */
struct sizing {
    unsigned datagram_bytes; /* the longest that arrives, as far as is known */
    bool confirmed;          /* by the last round of probes */
    unsigned long_repeats;   /* since then */
    bool has_misfits;        /* a message may be divided for a larger size */
    unsigned round;          /* the number of the one that is on its way; 0: none */
    /* In a row: without any report, and without that of the size. */
    unsigned rounds_silent, rounds_lost;
    unsigned longest_probe; /* that was reported in these rounds */
    ph_address* to;         /* of probes to a capability; else NULL */
    uint64_t conversation;
    uint64_t probe_at; /* no round begins before */
    uint64_t raise_at; /* then larger sizes are tried */
};

/* A round of probes to a capability, or a frame that was sent once. */
struct recent {
    ph_id path;
    uint64_t conversation, number;
};

enum { RECENT = 16 };

/* An agent or a capability. All messages to it share its window. */
struct path {
    struct entry entry;
    struct link by_age, stirred, packing, reporting;
    struct timer timer;
    ph_id id;
    size_t users, bytes; /* deliveries whose origin it is, and their unreported data */

    bool basic; /* the agent's frames lack the flag EXTENDED */
    bool unpacks;
    uint32_t incarnation, previous_incarnation; /* 0: not known */
    bool named;                                 /* frames to the capability need its name */
    uint64_t packed_at, asked_at;               /* whether it unpacks */
    struct pack pack[2];                        /* messages without and with acknowledgement */
    struct reports* reports;                    /* for the agent */

    struct flow flow;
    struct sizing sizing;
    struct round_trip trip;
    struct window window;
    struct overflow overflow;
    struct link flight, ready, deliveries;
    size_t delivery_count;
    uint64_t next_number; /* the first is 1 */
    unsigned flying;
    uint64_t largest_arrived;
    uint64_t largest_reported; /* the receiver has told of all frames before it that it has got */
    unsigned reordering;
    unsigned timeouts; /* in a row */
    uint64_t sent_at, heard_at, watch_at, pinged_at;
    double paced_until;

    struct delivery* scout; /* routers refuse the destination; only this one is repeated */
    uint64_t scout_wait;
    uint64_t denied_at; /* since when they say that it does not exist */
    ph_error code;      /* of their last error, until a report comes */
    bool unreachable;
    bool gone;   /* the agent, until a frame of it comes */
    bool lapsed; /* it had been silent when routers forgot it: its lease has ended, but it may live
                  */
    struct listed* listed; /* providers, sorted by id */
    size_t listed_count;
    uint64_t listed_at;
    size_t in_hand; /* requests */
    struct delivery* ping;
};

struct deliveries {
    struct table by_ids, by_ticket, paths, sequences;
    struct link open, ended, paths_by_age, sequences_by_age;
    struct link stirred; /* paths; transmit() must be called for them */
    struct link packing; /* paths with packs */
    struct link batches; /* that still take messages */
    struct link leads;   /* with followers */
    uint64_t leads_look_at;
    struct timers timers;
    uint64_t due_at;         /* the first of them, after the last deliveries_due() */
    uint64_t stalled_until;  /* see has_stalled() */
    uint64_t paused_until;   /* see throttle.h; 0: it has never paused */
    unsigned datagram_bytes; /* that the agent's own network takes */
    uint64_t busy_timeout;   /* the least for a few frames, while the host is busy; else 0 */
    unsigned burst_frames;   /* long ones that a socket's buffer holds; 0: not known */
    uint64_t timeouts;       /* of all paths */
    unsigned round;          /* the number of the last round of probes */
    struct recent recent[RECENT];
    size_t recent_count;
    size_t bytes;        /* of messages that have not arrived, without probes */
    size_t packed_bytes; /* of acknowledged messages that wait for others */
    size_t answer_bytes;
    bool has_room;       /* somewhere, for the first time since it was full */
    uint64_t progress;   /* grows when messages or fragments are reported */
    size_t lost;         /* messages since ph_core_failure() */
    ph_error lost_error; /* of the first one */
    bool keeps_failed;   /* for ph_finish() */
    struct link failed;
};

enum {
    ON_THE_WAY_MAX = 4 << 20,      /* bytes to one destination; ph_send() then waits for half */
    ALL_ON_THE_WAY_MAX = 64 << 20, /* to all */
    PATIENCE_MS = 30000,           /* without a report, for messages that have no deadline */
    ONCE_MS = 3000,                /* for a batch of messages without acknowledgement */
};

/* --- paths.c --- */
void paths_open(struct deliveries* all);
struct path* path_find(ph_core* core, const ph_id* id);
/* Finds the path, or adds it. NULL: no memory. */
struct path* path_get(ph_core* core, const ph_id* id);
void sequence_open(ph_core* core, struct sequence* sequence, const ph_address* to);
struct sequence* sequence_find(ph_core* core, const ph_id* to, uint64_t conversation);
struct sequence* sequence_get(ph_core* core, const ph_address* to, uint64_t conversation);
/* Forgets a few paths and sequences that are idle, if there are too many. */
void paths_tidy(ph_core* core);
void paths_close(ph_core* core);

/* --- sizing.c --- */
unsigned size_of(const ph_core* core, const struct path* path);
/* For frames that are sent once. */
unsigned size_safe(const ph_core* core, const struct path* path);
void size_lower(ph_core* core, struct path* path, unsigned size, uint64_t now);
/* A long frame was sent again. */
void size_repeated(ph_core* core, const struct delivery* delivery, size_t size, uint64_t now);
void size_divided(ph_core* core, const struct delivery* delivery, uint64_t now);
/* A long frame is about to be sent once, and so its loss will not be noticed. Returns flags for it:
 * without probes, only a router's error can tell. */
uint16_t size_sent_once(
    ph_core* core, struct path* path, uint64_t conversation, uint64_t number, uint64_t now);
/* Takes a report, or the error too-large, that is about no open message. */
void size_reported(ph_core* core, const uint8_t* report, struct path* peer, uint64_t now);
void size_refused(ph_core* core, const struct frame* error, unsigned limit, uint64_t now);

/* --- framing.c --- */
/* Whether its frames are short enough for its path. */
bool frames_fit(const ph_core* core, const struct delivery* delivery);
unsigned fragment_bytes_of(const ph_core* core, const struct delivery* delivery);
/* Makes it one frame again, that was never sent. */
void undivide(struct delivery* delivery);
/* False: no memory. */
bool divide(ph_core* core, struct delivery* delivery, uint64_t now);
/* Without memory the frame is lost, and sent again later. */
void send_frame(ph_core* core, struct delivery* delivery, unsigned index, uint64_t now);

/* --- transmitting.c --- */
/* The fragments that a report names: those before `received`, and those of the bits. */
struct received {
    unsigned received;
    const uint8_t* bits; /* the lowest of the first byte: received / 8 * 8 */
    size_t bytes;
};

bool is_received(const struct received* has, unsigned index);
void stir(ph_core* core, struct path* path);
/* The delivery has something to send. */
void enqueue(ph_core* core, struct delivery* delivery, bool first);
/* Sends a new message at once if nothing else waits. */
void transmit_first(ph_core* core, struct delivery* delivery, uint64_t now);
/* Takes fragments out of the flight; all, if `has` is NULL. `attempt`: the last copy of the first
 * frame that came. `delay`: of the report; NEVER: this is known without a report. Returns whether
 * one was not known to have arrived. */
bool fragments_arrived(ph_core* core,
                       struct delivery* delivery,
                       const struct received* has,
                       unsigned attempt,
                       uint64_t delay,
                       uint64_t now);
/* Forgets its frames on their way. That is no sign of congestion. */
void ground(ph_core* core, struct delivery* delivery);
void lose(ph_core* core, struct fragment* fragment, uint64_t now);
/* Repeats a lost fragment even if the window is full. A basic receiver reports nothing behind a
 * gap, so those fragments fill the window until this one arrives. */
void fill_gap(ph_core* core, struct delivery* delivery, unsigned index, uint64_t now);
uint64_t path_timeout(const ph_core* core, const struct path* path);
/* Finds losses, and sends what may be sent. */
void transmit(ph_core* core, struct path* path, uint64_t now);
/* It was refused, and is sent again after a while. */
void rest(ph_core* core, struct delivery* delivery, enum progress state, uint64_t now);
/* Repeats the first frame until a report comes. */
void call(
    ph_core* core, struct delivery* delivery, enum progress state, bool at_once, uint64_t now);
/* Sends the first frame again, within the window. */
void resend(ph_core* core, struct delivery* delivery, bool first);
/* Has transmit() divide the messages anew whose frames are too long for the path. */
void refit(ph_core* core, struct path* path);

/* --- sending.c --- */
/* NULL: no memory. The headers must be valid. */
struct delivery* delivery_new(
    enum role role, const ph_address* to, const void* data, size_t bytes, const ph_header* headers);
void delivery_delete(struct delivery* delivery);
/* Takes over the delivery. False: no memory. */
bool delivery_start(ph_core* core, struct delivery* delivery, uint64_t now);
/* The same, but it is neither launched nor put into its sequence. */
bool delivery_enter(ph_core* core, struct delivery* delivery, uint64_t now);
/* The first with these ids, or the next after `previous`. Answers have the ids of the request,
 * which another agent chose; so two may have the same. */
struct delivery* delivery_find(ph_core* core,
                               uint64_t conversation,
                               uint64_t number,
                               const struct delivery* previous);
/* Launches the messages whose turn it is. */
void admit(ph_core* core, struct sequence* sequence, uint64_t now);
/* Begins to send it to an agent; NULL: to its capability. */
void launch(ph_core* core, struct delivery* delivery, const ph_id* holder, uint64_t now);
/* Takes it off its path. */
void unbind(ph_core* core, struct delivery* delivery, uint64_t now);
void leave_path(ph_core* core, struct delivery* delivery, uint64_t now);
void join_path(struct delivery* delivery, struct path* path);
void leave_sequence(ph_core* core, struct delivery* delivery, bool arrived, uint64_t now);
/* Counts it among those that have not arrived, or no longer. */
void count_unreported(ph_core* core, const struct delivery* delivery, bool unreported);
void take_in_hand(ph_core* core, struct delivery* request, uint64_t now);
/* Takes over the answer, which may be NULL. */
void delivery_finish(
    ph_core* core, struct delivery* delivery, ph_error error, ph_message* answer, uint64_t now);
/* Ends a message that cannot arrive any more, with the code or PH_GONE. */
void delivery_fail(ph_core* core, struct delivery* delivery, ph_error code, uint64_t now);
/* Counts messages that were accepted and will not arrive. */
void deliveries_lost(ph_core* core, size_t messages, ph_error error);
/* Whether this process has just stood still, and so has counted no timeouts. */
bool has_stalled(const ph_core* core, uint64_t now);
uint64_t deliveries_due(ph_core* core, uint64_t now);
/* Ends all, since the agent is closed. */
void deliveries_end(ph_core* core);
void deliveries_close(ph_core* core);

/* --- providers.c --- */
/* A probe to an agent, or else to the provider of a message's conversation. `wanted`: ASK, CANCEL
 * or 0. The caller starts it. NULL: no memory. */
struct delivery* probe_new(ph_core* core,
                           enum role role,
                           const struct delivery* about,
                           const ph_id* agent,
                           uint8_t wanted);
/* The probe of a careful message has ended. */
void met(ph_core* core, struct delivery* probe, struct path* peer, ph_error error, uint64_t now);
/* Its frames go to this provider from now on. */
void pin(ph_core* core, struct delivery* delivery, struct path* peer, uint64_t now);
/* Whether it may go to another provider if this one is gone. */
bool is_repeatable(const struct delivery* delivery);
/* Sends the picked messages anew: to the same agent, or else to their capabilities. With a message
 * of a sequence, all its open ones must be picked, in their order. */
void redirect(
    ph_core* core, struct link* picked, struct path* gone, ph_error code, bool same, uint64_t now);
/* Sends a request to another provider, although the first one may live. */
void replace(ph_core* core, struct delivery* request, const ph_id* agent, uint64_t now);
/* Pings the provider after a while; and on, while it has requests in hand. */
void watch(ph_core* core, struct path* peer, uint64_t now);
void watch_due(ph_core* core, struct path* peer, uint64_t now);
/* A router's error tells if the agent is gone, and its report if it has restarted. */
void ping(ph_core* core, struct path* peer, uint64_t now);

/* --- reports.c and router_errors.c: what receivers and routers say --- */
void reports_frame(ph_core* core, const struct frame* frame, struct path* peer, uint64_t now);
/* False: the frame is from a process that has been replaced. */
bool is_current(ph_core* core, struct path* peer, uint32_t incarnation, uint64_t now);
/* An answer, or a part of it if that is NULL, tells as much as a report. */
void reports_answered(
    ph_core* core, struct delivery* request, struct path* peer, ph_message* answer, uint64_t now);
/* A copy was refused; 0: the oldest. False: that was known. */
bool close_attempt(struct delivery* delivery, unsigned attempt);
void count_loss(const struct delivery* delivery);
/* Whether the router may just have started. Newer routers say so themselves. */
bool is_unsettled(const ph_core* core, uint64_t now);
/* The longest datagram that fits, after the error too-large. */
unsigned error_limit(const struct frame* frame);
void errors_frame(ph_core* core, const struct frame* frame, uint64_t now);

/* --- search.c --- */
/* `candidate` gets the message if no other provider has it; it may be NULL. `offered`: for how long
 * it has been a provider. */
void search_start(ph_core* core,
                  struct delivery* delivery,
                  const ph_id* candidate,
                  uint64_t offered,
                  uint64_t now);
/* Notes the providers while a message gets no report. One that has begun it may stand still until
 * its lease ends, and then no query lists it. */
void search_note(ph_core* core, struct delivery* delivery, uint64_t now);
/* The result of that. `providers` is NULL if the query has failed. */
void search_noted(struct path* path, const ph_provider* providers, size_t count);
/* Finds another provider than the silent one. */
void search_replacement(ph_core* core, struct delivery* request);
void search_end(ph_core* core, struct search* search, uint64_t now);
/* A probe has ended: its provider has not seen the message, or is gone. */
void search_answered(ph_core* core, struct delivery* probe, ph_error error, uint64_t now);
/* Starts the queries that searches wait for. */
void searches_due(ph_core* core, uint64_t now);
/* A query has ended. `providers` is NULL if it has failed. */
void searches_listed(ph_core* core,
                     struct link* searches,
                     const ph_provider* providers,
                     size_t count,
                     bool unsettled,
                     uint64_t now);
