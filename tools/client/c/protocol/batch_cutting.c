/* SPDX-License-Identifier: BSD-3-Clause */
/* Cuts a batch into a lead and its followers, into packs, or into single messages. Each piece is a
 * new delivery. Receivers remember each record of a pack, so a pack may be cut after it was sent.
 */
#include "protocol/batches.h"
#include "protocol/internal.h"

static const uint64_t kLeadLook = 25 * MS;
static const uint64_t kOverdue = 100 * MS; /* or two timeouts; then the followers go alone */
static const uint64_t kAlone = 10000 * MS; /* after a provider or a policy has taken no packs */
static const uint64_t kAloneAtOldRouter = 60000 * MS;

static const size_t kSingle = 0, kWhole = SIZE_MAX; /* room for the records of a piece */

static bool takes_packs(const struct path* peer) {
    return peer != NULL && peer->incarnation != 0 && peer->incarnation == peer->flow.packs_of;
}

static void pause_packs(struct path* capability, uint64_t time, uint64_t now) {
    capability->flow.alone_until = latest(capability->flow.alone_until, now + time);
}

/* Returns the end of the records from `first` on that fit the room; at least one does. */
static size_t piece_end(const struct delivery* batch, size_t first, size_t room, unsigned* count) {
    size_t end = first;
    for (*count = 0; end < batch->bytes; ++*count) {
        const size_t next = end + RECORD_HEAD + (read16(batch->data + end) & 0x7fff);
        if (*count != 0 && next - first > room) {
            break;
        }
        end = next;
    }
    return end;
}

/* NULL: no memory. */
static struct delivery* piece_new(
    ph_core* core, const struct delivery* batch, size_t first, size_t end, unsigned records) {
    const size_t data = first + (records == 1 ? RECORD_HEAD : 0);
    struct delivery* const piece =
        delivery_new(FOR_PROGRAM, &batch->to, batch->data + data, end - data, NULL);
    if (piece == NULL) {
        return NULL;
    }
    piece->conversation = read64(batch->data + first + 3);
    piece->number = read64(batch->data + first + 11);
    piece->flags |= records > 1 ? PACKED : 0;
    piece->records = records;
    piece->batched = true;
    piece->once = batch->once;
    piece->repeat = batch->repeat;
    piece->patience = batch->patience;
    piece->deadline = batch->deadline;
    piece->sequence = batch->sequence;
    piece->doubt = !is_undelivered(batch);
    piece->attempt = batch->attempt; /* so that late errors for the pack match no open attempt */
    return delivery_enter(core, piece, core->now) ? piece : NULL;
}

/* Ends the batch, and lists its pieces by their link `picked`. None of them is launched. */
static void cut_up(
    ph_core* core, struct delivery* batch, size_t first_room, size_t room, struct link* pieces) {
    list_clear(pieces);
    for (size_t first = 0, end; first < batch->bytes; first = end) {
        unsigned records = 0;
        end = piece_end(batch, first, first == 0 ? first_room : room, &records);
        struct delivery* const piece = piece_new(core, batch, first, end, records);
        if (piece != NULL) {
            list_append(pieces, &piece->picked);
        } else if (!batch->once) {
            deliveries_lost(core, records, PH_NO_MEMORY);
        }
    }
    if (batch->sequence != NULL) {
        --batch->sequence->users;
        batch->sequence = NULL;
    }
    batch->batched = false;
    delivery_finish(core, batch, PH_OK, NULL, core->now);
}

static struct delivery* take_piece(struct link* pieces) {
    struct link* const at = list_take(pieces);
    return at != NULL ? OWNER(at, struct delivery, picked) : NULL;
}

/* Sends a message without acknowledgement as if it had never been in a batch. */
static void send_unacknowledged(ph_core* core, struct delivery* message, uint64_t now) {
    uint8_t tlvs[TLVS_MAX];
    const struct frame frame = {.to = message->to.id,
                                .from = core->id,
                                .conversation = message->conversation,
                                .number = message->number,
                                .flags = EXTENDED,
                                .type = TYPE_MESSAGE,
                                .addressing = message->to.addressing,
                                .tlvs = tlvs,
                                .tlv_bytes = write_name(&message->to, tlvs),
                                .bytes = message->bytes};
    uint8_t* const data = message->doubt ? NULL : output_frame(core, &frame);
    if (data != NULL && frame.bytes != 0) {
        memcpy(data, message->data, frame.bytes);
    }
    message->leads = false;
    delivery_finish(core, message, PH_OK, NULL, now);
}

