/* SPDX-License-Identifier: BSD-3-Clause */
/* What an agent knows of its routers, and what it offers there. */
#pragma once

#include "protocol/base/identity.h"
#include "protocol/state/router_condition.h"

enum {
    TRIES = 4, /* datagrams without an answer until another router is tried */
    TRY_MS = 250,
    QUEUE_DELAY_MS = 50, /* above the base RTT, from which a link counts as congested */
    REFUSED_MS = 500,    /* until a request is repeated that was refused for a while */
};

struct heartbeat_schedule {
    bool had_work;       /* there was work since schedule_note_work() */
    uint64_t busy_until; /* then the agent is idle, unless it gets more work */
    uint64_t lease;      /* as granted; NEVER: none */
    uint64_t renewed_at; /* when the router last renewed it, at the earliest */
    uint64_t told;       /* the interval for idle agents, by the last ack of a heartbeat */
    uint64_t beat_at;    /* of the next heartbeat of an agent with work */
    uint64_t idle_at;    /* one of the times at which the idle agent beats */
    uint64_t spread;     /* the interval over which that time was spread; 0: there is none yet */
    uint64_t busy_at;    /* with work, the next request would leave at this time */
    uint64_t restarts_until;   /* a router shuts down, and may be back before this time */
    unsigned silent;           /* routers that have not answered, in a row */
    uint64_t asked_at;         /* of the first copy of the request, until its first answer */
    uint64_t retransmitted_at; /* of the latest retransmission of a request */
    bool is_estimate;          /* the only RTT sample is from a retransmitted request */
    uint64_t rtt, last_rtt;    /* to the router; the lesser of the last two */
    uint64_t base_rtt;         /* without queueing; 0: not known */
    uint64_t queued_until;     /* the link to the router counts as congested */
    uint64_t conflict_heartbeat_at, conflict_notice_at; /* not before */
};

/* A failover that may turn out to be needless; see slow_link.c. */
struct slow_link {
    uint64_t message_at; /* of the last message frame; 0: none yet */
    uint64_t loss_at;    /* when a frame of its transfers was last missing; 0: never */
    uint64_t queued_at;  /* when a heartbeat last met a queue during such losses; 0: never */
    uint64_t since;      /* when the first overdue request was sent; 0: none is overdue */
    uint64_t heartbeat;  /* the message id whose late ACK cancels the failover; 0: none */
    uint32_t epoch;      /* before the failover */
    bool is_congested;   /* when it began */
};

/* For outage notices; see reachability.c. */
struct reachability {
    bool is_cut_off;           /* the router, by the last ACK of a heartbeat */
    uint64_t connected_at;     /* when it last was not */
    uint64_t duplicates_until; /* further notices of the router are copies */
    uint64_t notify_at;        /* 0: no notice is pending */
    uint64_t outages;
    uint32_t unknown_until_ms; /* the last TLV_OUTAGES of an ACK */
    /* Reads a clock that advances only while the machine is suspended. May be NULL. */
    int64_t (*suspended_us)(void);
    int64_t suspended_at_router_ack;
};

/* The time that a full router has named for a register. */
struct retry_after {
    unsigned router;
    uint64_t at;       /* not before */
    ph_error refusal;  /* the last one that has named a time */
    unsigned times;    /* that the router which is asked has named */
    bool waits;        /* a register will leave then */
    bool asked_others; /* the other routers were asked */
};

struct router_checks {
    enum condition condition; /* of the agent's router */
    unsigned doublings;       /* of the pause between two rounds */
    uint64_t round_at;        /* not before */
    bool is_spread;           /* that time has its random part */
    unsigned full;            /* the router that has named a time */
    uint64_t full_until;
    uint64_t returned_at; /* 0: never */
    unsigned next;        /* index of the router to ask */
    unsigned left;        /* routers of this round */
    unsigned loss_score;  /* rises with each lost heartbeat, and falls with each answered one */
    uint64_t measure_at;  /* losses before this time do not count */
    bool escapes_loss;    /* this round looks for a router without loss */
    bool suspects_loss;   /* at a router that precedes the agent's own */
    unsigned hellos;      /* that the router on trial has answered */
    uint64_t first_trip;  /* the RTT of the first one */
};

enum drain_notice { DRAIN_NONE, DRAIN_DEFERRED, DRAIN_ANNOUNCED };

