/* SPDX-License-Identifier: BSD-3-Clause */
/* How much of the agent's limited resources each sender and each tenant uses. */
#pragma once

#include "protocol/state/message.h"

/* Limited resources, as indexes into `held`. INBOX_MESSAGES and INBOX_BYTES each start a range with
 * one entry per inbox account: add FOR_HANDLERS or FOR_RECEIVE. */
enum resource {
    INBOX_MESSAGES,
    INBOX_BYTES = INBOX_MESSAGES + ACCOUNTS,
    /* Running handlers. For a C application, they are counted only if it has called
     * ph_set_slots(). */
    HANDLERS = INBOX_BYTES + ACCOUNTS,
    TRANSFER_BYTES,
    FEED_LONG_BYTES,
    OUT_OF_ORDER_BYTES,
    REPLY_BYTES,
    RESOURCES
};

enum { REPLY_BYTES_MAX = 256 << 20, STREAM_BYTES_MAX = REPLY_BYTES_MAX / 4 * 3 };

/* Total resource use of one tenant's senders, or of all tenants. */
struct sums {
    size_t held[RESOURCES];
    unsigned holders[RESOURCES]; /* senders (or tenants) that hold any of the resource */
};

/* Tenants or senders whose messages wait, in the order in which they are served. */
struct round_robin {
    struct link members;
    /* The entry of `members` that was served last. It moves to the end of the list only when the
     * next entry is chosen, so that it goes behind entries that were added meanwhile. */
    struct link* served;
};

struct tenant {
    struct link link;
    size_t senders;
    struct sums sums;
    struct round_robin round_robin[ACCOUNTS];
    struct link in_round[ACCOUNTS];
    /* Until this time, streamed replies to this tenant fail sooner if their caller stops reading,
     * because one such reply has already blocked the application. */
    uint64_t hurried_until;
    uint64_t no_streams_until;
    char name[PH_TENANT_BYTES]; /* empty for the group of agents that have no tenant */
};

enum { GIVEN_UP_MAX = 64 };

enum { LAST_SEEN = 32 };

/* One caller's requests that wait in the inbox for the application. */
struct caller_queue {
    struct link jobs[ACCOUNTS];
    size_t counts[ACCOUNTS];
    uint64_t sweep_at;    /* when to next remove expired jobs */
    uint64_t told_status; /* last result of queue_status() that was sent to this caller */
    uint16_t told_flags;
};

/* State of a peer that sends to this agent, embedded in its path. */
struct sender {
    struct tenant* tenant;
    struct link unasked; /* node in quotas.unasked while the tenant is unknown */
    size_t held[RESOURCES];
    struct stored_list waiting[ACCOUNTS];
    struct link in_round[ACCOUNTS];
    /* Set when a partly received message of this sender is evicted. Until this time, the sender's
     * messages cannot evict those of others merely because those arrive slowly. */
    uint64_t slow_until;
    /* Duplicate filter for this sender's latest messages, which a flood from others cannot
     * displace. */
    uint64_t last_seen[LAST_SEEN];
    unsigned seen_count;

    /* State of the sender as a caller of this agent. */
    size_t jobs;
    struct link calling;
    /* When the sender last probed this agent to select a provider or find a free slot; 0 if
     * never. */
    uint64_t selected_at;
    bool uses_offer; /* it has sent a message to a capability of this agent */
    struct caller_queue queue;
    /* The sender has chosen a conversation id for messages to a capability of this agent. */
    bool has_conversation;
    /* Lists of the sender's requests (struct job). `awaiting_reply`: the sender still expects a
     * reply. `owed`: the reply's memory counts against REPLY_BYTES. */
    struct link awaiting_reply, owed;
    /* Requests whose ACK is delayed, because a prompt reply would make it unnecessary. */
    struct link unacked;
    uint64_t no_streams_until;
    /* Arrival time of the sender's last ping, which proves that the router's access rules still
     * admit the sender. 0 if the ping proves nothing; see `features.was_called`. */
    uint64_t authorized_at;
};

struct quotas {
    struct sums sums;
    struct tenant unknown; /* stands in for senders whose tenant is not known yet */
    struct link tenants, unasked;
    bool contended; /* senders compete for a resource, so their tenants must be looked up */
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
    size_t batch;                   /* how many messages the application may take in one batch */
    size_t last_batch;
    bool had_more; /* messages were left waiting after the last batch */
    uint64_t taken_at;
    struct loan loan[LOANS_MAX];
    unsigned loans;
};

/* Incoming messages that the application has not finished with. */
struct inbox {
    /* Messages addressed to this agent's id go to handlers, like messages to its capabilities. */
    bool serves_id;
    /* Limits on the number and total size of messages. They apply separately to each of the inbox's
     * two queues, FOR_HANDLERS and FOR_RECEIVE. */
    size_t messages_max, bytes_max;
    size_t handlers_max; /* limit on running handlers; SIZE_MAX if they are not counted */
    /* The application polls a file descriptor for messages. If a waiting message were removed after
     * that poll, the following receive call could block. */
    bool is_polled;
    struct account account[ACCOUNTS];
};

/* The agents whose requests this agent has accepted. */
struct callers {
    struct link all;
    /* Requests whose handlers are blocked until the next part of a streamed reply may be sent. */
    struct link blocked;
    uint64_t check_at, blocked_check_at;
    bool has_returned; /* this agent has given some request back to its caller unstarted */
    /* Ring of the requests whose replies were abandoned because their callers were unreachable. If
     * such a caller pings again, it is told of the failure. */
    struct key given_up[GIVEN_UP_MAX];
    bool was_unbegun[GIVEN_UP_MAX];
    unsigned given_up_count;
};
