/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages without an answer. Small ones to one agent share frames. */
#include <stdlib.h>

#include "internal.h"

enum { RECORD_ROOM = 20 };

static const uint64_t kPackWait = 200;      /* a message that follows this soon waits for others */
static const uint64_t kAskPeer = 1000 * MS; /* between two questions whether an agent reports */

/* The router may ask for tags before a pack has arrived. */
static size_t pack_room(const ph_core* core) {
    return core->deliveries.datagram_bytes - HEADER - TAG_ROOM;
}

static void send_pack(ph_core* core, struct peer* peer, bool acknowledge, uint64_t now) {
    struct pack* const pack = &peer->pack[acknowledge];
    const ph_address to = ph_to_agent(peer->id);
    peer->sent_at = now;
    if (acknowledge) {
        struct delivery* const delivery = delivery_new(&to, pack->bytes, pack->used);
        if (delivery != NULL) {
            delivery->conversation = core->own;
            delivery->number = pack->number;
            delivery->flags = PACKED;
            delivery->records = pack->records;
            delivery_start(core, delivery, now);
        } else {
            deliveries_lost(core, pack->records, PH_NO_MEMORY);
        }
        core->deliveries.packed_bytes -= pack->used;
    } else {
        const struct frame frame = {.to = peer->id,
                                    .from = core->id,
                                    .conversation = core->own,
                                    .number = pack->number,
                                    .flags = PACKED,
                                    .type = TYPE_MESSAGE,
                                    .bytes = pack->used};
        uint8_t* const data = output_frame(core, &frame);
        if (data != NULL) {
            memcpy(data, pack->bytes, pack->used);
        }
    }
    pack->used = pack->records = 0;
}

static ph_error pack_message(ph_core* core,
                             struct peer* peer,
                             const void* data,
                             size_t bytes,
                             bool acknowledge,
                             uint64_t now) {
    struct pack* const pack = &peer->pack[acknowledge];
    const size_t room = pack_room(core);
    if (pack->bytes == NULL && (pack->bytes = malloc(room)) == NULL) {
        return PH_NO_MEMORY;
    }
    if (pack->used + bytes + 2 > room ||
        (pack->records != 0 && pack->number + pack->records != core->number)) {
        send_pack(core, peer, acknowledge, now);
    }
    if (pack->records == 0) {
        pack->number = core->number;
        pack->due_at = now - peer->sent_at < kPackWait ? now + kPackWait : now;
    }
    write16(pack->bytes + pack->used, (uint16_t)bytes);
    if (bytes != 0) {
        memcpy(pack->bytes + pack->used + 2, data, bytes);
    }
    pack->used += bytes + 2;
    ++pack->records;
    core->deliveries.packed_bytes += acknowledge ? bytes + 2 : 0;
    if (pack->due_at <= now) {
        send_pack(core, peer, acknowledge, now);
    } else {
        peer_wait(&core->peers, peer);
    }
    return PH_OK;
}

/* Sends the messages that wait for others, so that one in a frame of its own does not overtake. */
static void send_packs(ph_core* core, struct peer* peer, uint64_t now) {
    for (int acknowledge = 0; acknowledge < 2; ++acknowledge) {
        if (peer->pack[acknowledge].records != 0) {
            send_pack(core, peer, acknowledge != 0, now);
        }
    }
}

/* The first message asks whether the agent reports messages, and so unpacks them. */
static uint16_t question_flag(struct peer* peer, uint64_t now) {
    if (peer == NULL || (peer->asked_at != 0 && now - peer->asked_at < kAskPeer)) {
        return 0;
    }
    peer->asked_at = now;
    return ACKNOWLEDGE;
}

