/* SPDX-License-Identifier: BSD-3-Clause */
#include "tests/sim/clients/inspection.h"

#include "tools/client/c/protocol/calls/calls.h"
#include "tools/client/c/protocol/common/common.h"
#include "tools/client/c/protocol/core.h"
#include "tools/client/c/protocol/redial.h"
#include "tools/client/c/protocol/transport/gso.h"
#include "tools/client/c/protocol/transport/transport.h"

uint64_t siphash_of(const uint64_t key[2], uint64_t word) {
    return siphash_word(key, word);
}

bool has_ended(const ph_core* core) {
    return core->ended;
}

/* 0: the core holds nothing for any message. */
size_t leftovers_of(const ph_core* core) {
    const struct deliveries* const all = &core->deliveries;
    size_t sum = ph_core_unreported(core) + all->by_ids.count +
                 core->quotas.sums.held[REPLY_BYTES] + core->arrivals.transfers.count +
                 core->arrivals.open_bytes + core->quotas.sums.held[OUT_OF_ORDER_BYTES] +
                 (core->queries != NULL ? 1 : 0) + core->receipts.table.count +
                 core->receipts.unawaited + core->plain.open + core->gatherings.all.count +
                 core->gatherings.calls.count + core->backlog.jobs +
                 (core->ended ? 0 : core->quotas.sums.held[HANDLERS]) +
                 (list_is_empty(&core->moves.recalls) ? 0 : 1);
    for (const struct link* at = all->paths_by_age.next; at != &all->paths_by_age; at = at->next) {
        const struct path* const path = CONTAINER_OF(at, struct path, by_age);
        sum += path->congestion.in_flight + path->watch.accepted + path->delivery_count;
    }
    return sum;
}

size_t pubsub_entries_of(const ph_core* core) {
    return core->feeds.by_id.count + core->feeds.members + core->subscriptions.table.count +
           core->deliveries.paths.count;
}

/* As a host does for the size of its socket buffers. */
void set_burst_frames(ph_core* core, unsigned frames) {
    core->deliveries.burst_frames = frames;
}

/* The simulation's default is small, so that tests can fill it. */
void set_inbox_bytes(ph_core* core, size_t bytes) {
    core->inbox.bytes_max = bytes;
}

/* As a host does for the MTU of its route. */
void set_jumbo_bytes(ph_core* core, unsigned bytes) {
    core->deliveries.host_jumbo_bytes = (uint16_t)bytes;
}

/* As a transport does. Only a socket port would take the offer. */
void offer_sharing(ph_core* core) {
    core->out.offers_sharing = true;
}

void return_request(ph_core* core, const ph_message* request, uint64_t now) {
    request_return(core, request, true, now);
}

ph_error withdraw_for_good(ph_core* core, const char* capability, uint64_t now) {
    return core_withdraw_for_good(core, capability, now);
}

void serve_a_binding(ph_core* core) {
    core->for_binding = true;
}

/* An acknowledged message, as a binding sends it. Returns its ticket, or 0. */
uint64_t send_with_receipt(ph_core* core,
                           const ph_address* to,
                           const void* data,
                           size_t bytes,
                           const ph_context* context,
                           uint64_t timeout,
                           uint64_t now) {
    struct call call = call_of(context, timeout);
    struct outgoing message = outgoing_of(to, data, bytes, PH_ACKNOWLEDGE);
    call.receipt = RECEIPT;
    return send_start(core, &message, &call, now) == PH_OK ? message.ticket : 0;
}

/* As for an agent whose id is not given. */
void set_new_id(ph_core* core) {
    core->has_new_id = true;
}

bool can_send(ph_core* core, const ph_address* to, uint64_t now) {
    core->now = now;
    return has_room_to_send(core, to, PH_ONCE);
}

/* A binding's flush, as far as it concerns plain messages. */
uint32_t begin_plain_flush(ph_core* core, uint64_t now) {
    batches_due(core, NEVER, now);
    return plain_begin_flush(core);
}

bool is_flushing_plain(ph_core* core, uint32_t flush) {
    return plain_is_flushing(core, flush);
}

/* What ph_flush() does before it waits. */
void begin_flush(ph_core* core, uint64_t now) {
    feeds_hurry(core, now);
    retained_replies_hurry(core, now);
}