struct registration {
    ph_state state;
    unsigned routers, router;
    unsigned moves;        /* counts the changes of the router; it may be the same one again */
    unsigned joined;       /* the router that has last acknowledged a register; messages go there */
    unsigned joins;        /* counts these acknowledgements */
    bool moving;           /* `router` has not acknowledged yet, and `joined` is still in use */
    bool shares;           /* `joined` takes shared datagrams, by its last ack */
    bool takes_marks;      /* else the bits beside the priority are reserved there */
    bool tells_departures; /* `joined` tells how providers have left */
    uint64_t leave_by;     /* the agent deregisters, and gives up then; 0: it stays */
    uint64_t closing_at;   /* when the agent began to deregister */
    bool is_deregister_postponed; /* by the last response of a busy router */
    char* name;
    size_t offered; /* offers that were sent in this registration */
    bool only_adds; /* this registration adds offers to the last one, and changes nothing else */
    uint32_t lease_ms;
    uint32_t epoch;
    uint64_t conversation, number;
    uint8_t asked; /* type of the request that waits for an answer; 0: none */
    unsigned tries;
    unsigned delays;    /* refusals for a while, in a row */
    unsigned refusals;  /* routers that have turned the agent away, in a row */
    ph_error refusal;   /* the last one since the agent was registered */
    ph_error last_code; /* of the last error whose reason the program has got */
    ph_error end_error; /* why it has ended */
    bool narrow;        /* a long register has not arrived, so all are short now */
    bool has_wide_path; /* a long one was acknowledged, so an outage is the likelier cause */
    struct router_checks router_checks;
    enum drain_notice drain;
    bool may_try;     /* the program sends each datagram to its own router */
    bool is_checking; /* `router` is asked although `joined` still has the agent */
    uint64_t next_at;
    struct retry_after retry_after;
    struct heartbeat_schedule schedule;
    struct slow_link slow_link;
    struct reachability reachability;
    uint64_t others_back_at; /* after a long outage, which other agents may have shared */
    uint64_t opened_at;
    uint64_t registered_at; /* of the last ack of a register */
    uint64_t joined_at;     /* of the last one after a router had lost the agent, or a move */
    bool returning;         /* the next one is such */
    unsigned cookies;       /* that came for the request */
    uint8_t tlvs[REQUEST_TLVS_MAX]; /* its payload without key, cookie and proofs */
    size_t tlv_bytes;
    uint8_t request[DATAGRAM_SMALL - HEADER]; /* its whole payload */
    size_t request_bytes;
};

/* The result of a query that the core has made for itself. */
struct listing {
    const ph_provider* providers;
    size_t count;
    bool failed;
    bool unsettled;      /* it may be incomplete */
    bool incomplete;     /* and the router has not ruled that out */
    bool lacks_departed; /* the router may not know all providers that have left */
    bool is_narrowed;    /* to the providers that routers may have chosen for one conversation */
};

struct offer_list {
    struct offer* each;
    size_t count, capacity;
};

struct offer_change {
    enum { CHANGE_FINAL /* no refusal undoes it */, CHANGE_OFFER, CHANGE_WITHDRAW } kind;
    struct offer offer;
};

/* Changes are numbered from 1; see offer_changes.c. */
struct offer_changes {
    uint64_t made;     /* the latest change */
    uint64_t sent;     /* the latest one in the current or last registration */
    uint64_t resolved; /* the latest one that a PH_CHANGED has covered; later ones are pending */
    uint64_t refused;  /* the pending changes up to this one are retried in groups */
    uint64_t group;    /* the number of changes in the next group */
    bool are_withheld; /* from the next registration */
    /* A PH_CHANGED covers the changes up to its ticket. In the public API, it must cover all. */
    bool has_tickets;
    struct offer_change* log; /* the latest pending changes; empty without tickets */
    size_t logged;
};

struct offers {
    struct offer_list wanted;
    struct offer_list sent;        /* in the current or last registration */
    struct offer_list accepted;    /* before the pending changes, if there are any */
    struct offer_list withdrawn;   /* the last ones; messages for them may still come */
    struct offer_list handed_over; /* withdrawn by a handover */
    struct offer_changes changes;
    bool has_sent_shrunk;    /* a withdrawal has removed an offer from `sent` since it was sent */
    bool is_sent_registered; /* the router has acknowledged exactly the list `sent` */
    bool draining;
    struct asked_name* asked; /* names that came with messages; NULL until there is a pattern */
    char said[NAME_MAX_BYTES + 1]; /* by the last frame to the agent's id */
    struct request_count* requests;
    bool load_set; /* by the program */
    uint16_t load;
    uint32_t queued;
};

enum { TLV_LEASE = 33, TLV_STATE = 34, TLV_HEARTBEAT = 50, TLV_OUTAGES = 55, STATE_DRAINING = 2 };
