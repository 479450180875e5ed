/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages on their way. Each is sent again until its receiver reports it. One that does not fit a
 * frame is sent in fragments: some at once, the others when the receiver grants them. */
#include <stdlib.h>

#include "internal.h"

enum { BUCKETS = 16384 };

static const uint64_t kWaitFirst = 50 * MS, kWaitMax = 1000 * MS;
static const uint64_t kStale = 200 * MS; /* errors may come so late after their frames */
static const float kWindowMin = 4, kWindowMax = 128;

struct delivery* delivery_new(const ph_address* to, const void* data, size_t bytes) {
    struct delivery* const delivery = malloc(sizeof *delivery + bytes);
    if (delivery != NULL) {
        memset(delivery, 0, sizeof *delivery);
        delivery->to = *to;
        delivery->bytes = bytes;
        delivery->records = 1;
        delivery->timeout = 30000 * MS;
        if (bytes != 0) {
            memcpy(delivery->data, data, bytes);
        }
    }
    return delivery;
}

static struct delivery** bucket_of(struct deliveries* all, uint64_t conversation, uint64_t number) {
    const uint64_t hash = (conversation * 31 + number) * UINT64_C(0x9e3779b97f4a7c15);
    return &all->table[hash >> 50];
}

/* Answers have the ids of the request, which another agent chose; so two may have the same. */
static bool may_be_at(const struct delivery* delivery, const ph_id* agent) {
    if (agent == NULL) {
        return true;
    }
    if (delivery->held) {
        return same_id(&delivery->holder, agent);
    }
    return delivery->to.addressing != TO_AGENT || same_id(&delivery->to.id, agent);
}

struct delivery* delivery_find(ph_core* core,
                               uint64_t conversation,
                               uint64_t number,
                               const ph_id* agent) {
    if (core->deliveries.table == NULL) {
        return NULL;
    }
    struct delivery* at = *bucket_of(&core->deliveries, conversation, number);
    while (at != NULL &&
           (at->conversation != conversation || at->number != number || !may_be_at(at, agent))) {
        at = at->same;
    }
    return at;
}

size_t write_name(const ph_address* to, uint8_t* tlvs) {
    const size_t length = strlen(to->capability);
    if (length == 0) {
        return 0;
    }
    tlvs[0] = TLV_NAME;
    tlvs[1] = (uint8_t)length;
    memcpy(tlvs + 2, to->capability, length);
    return 2 + length;
}

/* The TLVs of a fragment, or of a message with a name or a trace context. */
static size_t write_tlvs(const struct delivery* delivery, unsigned index, uint8_t* tlvs) {
    uint8_t* at = tlvs + (delivery->named && !delivery->held ? write_name(&delivery->to, tlvs) : 0);
    at += write_trace(&delivery->trace, at);
    if (delivery->count > 1) {
        *at++ = TLV_FRAGMENT;
        *at++ = 4;
        at = write16(write16(at, (uint16_t)index), (uint16_t)delivery->count);
    }
    return (size_t)(at - tlvs);
}

static void send_one(ph_core* core, struct delivery* delivery, unsigned index) {
    uint8_t tlvs[TLVS_MAX];
    const size_t first = (size_t)index * delivery->fragment_bytes;
    const size_t left = delivery->bytes - first;
    const struct frame frame = {
        .to = delivery->held ? delivery->holder : delivery->to.id,
        .from = core->id,
        .conversation = delivery->conversation,
        .number = delivery->number,
        .flags = (uint16_t)(delivery->flags | ACKNOWLEDGE | WANT_ERROR |
                            trace_flag(&delivery->trace) | (delivery->count > 1 ? FRAGMENT : 0)),
        .type = TYPE_MESSAGE,
        .performative = delivery->performative,
        .addressing = delivery->held ? TO_AGENT : delivery->to.addressing,
        .tlvs = tlvs,
        .tlv_bytes = write_tlvs(delivery, index, tlvs),
        .bytes = delivery->count > 1 && left > delivery->fragment_bytes ? delivery->fragment_bytes
                                                                        : left,
    };
    uint8_t* const data = output_frame(core, &frame);
    ++delivery->frames;
    if (data != NULL && frame.bytes != 0) {
        memcpy(data, delivery->data + first, frame.bytes);
    }
}

static void send_until(ph_core* core, struct delivery* delivery, unsigned end) {
    for (; delivery->sent < end && delivery->sent < delivery->count; ++delivery->sent) {
        send_one(core, delivery, delivery->sent);
    }
}

static size_t name_and_trace_bytes(const struct delivery* delivery) {
    const size_t name = delivery->named ? 2 + strlen(delivery->to.capability) : 0;
    return name + trace_tlv_bytes(&delivery->trace);
}

static bool fits_one_frame(const ph_core* core, const struct delivery* delivery) {
    const size_t header =
        HEADER + tag_room(&core->identity, TYPE_MESSAGE) + padded(name_and_trace_bytes(delivery));
    return header + delivery->bytes <= delivery->datagram_bytes;
}

