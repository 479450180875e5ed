/* SPDX-License-Identifier: BSD-3-Clause */
/* What an agent knows of its routers, and what it offers there. */
#pragma once

#include "protocol/base/identity.h"
#include "protocol/state/router_condition.h"

enum {
    TRIES = 4, /* datagrams without a response before another router is tried */
    TRY_MS = 250,
    QUEUE_DELAY_MS = 50, /* RTT above the base RTT at which the link counts as congested */
    REFUSED_MS = 500,    /* pause before retrying a request that a router refused temporarily */
};

struct heartbeat_schedule {
    bool had_work;       /* there was work since schedule_note_work() */
    uint64_t busy_until; /* the agent becomes idle at this time, unless it gets more work */
    uint64_t lease;      /* duration that the router granted; NEVER if there is no lease */
    uint64_t renewed_at; /* earliest time at which the router can have last renewed the lease */
    uint64_t told;    /* heartbeat interval for idle agents, from the router's last `ack` frame */
    uint64_t beat_at; /* time of the next heartbeat if the agent has work */
    /* Time of one heartbeat while idle; the others are whole intervals away from it. */
    uint64_t idle_at;
    uint64_t spread;           /* interval for which `idle_at` was chosen; 0 if none yet */
    uint64_t busy_at;          /* when the next request would be sent if the agent had work */
    uint64_t restarts_until;   /* a router that is shutting down may be back before this time */
    unsigned silent;           /* consecutive routers that have not responded */
    uint64_t asked_at;         /* send time of the request's first copy, until the first response */
    uint64_t retransmitted_at; /* when a request was last retransmitted */
    bool is_estimate;          /* the only RTT sample is from a retransmitted request */
    uint64_t rtt, last_rtt;    /* RTT to the router (lesser of the last two samples); last sample */
    uint64_t base_rtt;         /* RTT without queueing; 0 if unknown */
    uint64_t queued_until;     /* until then, the link to the router counts as congested */
    /* Earliest times for the next extra heartbeat and the next notice after a `conflict` error. */
    uint64_t conflict_heartbeat_at, conflict_notice_at;
};

/* A failover that may turn out to be needless; see slow_link.c. */
struct slow_link {
    uint64_t message_at; /* arrival time of the last message frame; 0 if none yet */
    uint64_t loss_at;    /* when a frame to or from this agent was last missing; 0 if never */
    uint64_t queued_at;  /* when a heartbeat last met a queue during such losses; 0: never */
    uint64_t since;      /* when the first overdue request was sent; 0: none is overdue */
    uint64_t heartbeat;  /* the message id whose late ACK cancels the failover; 0: none */
    uint32_t epoch;      /* the epoch before the failover */
    bool is_congested;   /* the link was congested when the failover began */
};

/* For outage notices; see reachability.c. */
struct reachability {
    bool is_cut_off;       /* the last heartbeat's `ack` frame said that the router is cut off */
    uint64_t connected_at; /* when the router was last known not to be cut off */
    uint64_t duplicates_until; /* until then, further notices from the router are duplicates */
    uint64_t notify_at;        /* 0: no notice is pending */
    uint64_t outages;
    uint32_t unknown_until_ms; /* latest TLV_OUTAGES value in an `ack` frame */
    /* Reads a clock that advances only while the machine is suspended. May be NULL. */
    int64_t (*suspended_us)(void);
    int64_t suspended_at_router_ack;
};

/* The retry time that a full router has given for a `register`. */
struct retry_after {
    unsigned router;
    uint64_t at;       /* earliest time for the retry */
    ph_error refusal;  /* latest error that carried a retry time */
    unsigned times;    /* number of errors with a retry time from the router that is being asked */
    bool waits;        /* a `register` is scheduled for `at` */
    bool asked_others; /* the other routers were asked */
};

/* A router check tests another router with `hello` frames before the agent moves there. */
struct router_checks {
    enum condition condition; /* condition of the agent's own router */
    unsigned doublings;       /* how often the pause between two rounds has doubled */
    uint64_t round_at;        /* earliest start of the next round */
    bool is_spread;           /* `round_at` already includes its random delay */
    unsigned full;            /* index of the router that has given a retry time, `full_until` */
    uint64_t full_until;
    uint64_t returned_at; /* time of the last failback; 0 if none */
    unsigned next;        /* index of the router to ask */
    unsigned left;        /* routers still to check in this round */
    unsigned loss_score;  /* rises with each lost heartbeat, and falls with each response */
    uint64_t measure_at;  /* losses before this time do not count */
    bool escapes_loss;    /* this round looks for a router without loss */
    bool suspects_loss;   /* a router earlier in the list than the agent's own may be lossy */
    unsigned hellos;      /* `hello` frames to which the router being checked has responded */
    uint64_t first_rtt;   /* RTT of the first `hello` */
};

enum drain_notice { DRAIN_NONE, DRAIN_DEFERRED, DRAIN_ANNOUNCED };

