/* SPDX-License-Identifier: BSD-3-Clause */
/* Takes the messages out of an acknowledged pack on which a policy acts. The others go on. */
#include "protocol/batches.h"
#include "protocol/internal.h"
#include "protocol/verdicts.h"

enum { OWN_IDS = 0x8000 }; /* in the length of a record */

enum { ALONE = 0x8000 }; /* in the place of a struck record: it is not dropped, but redirected */

enum fate { KEPT, DROPPED, REDIRECTED };

static size_t head_bytes(const uint8_t* record) {
    return (read16(record) & OWN_IDS) != 0 ? RECORD_HEAD : 2;
}

static size_t record_bytes(const uint8_t* record) {
    return head_bytes(record) + (read16(record) & (OWN_IDS - 1));
}

/* Lists the record's message by its link `picked`. It has a new message id, so that no late error
 * for the pack is taken for its own. */
static void add_single(ph_core* core,
                       const struct delivery* pack,
                       const uint8_t* record,
                       struct sequence* sequence,
                       struct link* list) {
    const size_t head = head_bytes(record);
    struct delivery* const single =
        delivery_new(FOR_PROGRAM, &pack->to, record + head, record_bytes(record) - head, NULL);
    if (single != NULL) {
        single->conversation = head == RECORD_HEAD ? read64(record + 3) : pack->conversation;
        single->number = next_ticket(core);
        single->once = pack->once;
        single->repeat = pack->repeat;
        single->patience = pack->patience;
        single->deadline = pack->deadline;
        single->doubt = !is_undelivered(pack);
        single->sequence = sequence;
    }
    if (single != NULL && delivery_enter(core, single, core->now)) {
        list_append(list, &single->picked);
    } else if (!pack->once) {
        deliveries_lost(core, 1, PH_NO_MEMORY);
    }
}

static enum fate fate_of(unsigned place, const uint8_t* struck, size_t bytes) {
    for (size_t at = 0; at + 2 <= bytes; at += 2) {
        if ((read16(struck + at) & (ALONE - 1U)) == place) {
            return (read16(struck + at) & ALONE) != 0 ? REDIRECTED : DROPPED;
        }
    }
    return KEPT;
}

/* The pack keeps its number in the order, so the receiver takes only one of its forms. It loses its
 * filler, on which a policy may act as well. */
void pack_strike(
    ph_core* core, struct delivery* pack, const uint8_t* struck, size_t bytes, uint64_t now) {
    struct link dropped, redirected;
    list_clear(&dropped);
    list_clear(&redirected);
    const ph_id holder = pack->path->id;
    const bool held = pack->held;
    size_t at = 0, end = 0;
    unsigned kept = 0;
    for (unsigned place = 0; place < pack->records; ++place) {
        const size_t size = record_bytes(pack->data + at);
        const enum fate fate = fate_of(place, struck, bytes);
        if (fate == KEPT) {
            memmove(pack->data + end, pack->data + at, size);
            end += size;
            ++kept;
        } else {
            add_single(core, pack, pack->data + at, NULL, fate == DROPPED ? &dropped : &redirected);
        }
        at += size;
    }
    if (kept == 0) {
        pack->once = true; /* so that its end counts as no loss */
        delivery_finish(core, pack, PH_UNAUTHORISED, NULL, now);
    } else if (end != pack->bytes) {
        resend(core, pack, true);
        delivery_rewrite(core, pack, end, kept);
    }
    for (struct link* link; (link = list_take(&dropped)) != NULL;) {
        delivery_fail(core, OWNER(link, struct delivery, picked), PH_UNAUTHORISED, now);
    }
    for (struct link* link; (link = list_take(&redirected)) != NULL;) {
        launch(core, OWNER(link, struct delivery, picked), held ? &holder : NULL, now);
    }
}

/* The messages need numbers of their own, and so a new run. That begins when the messages before
 * them have arrived. */
void pack_scatter(ph_core* core, struct delivery* pack, const struct frame* error, uint64_t now) {
    struct sequence* const sequence = pack->sequence;
    struct path* const peer = pack->path;
    if (pack->numbered && first_open(sequence) != pack) {
        rest(core, pack, RESTING, now);
        return;
    }
    const struct link* const end = pack->numbered ? &sequence->open : NULL;
    struct link* const behind = pack->numbered ? pack->in_sequence.next : NULL;
    for (struct link* at = behind; at != end && !may_have_arrived(pack); at = at->next) {
        OWNER(at, struct delivery, in_sequence)->open = 0; /* it has waited for the pack */
    }
    if (pack->batched || sequence == NULL) {
        batch_unpack(core, pack, error, now);
        return;
    }
    struct link picked;
    list_clear(&picked);
    const uint8_t* record = pack->data;
    for (unsigned place = 0; place < pack->records; ++place, record += record_bytes(record)) {
        add_single(core, pack, record, sequence, &picked);
    }
    for (struct link* at = behind; at != end; at = at->next) {
        list_append(&picked, &OWNER(at, struct delivery, in_sequence)->picked);
    }
    list_remove(&pack->in_sequence);
    list_remove(&pack->parked);
    --sequence->users;
    pack->sequence = NULL;
    delivery_finish(core, pack, PH_OK, NULL, now);
    redirect(core, &picked, peer, PH_UNAUTHORISED, true, now);
}
