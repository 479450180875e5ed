/* SPDX-License-Identifier: BSD-3-Clause */
/* Takes an acknowledged pack apart when a router refuses it, or some of its records. */
#include "protocol/common/common.h"
#include "protocol/deliveries/deliveries.h"
#include "protocol/feedback/feedback.h"
#include "protocol/transport/transport.h"

static const uint64_t kAloneAtOldRouter = 60000 * MS;

enum { ALONE = 0x8000 }; /* in the place of a struck record: it is not dropped, but redirected */

enum fate { STAYS, DROPPED, REDIRECTED };

/* Lists the record's message by its link `picked`. It has a new message id, so that no late error
 * for the pack is taken for its own. */
static void add_single(ph_core* core,
                       const struct delivery* pack,
                       const struct record* record,
                       struct sequence* sequence,
                       struct link* list) {
    struct delivery* const single =
        delivery_new(pack->role, &pack->to, record->data, record->bytes, NULL);
    if (single != NULL) {
        single->conversation = record->conversation;
        single->number = next_ticket(core);
        single->repeat = pack->repeat;
        single->priority = pack->priority;
        single->trace = pack->trace;
        single->patience = pack->patience;
        single->deadline = pack->deadline;
        single->copies.maybe_elsewhere = !is_undelivered(pack);
        single->sequence = sequence;
    }
    if (single != NULL && delivery_enter(core, single)) {
        list_append(list, &single->picked);
        receipt_move(core, record->number, single->number);
    } else if (!is_best_effort(pack)) {
        records_lost(core, (struct records){*record, 1, false});
    }
}

static enum fate fate_of(unsigned place, const uint8_t* struck, size_t bytes) {
    for (size_t at = 0; at + 2 <= bytes; at += 2) {
        if ((read16(struck + at) & (ALONE - 1U)) == place) {
            return (read16(struck + at) & ALONE) != 0 ? REDIRECTED : DROPPED;
        }
    }
    return STAYS;
}

/* The pack keeps its number in the order, so the receiver takes only one of its forms. It loses its
 * filler, on which a policy may act as well. */
void pack_remove_struck(ph_core* core, struct delivery* pack, const uint8_t* struck, size_t bytes) {
    struct link dropped, redirected;
    list_clear(&dropped);
    list_clear(&redirected);
    const ph_id receiver = pack->path->id;
    const bool direct = is_direct(pack);
    const uint64_t first = pack->number;
    const unsigned count = pack->records;
    size_t end = 0;
    unsigned kept = 0;
    struct records records = records_of(pack);
    for (unsigned place = 0; place < count; ++place) {
        const uint8_t* const head = records.next.data;
        const enum fate fate = fate_of(place, struck, bytes);
        struct record record;
        next_record(&records, &record);
        if (fate == STAYS) {
            const size_t size = (size_t)(records.next.data - head);
            memmove(pack->data + end, head, size);
            end += size;
            ++kept;
        } else {
            add_single(core, pack, &record, NULL, fate == DROPPED ? &dropped : &redirected);
        }
    }
    if (kept == 0) {
        pack->role = A_BEST_EFFORT_MESSAGE; /* so that its end counts as no loss */
        delivery_finish(core, pack, PH_UNAUTHORISED, NULL);
    } else if (end != pack->bytes) {
        delivery_resend(core, pack, true);
        delivery_rewrite(core, pack, end, kept);
        for (unsigned place = 0, index = 0; place < count && !is_capability_batch(pack); ++place) {
            if (fate_of(place, struck, bytes) == STAYS) { /* its id follows from its place */
                receipt_move(core, first + place, pack->number + index++);
            }
        }
    }
    for (struct delivery* each; (each = take_picked(&dropped)) != NULL;) {
        delivery_fail(core, each, PH_UNAUTHORISED);
    }
    for (struct delivery* each; (each = take_picked(&redirected)) != NULL;) {
        delivery_dispatch(core, each, direct ? &receiver : NULL);
    }
}

/* The packs that wait for this provider's window would all be refused, too. */
static void send_unsent_singly(ph_core* core, struct path* peer, struct path* origin) {
    struct link unsent;
    list_clear(&unsent);
    for (struct link* at = peer->deliveries.next; at != &peer->deliveries; at = at->next) {
        struct delivery* const each = CONTAINER_OF(at, struct delivery, route.in_path);
        if (is_capability_batch(each) && each->origin == origin && each->sequence == NULL &&
            each->copies.attempt == 0) {
            list_append(&unsent, &each->picked);
        }
    }
    for (struct delivery* each; (each = take_picked(&unsent)) != NULL;) {
        batch_group_send_singly(core, each, NULL);
    }
}

static void batch_unpack(ph_core* core, struct delivery* delivery, const struct frame* error) {
    const bool unknown = error->performative == MALFORMED;
    struct path *const peer = delivery->path, *const origin = delivery->origin;
    const bool is_first = core->now >= origin->flow.alone_until;
    pause_packs(origin, unknown ? kAloneAtOldRouter : ALONE_MS * MS, core->now);
    if (delivery->sequence != NULL) { /* the messages need numbers of their own, so a new run */
        struct link picked;
        list_clear(&picked);
        pick_open(&picked, delivery->sequence);
        deliveries_move(core, &picked, peer, error->performative, true);
    } else {
        batch_group_send_singly(core, delivery, may_have_arrived(delivery) ? &peer->id : NULL);
    }
    if (is_first) {
        send_unsent_singly(core, peer, origin);
    }
}

/* The messages need numbers of their own, and so a new run. That begins when the messages before
 * them have arrived. */
void pack_send_singly(ph_core* core, struct delivery* pack, const struct frame* error) {
    struct sequence* const sequence = pack->sequence;
    struct path* const peer = pack->path;
    if (error->performative == MALFORMED && !peer->flow.has_packs) {
        pack->copies.open = 0; /* no copy has passed that router */
    }
    if (is_numbered(pack) && first_open(sequence) != pack) {
        delivery_back_off(core, pack, BACKING_OFF);
        return;
    }
    const struct link* const end = is_numbered(pack) ? &sequence->open : NULL;
    struct link* const behind = is_numbered(pack) ? pack->place.link.next : NULL;
    for (struct link* at = behind; at != end && !may_have_arrived(pack); at = at->next) {
        CONTAINER_OF(at, struct delivery, place.link)->copies.open =
            0; /* it has waited for the pack */
    }
    if (pack->batching.state != UNBATCHED || sequence == NULL) {
        batch_unpack(core, pack, error);
        return;
    }
    struct link picked;
    list_clear(&picked);
    struct records records = records_of(pack);
    for (struct record record; next_record(&records, &record);) {
        add_single(core, pack, &record, sequence, &picked);
    }
    for (struct link* at = behind; at != end; at = at->next) {
        list_append(&picked, &CONTAINER_OF(at, struct delivery, place.link)->picked);
    }
    list_remove(&pack->place.link);
    list_remove(&pack->place.parked);
    --sequence->users;
    pack->sequence = NULL;
    delivery_finish(core, pack, PH_OK, NULL);
    deliveries_move(core, &picked, peer, PH_UNAUTHORISED, true);
}
