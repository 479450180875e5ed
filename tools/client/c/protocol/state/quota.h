/* SPDX-License-Identifier: BSD-3-Clause */
/* How much of the agent's limited resources each sender and each tenant uses. */
#pragma once

#include "protocol/state/message.h"

/* Limited resources. INBOX_MESSAGES and INBOX_BYTES have one value per account: add its index. */
enum resource {
    INBOX_MESSAGES,
    INBOX_BYTES = INBOX_MESSAGES + ACCOUNTS,
    HANDLERS = INBOX_BYTES + ACCOUNTS, /* running handlers; in C, only with ph_set_slots() */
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
    unsigned holders[RESOURCES]; /* senders (or tenants) that hold any of the resource */
};

/* Tenants or senders whose messages wait, in the order in which they are served. */
struct round_robin {
    struct link members;
    /* The member served last. It moves to the end of the list only when the next member is chosen,
     * so that it goes behind those that have joined meanwhile. */
    struct link* served;
};

struct tenant {
    struct link link;
    size_t senders;
    struct sums sums;
    struct round_robin round_robin[ACCOUNTS];
    struct link in_round[ACCOUNTS];
    /* Until then, the tenant's streamed replies have a shorter stall timeout, because one of them
     * has blocked the application. */
    uint64_t hurried_until;
    uint64_t no_streams_until;
    char name[PH_TENANT_BYTES]; /* empty: the agents without a tenant */
};

enum { GIVEN_UP_MAX = 64 };

enum { LAST_SEEN = 32 };

/* The jobs of one caller that wait in the inbox. */
struct caller_queue {
    struct link jobs[ACCOUNTS];
    size_t counts[ACCOUNTS];
    uint64_t sweep_at;    /* when to next remove expired jobs */
    uint64_t told_status; /* queue status in the last ACK frame to this caller */
    uint16_t told_flags;
};

/* State of a peer that sends to this agent, embedded in its path. */
struct sender {
    struct tenant* tenant;
    struct link unasked; /* node in quotas.unasked while the tenant is unknown */
    size_t held[RESOURCES];
    struct stored_list waiting[ACCOUNTS];
    struct link in_round[ACCOUNTS];
    uint64_t frame_at;   /* arrival time of its last frame */
    uint64_t slow_until; /* counts as slow until then, because its incomplete message was evicted */
    /* Duplicate filter for this sender's latest messages, which a flood from others cannot
     * displace. */
    uint64_t last_seen[LAST_SEEN];
    unsigned seen_count;

    /* State of the sender as a caller of this agent. */
    size_t jobs;
    struct link calling;
    uint64_t selected_at; /* time of its last probe for a provider or a free slot; 0 if none */
    struct caller_queue queue;
    bool has_conversation; /* it has a named conversation with a capability of this agent */
    struct link awaiting_reply, owed; /* lists of jobs; those in `owed` hold REPLY_BYTES */
    struct link unacked;              /* jobs whose reply may still replace the request's ACK */
    uint64_t confirmed_at; /* send time of the last ping that its current incarnation ACKed */
    uint64_t no_streams_until;
    /* Time of the sender's last frame that proves its access: a rule that denies the sender would
     * have stopped that frame. */
    uint64_t authorized_at;
    /* This agent has called the sender. The sender's pings then pass as replies, and do not prove
     * its access. */
    bool was_called;
};

enum { CALLER_SILENT_MS = 1000 }; /* a caller that waits pings twice in this time */

struct quotas {
    struct sums sums;
    struct tenant unknown; /* stands in for senders whose tenant is not known yet */
    struct link tenants, unasked;
    bool contended; /* senders compete, so their tenants must be looked up */
    uint64_t ask_at;
};

/* One sender's messages in the batch that the application has taken. They still count against its
 * quota. */
struct loan {
    struct sender* sender;
    size_t messages, bytes;
};

enum { LOANS_MAX = 32 };

struct account {
    struct round_robin round_robin; /* tenants whose messages wait */
    size_t senders;                 /* number of senders whose messages wait */
    size_t batch;                   /* messages that the application may take at once */
    size_t last_batch;
    bool had_more; /* messages were left waiting after the last batch */
    uint64_t taken_at;
    struct loan loan[LOANS_MAX];
    unsigned loans;
};

/* Incoming messages that the application has not finished with. */
struct inbox {
    bool serves_id;                 /* a binding has a handler for the messages to the agent's id */
    size_t messages_max, bytes_max; /* limits per account */
    size_t handlers_max;            /* SIZE_MAX if running handlers are not counted */
    bool is_polled; /* the application may see that a message waits, and then block to receive it */
    struct account account[ACCOUNTS];
};

/* The agents whose requests this agent has accepted. */
struct callers {
    struct link all;
    struct link blocked; /* jobs whose handlers wait for room */
    uint64_t check_at, blocked_check_at;
    bool has_returned; /* this agent has returned a request unstarted */
    /* Ring of the requests whose replies were abandoned because their callers were absent. */
    struct key given_up[GIVEN_UP_MAX];
    unsigned given_up_count;
};