static ph_error send_message(ph_core* core,
                             const ph_address* to,
                             const void* data,
                             size_t bytes,
                             const struct trace* trace,
                             uint64_t conversation,
                             ph_flags flags,
                             uint64_t now) {
    const bool acknowledge = (flags & PH_ACKNOWLEDGE) != 0;
    /* It is sent once, so it says the name at once, for routers and agents that need it. */
    uint8_t tlvs[TLVS_MAX];
    size_t tlv_bytes = write_name(to, tlvs);
    tlv_bytes += write_trace(trace, tlvs + tlv_bytes);
    const size_t room = core->deliveries.datagram_bytes - HEADER - padded(tlv_bytes) -
                        tag_room(&core->identity, TYPE_MESSAGE);
    if (core->ended) {
        return PH_CLOSED;
    }
    if (message_error(to, bytes) != PH_OK) {
        return message_error(to, bytes);
    }
    if (to->addressing == TO_ALL && (acknowledge || bytes > room)) {
        return acknowledge ? PH_INVALID : PH_TOO_LARGE;
    }
    ++core->number;
    struct peer* peer = NULL;
    if (to->addressing == TO_AGENT) {
        peer = peer_get(&core->peers, &to->id);
        if (peer != NULL && (trace->present || conversation != 0)) {
            send_packs(core, peer, now);
        } else if (peer != NULL && peer->unpacks && bytes + RECORD_ROOM <= pack_room(core)) {
            return pack_message(core, peer, data, bytes, acknowledge, now);
        }
    }
    if (conversation == 0) {
        conversation = peer != NULL ? core->own : random_id(core);
    }
    if (acknowledge || bytes > room) {
        struct delivery* const delivery = delivery_new(to, data, bytes);
        if (delivery == NULL) {
            return PH_NO_MEMORY;
        }
        delivery->conversation = conversation;
        delivery->number = core->number;
        delivery->trace = *trace;
        delivery_start(core, delivery, now);
        return PH_OK;
    }
    const struct frame frame = {.to = to->id,
                                .from = core->id,
                                .conversation = conversation,
                                .number = core->number,
                                .flags = (uint16_t)(question_flag(peer, now) | trace_flag(trace)),
                                .type = TYPE_MESSAGE,
                                .addressing = to->addressing,
                                .tlvs = tlvs,
                                .tlv_bytes = tlv_bytes,
                                .bytes = bytes};
    uint8_t* const at = output_frame(core, &frame);
    if (at == NULL) {
        return PH_NO_MEMORY;
    }
    if (bytes != 0) {
        memcpy(at, data, bytes);
    }
    return PH_OK;
}

ph_error ph_core_send(ph_core* core,
                      const ph_address* to,
                      const void* data,
                      size_t bytes,
                      ph_flags flags,
                      uint64_t now) {
    static const struct trace none;
    return send_message(core, to, data, bytes, &none, 0, flags, now);
}

ph_error ph_core_send_traced(ph_core* core,
                             const ph_address* to,
                             const void* data,
                             size_t bytes,
                             const char* traceparent,
                             ph_flags flags,
                             uint64_t now) {
    return ph_core_send_in(
        core, to, data, bytes, &(ph_context){.traceparent = traceparent}, flags, now);
}

ph_error ph_core_send_in(ph_core* core,
                         const ph_address* to,
                         const void* data,
                         size_t bytes,
                         const ph_context* context,
                         ph_flags flags,
                         uint64_t now) {
    const ph_context given = context != NULL ? *context : (ph_context){0};
    struct trace trace;
    if (!trace_from_text(&trace, given.traceparent)) {
        return PH_INVALID;
    }
    return send_message(core, to, data, bytes, &trace, given.conversation, flags, now);
}

void peers_flush(ph_core* core, uint64_t now) {
    for (struct peer* peer = core->peers.waiting; peer != NULL; peer = peer->next_waiting) {
        send_packs(core, peer, now);
        arrivals_report(core, peer);
    }
}

uint64_t peers_due(ph_core* core, uint64_t now) {
    uint64_t next = NEVER;
    struct peer* peer = core->peers.waiting;
    core->peers.waiting = NULL;
    while (peer != NULL) {
        struct peer* const following = peer->next_waiting;
        peer->waits = false;
        if (peer->report_bytes != 0 && peer->report_at <= now) {
            arrivals_report(core, peer);
        }
        uint64_t due = peer->report_bytes != 0 ? peer->report_at : NEVER;
        for (int acknowledge = 0; acknowledge < 2; ++acknowledge) {
            struct pack* const pack = &peer->pack[acknowledge];
            if (pack->records != 0 && pack->due_at <= now) {
                send_pack(core, peer, acknowledge != 0, now);
            }
            due = pack->records != 0 && pack->due_at < due ? pack->due_at : due;
        }
        if (due != NEVER) {
            peer_wait(&core->peers, peer);
            next = due < next ? due : next;
        }
        peer = following;
    }
    return next;
}