/* Decides into how many fragments the message is divided. */
static void divide(ph_core* core, struct delivery* delivery) {
    /* Fragments keep their length, also if the next router asks for tags. */
    const size_t room = core->deliveries.datagram_bytes - HEADER - TAG_ROOM;
    delivery->held = false;
    delivery->sent = delivery->progress = 0;
    delivery->datagram_bytes = core->deliveries.datagram_bytes;
    delivery->count = 1;
    delivery->fragment_bytes = 0;
    if (!fits_one_frame(core, delivery)) {
        delivery->fragment_bytes = (unsigned)(room - padded(name_and_trace_bytes(delivery) + 6));
        delivery->count =
            (unsigned)((delivery->bytes + delivery->fragment_bytes - 1) / delivery->fragment_bytes);
    }
}

static void again_at(ph_core* core, struct delivery* delivery, uint64_t at) {
    delivery->again_at = at;
    if (at < core->deliveries.check_at) {
        core->deliveries.check_at = at;
    }
}

static void launch(ph_core* core, struct delivery* delivery, uint64_t now) {
    struct deliveries* const all = &core->deliveries;
    delivery->previous = NULL;
    delivery->next = all->first;
    if (all->first != NULL) {
        all->first->previous = delivery;
    }
    all->first = delivery;
    delivery->flying = true;
    delivery->wait = kWaitFirst;
    ++delivery->peer->flying;
    divide(core, delivery);
    send_until(core, delivery, FIRST_FRAGMENTS);
    again_at(core, delivery, now + delivery->wait);
}

void deliveries_lost(ph_core* core, size_t messages, ph_error error) {
    struct deliveries* const all = &core->deliveries;
    all->lost += messages;
    all->lost_error = all->lost_error != PH_OK ? all->lost_error : error;
    core->failure = core->failure != PH_OK ? core->failure : error;
}

void delivery_start(ph_core* core, struct delivery* delivery, uint64_t now) {
    struct deliveries* const all = &core->deliveries;
    if (all->table == NULL) {
        all->table = calloc(BUCKETS, sizeof(void*));
    }
    struct peer* const peer = peer_get(&core->peers, &delivery->to.id);
    if (all->table == NULL || peer == NULL) {
        deliveries_lost(core, delivery->records, PH_NO_MEMORY);
        free(delivery);
        return;
    }
    struct delivery** const bucket = bucket_of(all, delivery->conversation, delivery->number);
    delivery->same = *bucket;
    *bucket = delivery;
    delivery->peer = peer;
    delivery->deadline = later(now, delivery->timeout);
    all->bytes += delivery->bytes + HEADER;
    ++all->count;
    if (peer->first == NULL && (float)peer->flying < peer->window) {
        launch(core, delivery, now);
        return;
    }
    delivery->next = NULL;
    if (peer->first == NULL) {
        peer->first = delivery;
    } else {
        peer->last->next = delivery;
    }
    peer->last = delivery;
}

/* Takes over a message or an answer that has failed. */
static void failed(ph_core* core, struct delivery* delivery, ph_error error) {
    struct deliveries* const all = &core->deliveries;
    core->failure = core->failure != PH_OK ? core->failure : error;
    if (error == PH_UNKNOWN_AGENT && is_answer(delivery->performative)) {
        free(delivery); /* the asker has left, so nobody misses it */
        return;
    }
    delivery->error = error == PH_CLOSED && delivery->flying ? PH_NO_ANSWER : error;
    deliveries_lost(core, delivery->records, delivery->error);
    if (!all->keeps_failed) {
        free(delivery);
        return;
    }
    delivery->next = NULL;
    *(all->failed == NULL ? &all->failed : &all->last_failed->next) = delivery;
    all->last_failed = delivery;
}

/* Takes a delivery out of the table, and tells how it went. */
static void conclude(ph_core* core, struct delivery* delivery, ph_error error) {
    struct deliveries* const all = &core->deliveries;
    struct delivery** at = bucket_of(all, delivery->conversation, delivery->number);
    while (*at != delivery) {
        at = &(*at)->same;
    }
    *at = delivery->same;
    all->bytes -= delivery->bytes + HEADER;
    --all->count;
    if (error == PH_OK) {
        ++all->progress;
    } else if (delivery->performative == REQUEST) {
        request_failed(core, delivery->number, error);
    } else {
        failed(core, delivery, error);
        return;
    }
    free(delivery);
}

void delivery_finish(ph_core* core, struct delivery* delivery, ph_error error, uint64_t now) {
    struct deliveries* const all = &core->deliveries;
    struct peer* const peer = delivery->peer;
    if (delivery->previous != NULL) {
        delivery->previous->next = delivery->next;
    } else {
        all->first = delivery->next;
    }
    if (delivery->next != NULL) {
        delivery->next->previous = delivery->previous;
    }
    --peer->flying;
    if (error == PH_OK && peer->window < kWindowMax) {
        peer->window += 1 / peer->window;
    }
    conclude(core, delivery, error);
    while (peer->first != NULL && (float)peer->flying < peer->window) {
        struct delivery* const following = peer->first;
        peer->first = following->next;
        if (now >= following->deadline) {
            conclude(core, following, now == NEVER ? PH_CLOSED : PH_NO_ANSWER);
        } else {
            launch(core, following, now);
        }
    }
}

