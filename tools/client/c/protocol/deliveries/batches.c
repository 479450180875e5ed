/* SPDX-License-Identifier: BSD-3-Clause */
/* Collects the small messages of a stream to a capability in batches. The first message of a batch,
 * its lead, goes to the capability alone. The others follow it in packs to the provider that the
 * router has chosen. */
#include <stdlib.h>

#include "protocol/common/common.h"
#include "protocol/deliveries/deliveries.h"
#include "protocol/transport/transport.h"

enum {
    BATCH_RECORDS_MIN = 3, /* a lead and a pack of two */
    BATCH_RECORDS_MAX = 128,
    BATCH_BYTES_MAX = 16 << 10,
    /* A batch has at most this part of the stream so far. So a short stream is spread over the
     * providers message by message, and a long one by many choices of the router. */
    BATCH_SHARE = 128,
    NAMED_ALONE = 16, /* messages at the start of a stream, if they have a conversation */
    OPEN_BATCHES_MAX = 16,
    LONG_STREAM = 100, /* leads that were reported */
};

static const uint64_t kStreamGap = 5 * MS;  /* ends a stream, unless messages are on their way */
static const uint64_t kLeadIsLate = 5 * MS; /* and two round trips */
static const uint64_t kLeadOfLongStreamIsLate = 100 * MS;

/* One that still takes messages. */
struct batch {
    struct link link;
    struct path* origin;
    ph_address to;
    uint64_t conversation; /* 0: each message has its own */
    uint64_t salt;         /* of those */
    uint64_t number;       /* of the first message */
    bool acknowledge;
    uint8_t priority;
    struct trace trace;
    uint64_t timeout;
    uint64_t due_at;
    size_t records, records_max, used, room;
    uint8_t bytes[];
};

static void start_batch(ph_core* core, struct batch* batch) {
    struct delivery* delivery = delivery_new(batch->acknowledge ? A_MESSAGE : A_BEST_EFFORT_MESSAGE,
                                             &batch->to,
                                             batch->bytes,
                                             batch->used,
                                             NULL);
    list_remove(&batch->link);
    assert(batch->origin->users != 0 && core->deliveries.packed_bytes >= batch->used);
    --batch->origin->users;
    core->deliveries.packed_bytes -= batch->used;
    if (delivery != NULL && batch->conversation != 0 &&
        (delivery->sequence = sequence_get(core, &batch->to, batch->conversation)) == NULL) {
        delivery_delete(delivery);
        delivery = NULL;
    }
    if (delivery != NULL) {
        delivery->conversation = read64(batch->bytes + 3);
        delivery->number = read64(batch->bytes + 11);
        delivery->flags |= PACKED;
        delivery->priority = batch->priority;
        delivery->trace = batch->trace;
        delivery->records = (unsigned)batch->records;
        delivery->batching.state = BATCHED;
        delivery->repeat = batch->acknowledge ? PH_IF_GONE : PH_NEVER;
        set_timeout(delivery, batch->acknowledge ? batch->timeout : ONCE_MS * MS, core->now);
    }
    if ((delivery == NULL || !delivery_start(core, delivery)) && batch->acknowledge) {
        records_lost(core,
                     (struct records){{.data = batch->bytes}, (unsigned)batch->records, true});
    }
    free(batch);
}

/* A provider that reads single frames reports nothing. Few messages should wait for it. But in a
 * long stream a provider has more likely paused, and single frames would overflow its socket. */
static bool has_late_lead(const struct path* origin, uint64_t now) {
    if (list_is_empty(&origin->deliveries)) {
        return false;
    }
    const uint64_t sent_at =
        CONTAINER_OF(origin->deliveries.next, struct delivery, route.in_path)->copies.first_at;
    const uint64_t wait = origin->flow.leads < LONG_STREAM ? kLeadIsLate : kLeadOfLongStreamIsLate;
    return sent_at != 0 && now > sent_at + wait + 2 * (uint64_t)origin->trip.smoothed;
}

/* How many messages a batch may have that begins now; 0: none begins. */
static size_t records_allowed(const struct path* origin,
                              uint64_t conversation,
                              bool acknowledge,
                              uint64_t now) {
    if (origin->code != PH_OK || (acknowledge ? origin->bytes == 0 : has_late_lead(origin, now))) {
        return 0;
    }
    if (conversation != 0) {
        return acknowledge && origin->flow.count > NAMED_ALONE ? BATCH_RECORDS_MAX : 0;
    }
    const size_t share = min_u64(origin->flow.count / BATCH_SHARE, BATCH_RECORDS_MAX);
    return share >= BATCH_RECORDS_MIN ? share : 0;
}

/* NULL: there is none. Then `count` tells how many others there are. A conversation has one
 * open batch whatever its strategies, or its messages would overtake each other. */