struct registration {
    ph_state state;
    unsigned routers, router;
    unsigned moves;  /* counts router changes, including those to the same router */
    unsigned joined; /* the router that has last acknowledged a register; messages go there */
    unsigned joins;  /* counts acknowledged registers */
    bool moving;     /* `router` has not acknowledged yet, and `joined` is still in use */
    bool shares;     /* `joined` accepts shared datagrams, according to its last `ack` frame */
    /* The router accepts the header bits beside the priority, such as FREE_SLOT. */
    bool takes_marks;
    bool tells_departures; /* the router `joined` reports how providers have left */
    uint64_t leave_by;     /* deadline for deregistering; 0 unless the agent is deregistering */
    uint64_t closing_at;   /* when the agent began to deregister */
    bool is_deregister_postponed; /* a busy router's last response postponed the deregister */
    char* name;
    size_t offered; /* offers that were sent in this registration */
    bool only_adds; /* this registration adds offers to the last one, and changes nothing else */
    uint32_t lease_ms;
    uint32_t epoch;
    uint64_t conversation, number;
    uint8_t asked; /* frame type of the request that awaits a response; 0 if none */
    unsigned tries;
    unsigned delays;    /* consecutive temporary refusals */
    unsigned refusals;  /* consecutive routers that have refused the agent */
    ph_error refusal;   /* latest refusal since the agent was last registered */
    ph_error last_code; /* code of the last error whose reason the application was given */
    ph_error end_error; /* why the registration has ended */
    bool narrow;        /* a long register did not arrive, so registers now use short datagrams */
    /* A long register was acknowledged, so silence more likely means an outage. */
    bool has_wide_path;
    struct router_checks router_checks;
    enum drain_notice drain;
    /* The host can send each datagram to the router that the core names, which router checks
     * require. */
    bool may_try;
    /* A router check is testing `router` while the agent stays registered at `joined`. */
    bool is_checking;
    uint64_t next_at;
    struct retry_after retry_after;
    struct heartbeat_schedule schedule;
    struct slow_link slow_link;
    struct reachability reachability;
    /* Time by which other agents should have registered again after a long outage. */
    uint64_t others_back_at;
    uint64_t opened_at;
    uint64_t registered_at; /* when a register was last acknowledged */
    uint64_t joined_at;     /* like `registered_at`, but only after a move or a lost registration */
    bool returning;         /* the next acknowledged register sets `joined_at` */
    unsigned cookies;       /* cookies received for the current request */
    uint8_t tlvs[REQUEST_TLVS_MAX]; /* the request's payload without key, cookie and proofs */
    size_t tlv_bytes;
    uint8_t request[DATAGRAM_SMALL - HEADER]; /* the request's whole payload */
    size_t request_bytes;
};

/* The result of a query that the core has made for itself. */
struct listing {
    const ph_provider* providers;
    size_t count;
    bool failed;
    bool unsettled;  /* the router's routes may still be changing, so the list may be incomplete */
    bool incomplete; /* unsettled, and the router has not marked the list as complete */
    bool lacks_departed; /* the router may not know all providers that have left */
    bool is_narrowed; /* lists only providers that routers may have chosen for one conversation */
};

struct offer_list {
    struct offer* each;
    size_t count, capacity;
};

struct offer_change {
    enum { CHANGE_FINAL /* no refusal undoes it */, CHANGE_OFFER, CHANGE_WITHDRAW } kind;
    struct offer offer;
};

/* Changes to the agent's offers. They are numbered from 1; see offer_changes.c. */
struct offer_changes {
    uint64_t made;     /* the latest change */
    uint64_t sent;     /* latest change in the current or last registration */
    uint64_t resolved; /* latest change that a PH_CHANGED has covered; later ones are pending */
    uint64_t refused;  /* the pending changes up to this one are retried in groups */
    uint64_t group;    /* the number of changes in the next group */
    bool are_withheld; /* the next registration omits the pending changes */
    /* If set, a PH_CHANGED event covers the changes up to its ticket. Otherwise, as in the public
     * API, the event must cover all changes. */
    bool has_tickets;
    struct offer_change* log; /* the latest pending changes; empty without tickets */
    size_t logged;
};

struct offers {
    struct offer_list wanted;
    struct offer_list sent;      /* offers in the current or last registration */
    struct offer_list accepted;  /* offers before the pending changes, if there are any */
    struct offer_list withdrawn; /* recently withdrawn offers; messages for them may still arrive */
    struct offer_list handed_over; /* withdrawn by a handover */
    struct offer_changes changes;
    bool has_sent_shrunk;    /* a withdrawal has removed an offer from `sent` since it was sent */
    bool is_sent_registered; /* the router has acknowledged exactly the list `sent` */
    bool draining;
    struct asked_name* asked; /* names that came with messages; NULL until there is a pattern */
    char said[NAME_MAX_BYTES + 1]; /* capability name in the last frame to the agent's id */
    struct request_count* requests;
    bool load_set; /* the application has set `load` */
    uint16_t load;
    uint32_t queued;
};

enum { TLV_LEASE = 33, TLV_STATE = 34, TLV_HEARTBEAT = 50, TLV_OUTAGES = 55, STATE_DRAINING = 2 };
