/* SPDX-License-Identifier: BSD-3-Clause */
/* What each sender, and each tenant, holds of the agent's limits. */
#pragma once

#include "protocol/state/message.h"

/* The first two stand for one resource in each account of the inbox. */
enum resource {
    INBOX_MESSAGES,
    INBOX_BYTES = INBOX_MESSAGES + ACCOUNTS,
    HANDLERS = INBOX_BYTES + ACCOUNTS, /* while they run; in C, only with ph_set_slots() */
    TRANSFER_BYTES,
    FEED_LONG_BYTES,
    OUT_OF_ORDER_BYTES,
    REPLY_BYTES,
    RESOURCES
};

enum { REPLY_BYTES_MAX = 256 << 20, STREAM_BYTES_MAX = REPLY_BYTES_MAX / 4 * 3 };

/* The sums of a tenant's senders, or of all tenants. */
struct sums {
    size_t held[RESOURCES];
    unsigned holders[RESOURCES]; /* the members that hold some */
};

/* The members whose messages wait, in the order of their turns. */
struct round_robin {
    struct link members;
    /* It goes to the end only before the next turn, behind those that have come meanwhile. */
    struct link* served;
};

struct tenant {
    struct link link;
    size_t senders;
    struct sums sums;
    struct round_robin round_robin[ACCOUNTS];
    struct link in_round[ACCOUNTS];
    uint64_t hurried_until; /* one of its streams has held up the program */
    uint64_t no_streams_until;
    char name[PH_TENANT_BYTES]; /* empty: the agents without a tenant */
};

enum { GIVEN_UP_MAX = 64 };

enum { LAST_SEEN = 32 };

/* The jobs of one caller that wait in the inbox. */
struct caller_queue {
    struct link jobs[ACCOUNTS];
    size_t counts[ACCOUNTS];
    uint64_t sweep_at;    /* for expired ones */
    uint64_t told_status; /* by the last ACK frame */
    uint16_t told_flags;
};

/* A part of each path. */
struct sender {
    struct tenant* tenant;
    struct link unasked; /* for its tenant */
    size_t held[RESOURCES];
    struct stored_list waiting[ACCOUNTS];
    struct link in_round[ACCOUNTS];
    uint64_t frame_at;   /* of its last frame */
    uint64_t slow_until; /* a long message of it has lost its room */
    /* Its last messages, which no flood of others pushes out. */
    uint64_t last_seen[LAST_SEEN];
    unsigned seen_count;

    /* As a caller. */
    size_t jobs;
    struct link calling;
    uint64_t selected_at; /* its last probe for a provider or a free slot; 0: none */
    struct caller_queue queue;
    bool has_conversation;            /* a named one, with a capability of this agent */
    struct link awaiting_reply, owed; /* jobs; the second list has those that hold answer bytes */
    struct link unacked;              /* jobs whose answers may still take the place of a report */
    uint64_t confirmed_at;            /* its incarnation has reported a ping of this time */
    uint64_t no_streams_until;
    uint64_t
        authorized_at; /* of its last frame that an access rule against it would have stopped */
    bool was_called;   /* by this agent, so its pings pass under a reply permission */
};

enum { CALLER_SILENT_MS = 1000 }; /* a caller that waits pings twice in this time */

struct quotas {
    struct sums sums;
    struct tenant unknown; /* of the senders about which the router was not asked */
    struct link tenants, unasked;
    bool contended; /* so the tenants of the senders matter */
    uint64_t ask_at;
};

/* Messages of one sender in the batch that the program has taken. */
struct loan {
    struct sender* sender;
    size_t messages, bytes;
};

enum { LOANS_MAX = 32 };

struct account {
    struct round_robin round_robin; /* of tenants */
    size_t senders;                 /* whose messages wait */
    size_t batch;                   /* messages that the program may take at once */
    size_t last_batch;
    bool had_more; /* than that */
    uint64_t taken_at;
    struct loan loan[LOANS_MAX];
    unsigned loans;
};

/* The messages that the program has not done with. */
struct inbox {
    bool serves_id;                 /* a binding has a handler for the messages to the agent's id */
    size_t messages_max, bytes_max; /* of each account */
    size_t handlers_max;            /* SIZE_MAX: they are not counted */
    bool is_polled; /* the program may have seen that a message waits, and then block for it */
    struct account account[ACCOUNTS];
};

/* The agents whose requests this one has taken. */
struct callers {
    struct link all;
    struct link blocked; /* jobs whose handlers wait for room */
    uint64_t look_at, blocked_look_at;
    bool has_returned; /* a request */
    /* A ring of the requests whose answers were given up, since their callers were away. */
    struct key given_up[GIVEN_UP_MAX];
    unsigned given_up_count;
};