int next_event_delivered(const ph_core* core) {
    return core->events.first != NULL ? (int)delivered_of(core->events.first) : DELIVERED_UNKNOWN;
}

bool next_event_is_undelivered(const ph_core* core) {
    return next_event_delivered(core) == DELIVERED_NO;
}

int stream_delivered(const ph_core* core, uint64_t ticket) {
    const struct stream* const stream = stream_find(core, ticket);
    return stream != NULL ? (int)delivered_of(&stream->end) : DELIVERED_UNKNOWN;
}

int next_gathered(ph_core* core, uint64_t ticket, ph_gathered* result) {
    struct queued taken;
    if (!gather_take(core, ticket, &taken)) {
        return -1;
    }
    *result = (ph_gathered){taken.detail.key.from, taken.event.error, taken.event.message};
    return (int)delivered_of(&taken);
}

#define FIELD(field) (strcmp(name, #field) == 0 ? (int64_t)it->field : 0)

int64_t copies_field(ph_core* core, uint64_t conversation, uint64_t number, const char* name) {
    const struct delivery* const delivery = delivery_find(core, conversation, number, NULL);
    if (delivery == NULL) {
        return -1;
    }
    const struct copies* const it = &delivery->copies;
    return FIELD(is_whole) + FIELD(limited) + FIELD(maybe_elsewhere) + FIELD(open) +
           FIELD(first_at);
}

int64_t presence_field(ph_core* core, const ph_id* peer, const char* name) {
    const struct path* const path = path_find(core, peer);
    if (path == NULL) {
        return -1;
    }
    const struct presence* const it = &path->presence;
    return FIELD(heard_at) + FIELD(is_closing) + FIELD(gone) + FIELD(troubled_at);
}

/* How many of these datagrams leave in the first train. */
unsigned first_train_of(const uint8_t* datagrams, size_t bytes) {
    const size_t each = datagram_length(datagrams);
    struct gso_batch gso_batch = gso_batch_of(datagrams, each);
    while (gso_batch.bytes < bytes && gso_batch_add(&gso_batch,
                                                    datagrams + gso_batch.bytes,
                                                    datagram_length(datagrams + gso_batch.bytes),
                                                    NO_SHARING,
                                                    true) != NOT_IN_GSO_BATCH) {
    }
    return gso_batch.datagrams;
}

/* Puts frames into the first train. Returns its bytes with the padding. */
size_t first_shared_train_of(const uint8_t* frames, size_t bytes, bool pads, unsigned counts[2]) {
    struct gso_batch gso_batch = gso_batch_of(frames, datagram_length(frames));
    while (gso_batch.bytes < bytes && gso_batch_add(&gso_batch,
                                                    frames + gso_batch.bytes,
                                                    datagram_length(frames + gso_batch.bytes),
                                                    pads ? ANY_PADDING : LITTLE_PADDING,
                                                    true) != NOT_IN_GSO_BATCH) {
    }
    counts[0] = gso_batch.frames;
    counts[1] = gso_batch.datagrams;
    return gso_batch_bytes(&gso_batch);
}

size_t indexed_deliveries_of(const ph_core* core) {
    return core->deliveries.by_ids.count;
}

/* The size of a new window after one loss on a path with a queue. */
double window_after_loss(double least_trip, double recent_trip) {
    struct window window = {.size = WINDOW_FIRST};
    window_lost(
        &window,
        1,
        2,
        &(struct rtt_estimator){.least = least_trip, .recent = recent_trip, .queued = true});
    return window.size;
}

int connection_step(void* redial, ph_core* core, unsigned router, uint64_t* due) {
    static_assert(sizeof(struct redial) <= 128, "it fits");
    return (int)redial_next(redial, core, router, due);
}

void connection_used(void* redial, const uint8_t* frame, uint64_t now) {
    redial_note_frame(redial, frame, now);
}

void connection_heard(void* redial) {
    redial_heard(redial);
}

void connection_changed(void* redial, ph_core* core, unsigned router, int failure, uint64_t now) {
    core->now = now;
    if (failure < 0) {
        redial_opened(redial, core, router);
    } else {
        redial_ended(redial, core, router, (enum redial_failure)failure, "refused");
    }
}