static struct batch* find_batch(ph_core* core, const struct batch* like, size_t* count) {
    const struct link* const all = &core->deliveries.batches;
    for (struct link* at = all->next; at != all; at = at->next, ++*count) {
        struct batch* const batch = CONTAINER_OF(at, struct batch, link);
        if (batch->origin == like->origin && batch->conversation == like->conversation &&
            (batch->to.addressing == like->to.addressing || like->conversation != 0) &&
            batch->acknowledge == like->acknowledge) {
            return batch;
        }
    }
    return NULL;
}

static struct batch* begin_batch(ph_core* core, const struct batch* like) {
    const size_t records =
        records_allowed(like->origin, like->conversation, like->acknowledge, core->now);
    const size_t room = like->conversation != 0 ? like->room : BATCH_BYTES_MAX;
    struct batch* const batch = records != 0 ? malloc(sizeof *batch + room) : NULL;
    if (batch != NULL) {
        *batch = *like;
        batch->salt = random_id(core);
        batch->number = next_ticket(core);
        batch->due_at = core->now + PACK_WAIT;
        batch->records_max = records;
        batch->room = room;
        ++batch->origin->users;
        list_append(&core->deliveries.batches, &batch->link);
    }
    return batch;
}

/* Returns whether the message follows the last one soon. */
static bool count_in_stream(struct path* origin, uint64_t now) {
    struct flow* const flow = &origin->flow;
    const uint64_t gap = now - min_u64(now, flow->last_at);
    const bool begins = (gap > kStreamGap && origin->bytes == 0) || !may_pack(origin, now);
    flow->count = begins ? 1 : flow->count + 1;
    flow->leads = begins ? 0 : flow->leads;
    flow->last_at = now;
    return gap < PACK_GAP;
}

bool batch_add(ph_core* core, struct outgoing* message) {
    const ph_address* const to = message->to;
    const uint64_t conversation = message->conversation;
    const size_t bytes = message->bytes;
    struct path* const origin = path_get(core, &to->id);
    if (origin == NULL || to->capability[0] == 0 ||
        (message->has_conversation && conversation == 0)) {
        return false;
    }
    const bool soon = count_in_stream(origin, core->now);
    const size_t size = RECORD_HEAD + bytes;
    const struct batch like = {.origin = origin,
                               .to = *to,
                               .conversation = conversation,
                               .acknowledge = message->acknowledge,
                               .priority = message->priority,
                               .trace = message->trace,
                               .timeout = message->acknowledge ? message->timeout : 0,
                               .room = batch_room(core, origin, to, &message->trace)};
    if (2 * size > like.room) {
        return false;
    }
    size_t others = 0;
    struct batch* batch = find_batch(core, &like, &others);
    if (batch != NULL && (batch->used + size > batch->room || batch->priority != like.priority ||
                          !same_trace(&batch->trace, &like.trace) ||
                          !is_same_timeout(batch->timeout, like.timeout))) {
        start_batch(core, batch);
        batch = NULL;
    }
    if (batch == NULL &&
        (!soon || others >= OPEN_BATCHES_MAX || (batch = begin_batch(core, &like)) == NULL)) {
        return false;
    }
    const uint64_t number = batch->number + batch->records;
    if (message->acknowledge && message->receipt != NULL) {
        receipt_enter(core, message, number);
    }
    uint8_t* at = write16(batch->bytes + batch->used, (uint16_t)(OWN_IDS | bytes));
    *at++ = 0; /* the performative */
    at = write64(at, conversation != 0 ? conversation : hash_add(batch->salt, number));
    at = write64(at, number);
    write_bytes(at, message->data, bytes);
    batch->used += size;
    core->deliveries.packed_bytes += size;
    if (++batch->records == batch->records_max) {
        start_batch(core, batch);
    }
    return true;
}

void batches_send_to(ph_core* core, const ph_id* capability) {
    const struct link* const all = &core->deliveries.batches;
    for (struct link *at = all->next, *next; at != all; at = next) {
        struct batch* const batch = CONTAINER_OF(at, struct batch, link);
        next = at->next;
        if (same_id(&batch->to.id, capability)) {
            start_batch(core, batch);
        }
    }
}

uint64_t batches_due(ph_core* core, uint64_t until) {
    const struct link* const all = &core->deliveries.batches;
    uint64_t first = NEVER;
    for (struct link *at = all->next, *next; at != all; at = next) {
        struct batch* const batch = CONTAINER_OF(at, struct batch, link);
        next = at->next;
        if (batch->due_at <= until) {
            start_batch(core, batch);
        } else {
            first = min_u64(first, batch->due_at);
        }
    }
    return first;
}