/* Sends each message alone: to a provider, or else to the capability. */
static void scatter(ph_core* core, struct delivery* batch, const ph_id* holder, uint64_t now) {
    struct link pieces;
    const bool uncertain = may_have_arrived(batch);
    cut_up(core, batch, kSingle, kSingle, &pieces);
    for (struct delivery* piece; (piece = take_piece(&pieces)) != NULL;) {
        if (piece->once) {
            send_unacknowledged(core, piece, now);
        } else {
            piece->whole = uncertain;
            piece->open = uncertain ? 1 : 0;
            launch(core, piece, holder, now);
        }
    }
}

static void send_lead(ph_core* core, struct delivery* batch, uint64_t now) {
    struct deliveries* const all = &core->deliveries;
    struct link pieces;
    const unsigned records = batch->records;
    cut_up(core, batch, kSingle, kWhole, &pieces);
    struct delivery* const lead = take_piece(&pieces);
    struct delivery* const followers = take_piece(&pieces);
    if (lead == NULL) {
        return;
    }
    lead->leads = followers != NULL && followers->records == records - 1;
    if (lead->leads) {
        lead->partner = followers;
        followers->partner = lead;
        list_append(&all->leads, &lead->leading);
        all->leads_look_at = earlier(all->leads_look_at, now + kLeadLook);
    }
    lead->origin->named |= lead->once; /* an error that asks for the name may be lost */
    launch(core, lead, NULL, now);
}

/* The pieces wait where the batch has waited: at the front of its sequence. */
static bool cut_in_sequence(ph_core* core,
                            struct delivery* batch,
                            struct path* peer,
                            uint64_t now) {
    struct sequence* const sequence = batch->sequence;
    const bool packs = may_pack(batch->origin, now) && !sequence->basic;
    const bool leads = packs && !takes_packs(peer);
    const size_t room = packs && !leads ? batch_room(core, peer, &batch->to) : kSingle;
    if (batch->records > 1 && batch->bytes <= room) {
        return false;
    }
    struct link pieces;
    cut_up(core, batch, room, leads ? kWhole : room, &pieces);
    while (!list_is_empty(&pieces)) {
        struct delivery* const piece = OWNER(pieces.previous, struct delivery, picked);
        list_remove(&piece->picked);
        piece->leads = leads && piece->records == 1;
        list_prepend(&sequence->waiting, &piece->in_sequence);
    }
    return true;
}

bool batch_cut(ph_core* core, struct delivery* batch, const ph_id* holder, uint64_t now) {
    struct path* const peer = holder != NULL ? path_find(core, holder) : NULL;
    if (batch->sequence != NULL) {
        return cut_in_sequence(core, batch, peer, now);
    }
    if (holder == NULL && batch->records > 2 && may_pack(batch->origin, now)) {
        send_lead(core, batch, now);
    } else if (!takes_packs(peer) || now < batch->origin->flow.alone_until) {
        scatter(core, batch, batch->doubt ? holder : NULL, now);
    } else if (batch->bytes > batch_room(core, peer, &batch->to)) {
        struct link pieces;
        const size_t room = batch_room(core, peer, &batch->to);
        cut_up(core, batch, room, room, &pieces);
        for (struct delivery* piece; (piece = take_piece(&pieces)) != NULL;) {
            launch(core, piece, is_batch(piece) || piece->doubt ? &peer->id : NULL, now);
        }
    } else {
        return false;
    }
    return true;
}

/* Returns the followers of a lead, or the lead of followers. NULL: it has none. */
static struct delivery* separate(struct delivery* delivery) {
    struct delivery* const partner = delivery->partner;
    if (partner != NULL) {
        delivery->partner = partner->partner = NULL;
        list_remove(&delivery->leading);
        list_remove(&partner->leading);
    }
    return partner;
}