void delivery_abandon(ph_core* core, uint64_t conversation, uint64_t number, uint64_t now) {
    struct delivery* const delivery = delivery_find(core, conversation, number, NULL);
    if (delivery != NULL && delivery->flying) {
        delivery_finish(core, delivery, PH_NO_ANSWER, now);
    } else if (delivery != NULL) {
        delivery->deadline = 0; /* it ends when its turn comes */
    }
}

/* A router or an agent did not take a frame. */
static void refused(ph_core* core, struct delivery* delivery, ph_error code, uint64_t now) {
    struct deliveries* const all = &core->deliveries;
    if (code == PH_TOO_LARGE && all->datagram_bytes > DATAGRAM_SMALL) {
        all->datagram_bytes = DATAGRAM_SMALL;
    }
    if (code == PH_UNKNOWN_CAPABILITY && delivery->to.capability[0] != 0 && !delivery->named) {
        delivery->named = true;
    } else if (code != PH_TOO_LARGE || delivery->datagram_bytes <= all->datagram_bytes) {
        if (delivery->stale != 0 && now < delivery->stale_until) {
            --delivery->stale;
        } else {
            delivery_finish(core, delivery, code, now);
        }
        return;
    }
    delivery->stale += delivery->frames - 1;
    delivery->stale_until = now + kStale;
    delivery->frames = 0;
    divide(core, delivery);
    send_until(core, delivery, FIRST_FRAGMENTS);
    again_at(core, delivery, now + delivery->wait);
}

/* One report: what arrived, what may be sent, and what is missing. */
static void reported(ph_core* core, const ph_id* from, const uint8_t* report, uint64_t now) {
    struct delivery* const delivery = delivery_find(core, read64(report), read64(report + 8), from);
    if (delivery == NULL || !delivery->flying) {
        return;
    }
    const unsigned received = read16(report + 16), granted = read16(report + 18);
    if (report[20] == PH_UNKNOWN_CAPABILITY) {
        refused(core, delivery, PH_UNKNOWN_CAPABILITY, now);
        return;
    }
    if (report[20] != 0 || received >= delivery->count) {
        delivery_finish(core, delivery, (ph_error)report[20], now);
        return;
    }
    delivery->held = true;
    delivery->holder = *from;
    for (unsigned i = 0; i < report[21]; ++i) {
        const unsigned first = read16(report + 22 + 4 * i);
        const unsigned end = first + read16(report + 24 + 4 * i);
        for (unsigned index = first; index < end && index < delivery->sent; ++index) {
            send_one(core, delivery, index);
        }
    }
    send_until(core, delivery, granted);
    if (received + granted > delivery->progress) {
        delivery->progress = received + granted;
        ++core->deliveries.progress;
        delivery->deadline = later(now, delivery->timeout);
    }
    delivery->wait = kWaitFirst;
    again_at(core, delivery, now + delivery->wait);
}

void deliveries_reports(ph_core* core, const struct frame* frame, uint64_t now) {
    for (size_t at = 0; at + 22 <= frame->bytes;) {
        const uint8_t* const report = frame->data + at;
        at += 22 + 4 * (size_t)report[21];
        if (at <= frame->bytes) {
            reported(core, &frame->from, report, now);
        }
    }
}

void deliveries_refused(ph_core* core, const struct frame* frame, uint64_t now) {
    struct delivery* const delivery = delivery_find(core, frame->conversation, frame->number, NULL);
    if (delivery != NULL && delivery->flying && !is_transient(frame->performative)) {
        refused(core, delivery, (ph_error)frame->performative, now);
    }
}

static void repeat(ph_core* core, struct delivery* delivery) {
    if (delivery->count == 1 && !fits_one_frame(core, delivery)) { /* it needs a tag now */
        divide(core, delivery);
        send_until(core, delivery, FIRST_FRAGMENTS);
    } else {
        /* The last one shows the receiver what is missing before it. */
        send_one(core, delivery, delivery->sent - 1);
    }
}

uint64_t deliveries_due(ph_core* core, uint64_t now) {
    struct deliveries* const all = &core->deliveries;
    if (now < all->check_at) {
        return all->first == NULL ? NEVER : all->check_at;
    }
    all->check_at = NEVER;
    for (struct delivery *at = all->first, *next; at != NULL; at = next) {
        next = at->next;
        if (now >= at->deadline) {
            delivery_finish(core, at, PH_NO_ANSWER, now);
            continue;
        }
        if (now >= at->again_at) {
            at->peer->window =
                at->peer->window / 2 > kWindowMin ? at->peer->window / 2 : kWindowMin;
            at->wait = at->wait * 2 < kWaitMax ? at->wait * 2 : kWaitMax;
            if (!core->out.blocked) {
                repeat(core, at);
            }
            at->again_at = now + at->wait;
        }
        again_at(core, at, at->again_at < at->deadline ? at->again_at : at->deadline);
    }
    return all->check_at;
}

void deliveries_end(ph_core* core) {
    while (core->deliveries.first != NULL) {
        delivery_finish(core, core->deliveries.first, PH_CLOSED, NEVER);
    }
}
