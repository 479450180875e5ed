/* SPDX-License-Identifier: BSD-3-Clause */
/* Plain messages (PH_ONCE) have no receipts. This file counts them for a flush, and reports those
 * that fail: to a language binding by an event, and to a C program by a warning. */
#include "frames/ids.h"
#include "protocol/common/common.h"

static const uint64_t kWarningInterval = 1000 * MS;

enum { LENGTH_BYTES = 4 }; /* ahead of each message in EVENT_LOST */

void plain_count(ph_core* core, const struct delivery* delivery, bool is_open) {
    struct plain_messages* const all = &core->plain;
    const size_t in_round = delivery->round == all->round ? 1 : 0;
    assert(is_open || (all->open != 0 && all->open_in_round >= in_round));
    all->open = is_open ? all->open + 1 : all->open - 1;
    all->open_in_round = is_open ? all->open_in_round + in_round : all->open_in_round - in_round;
}

uint32_t plain_begin_flush(ph_core* core) {
    const uint32_t flush = core->plain.round + 1;
    plain_is_flushing(core, flush);
    return flush;
}

/* A round starts only when all before the current one have ended, so later flushes cannot prolong
 * the wait of an earlier one. */
bool plain_is_flushing(ph_core* core, uint32_t flush) {
    struct plain_messages* const all = &core->plain;
    if (flush == all->round + 1 && all->open == all->open_in_round) {
        all->round = flush;
        all->open_in_round = 0;
    }
    return flush == all->round + 1 || (flush == all->round && all->open != all->open_in_round);
}

/* Whether the failure is as expected of a basic client that sends no ACKs: nothing has refused the
 * message, and the destination has never acknowledged one. */
static bool never_acks(const struct delivery* delivery, ph_error error) {
    return (error == PH_NO_ANSWER || error == PH_CLOSED || error == PH_GONE) &&
           delivery->cause == NOT_ACKED && delivery->origin->presence.heard_at == 0;
}

/* The message of EVENT_LOST, with the error's text in place of headers. NULL: no memory. */
static ph_message* lost_messages(const ph_core* core,
                                 const struct delivery* delivery,
                                 ph_error error) {
    ph_message* const reason = reason_for(core, error);
    const size_t text_bytes = reason != NULL ? reason->bytes : 0;
    ph_message* const all =
        message_new(&(struct frame){0},
                    "",
                    delivery->bytes + (size_t)LENGTH_BYTES * delivery->records + text_bytes);
    if (all != NULL) {
        uint8_t* at = (uint8_t*)all->data;
        struct records records = records_of(delivery);
        for (struct record record; next_record(&records, &record);) {
            at = write_bytes(write32(at, (uint32_t)record.bytes), record.data, record.bytes);
        }
        all->bytes = (size_t)(at - all->data);
        block_of(all)->header_bytes = text_bytes;
        write_bytes(at, reason != NULL ? reason->data : NULL, text_bytes);
    }
    ph_free(reason);
    return all;
}

void plain_failed(ph_core* core, const struct delivery* delivery, ph_error error) {
    struct plain_messages* const all = &core->plain;
    struct event_detail detail = detail_of(delivery);
    if (never_acks(delivery, error)) {
        detail.cause = NEVER_ACKS;
        all->never_acks = true;
    }
    if (core->for_binding) {
        const ph_event event = {.kind = EVENT_LOST,
                                .ticket = delivery->records,
                                .error = error,
                                .message = lost_messages(core, delivery, error)};
        if (event.message != NULL && core_event_with(core, &event, &detail)) {
            return;
        }
    }
    if (all->untold == 0) {
        all->untold_to = delivery->to;
        all->untold_error = error;
    }
    all->untold += delivery->records;
}

uint64_t plain_due(ph_core* core) {
    struct plain_messages* const all = &core->plain;
    if (all->untold == 0 || core->closing) { /* closing has its own report */
        return NEVER;
    }
    if (core->now < all->tells_at) {
        return all->tells_at;
    }
    char id[ID_TEXT_BYTES];
    id_to_text(&all->untold_to.id, id);
    identity_warn(&core->identity,
                  all->untold_error,
                  "%zu %s not acknowledged, the first for %s: %s%s",
                  all->untold,
                  all->untold == 1 ? "message was" : "messages were",
                  all->untold_to.capability[0] != 0 ? all->untold_to.capability : id,
                  ph_error_text(all->untold_error),
                  all->never_acks ? "; a receiver that sends no ACKs needs PH_UNACKNOWLEDGED" : "");
    all->untold = 0;
    all->tells_at = core->now + kWarningInterval;
    return NEVER;
}