void batch_ended(
    ph_core* core, struct delivery* delivery, struct path* peer, ph_error error, uint64_t now) {
    struct delivery* const followers = separate(delivery);
    delivery->origin->flow.overdue -= delivery->overdue ? 1 : 0;
    if (is_batch(delivery) && error == PH_OK && peer != NULL) {
        peer->flow.has_packs = true;
    }
    if (!delivery->leads || core->ended) {
        return;
    }
    if (error == PH_OK ? !takes_packs(peer) : error == PH_NO_ANSWER) {
        pause_packs(delivery->origin, kAlone, now);
    }
    if (followers == NULL) {
        return;
    }
    if (error == PH_OK) {
        launch(core, followers, &peer->id, now);
    } else if (error <= PH_NO_PROVIDER) {
        delivery_fail(core, followers, error, now);
    } else {
        scatter(core, followers, NULL, now);
    }
}

/* The packs that wait for this provider's window would all be refused, too. */
static void scatter_unsent(ph_core* core, struct path* peer, struct path* origin, uint64_t now) {
    struct link unsent;
    list_clear(&unsent);
    for (struct link* at = peer->deliveries.next; at != &peer->deliveries; at = at->next) {
        struct delivery* const each = OWNER(at, struct delivery, in_path);
        if (is_batch(each) && each->origin == origin && each->sequence == NULL &&
            each->attempt == 0) {
            list_append(&unsent, &each->picked);
        }
    }
    for (struct delivery* each; (each = take_piece(&unsent)) != NULL;) {
        scatter(core, each, NULL, now);
    }
}

void batch_dismiss_lead(ph_core* core, struct delivery* lead, uint64_t now) {
    struct delivery* const followers = separate(lead);
    lead->origin->flow.overdue -= lead->overdue ? 1 : 0;
    lead->leads = lead->overdue = false;
    if (followers != NULL) {
        launch(core, followers, NULL, now);
    }
}

void batch_unpack(ph_core* core,
                  struct delivery* delivery,
                  const struct frame* error,
                  uint64_t now) {
    const bool unknown = error->performative == MALFORMED;
    struct path *const peer = delivery->path, *const origin = delivery->origin;
    const bool is_first = now >= origin->flow.alone_until;
    pause_packs(origin, unknown ? kAloneAtOldRouter : kAlone, now);
    if (unknown && !peer->flow.has_packs) {
        delivery->open = 0; /* no copy has passed that router */
    }
    if (delivery->sequence != NULL) { /* the messages need numbers of their own, so a new run */
        struct link picked;
        list_clear(&picked);
        const struct link* const open = &delivery->sequence->open;
        for (struct link* at = open->next; at != open; at = at->next) {
            list_append(&picked, &OWNER(at, struct delivery, in_sequence)->picked);
        }
        redirect(core, &picked, peer, error->performative, true, now);
    } else {
        scatter(core, delivery, may_have_arrived(delivery) ? &peer->id : NULL, now);
    }
    if (is_first) {
        scatter_unsent(core, peer, origin, now);
    }
}

/* No batch begins while a lead is overdue, so a silent provider keeps its share of the stream. */
static void look_at_lead(ph_core* core, struct delivery* lead, uint64_t now) {
    struct delivery* const followers = lead->partner;
    struct path* const origin = lead->origin;
    if (followers->first_at == 0) { /* that of the lead moves with each refusal */
        followers->first_at = lead->first_at;
    }
    const bool sent = followers->first_at != 0;
    if (sent ? now < followers->first_at + latest(kOverdue, 2 * path_timeout(core, origin))
             : may_pack(origin, now)) {
        return;
    }
    separate(lead);
    if (sent && lead->once) {
        delivery_finish(core, lead, PH_NO_ANSWER, NULL, now);
    } else if (lead->once) {
        send_unacknowledged(core, lead, now);
    } else if (sent) {
        lead->overdue = true;
        ++origin->flow.overdue;
    }
    scatter(core, followers, NULL, now);
}

void leads_due(ph_core* core, uint64_t now) {
    struct deliveries* const all = &core->deliveries;
    if (now >= all->leads_look_at) {
        struct link waiting;
        list_clear(&waiting);
        for (struct link* at; (at = list_take(&all->leads)) != NULL;) {
            list_append(&waiting, at);
        }
        for (struct link* at; (at = list_take(&waiting)) != NULL;) {
            list_append(&all->leads, at);
            look_at_lead(core, OWNER(at, struct delivery, leading), now);
        }
        all->leads_look_at = list_is_empty(&all->leads) ? NEVER : now + kLeadLook;
    }
}
