/* SPDX-License-Identifier: BSD-3-Clause */
/* Receipts tell the application the outcome of each one-way message for which it asked for one. */
#include <stdlib.h>

#include "protocol/common/common.h"

static struct receipt* take(ph_core* core, uint64_t number) {
    struct entry* const found = table_find_number(&core->receipts.table, number);
    if (found == NULL) {
        return NULL;
    }
    table_remove(&core->receipts.table, found);
    return CONTAINER_OF(found, struct receipt, entry);
}

void receipt_enter(ph_core* core, struct outgoing* message, uint64_t number) {
    struct receipt* const receipt = message->receipt;
    if (receipt != NULL) {
        assert(receipt->kind != NO_RECEIPT);
        message->ticket = receipt->ticket = number;
        message->receipt = NULL;
        table_add_number(&core->receipts.table, &receipt->entry, number);
        core->receipts.unawaited += receipt->kind == RECEIPT ? 1 : 0;
    }
}

void receipt_move(ph_core* core, uint64_t from, uint64_t to) {
    struct receipt* const receipt = take(core, from);
    if (receipt != NULL) {
        table_add_number(&core->receipts.table, &receipt->entry, to);
    }
}

uint64_t receipt_remove(ph_core* core, uint64_t number) {
    struct receipt* const receipt = take(core, number);
    if (receipt == NULL) {
        return 0;
    }
    const uint64_t ticket = receipt->ticket;
    core->receipts.unawaited -= receipt->kind == RECEIPT ? 1 : 0;
    free(receipt);
    return ticket;
}

void receipts_tell(ph_core* core,
                   struct records records,
                   ph_error error,
                   const struct event_detail* detail) {
    for (struct record record; core->receipts.table.count != 0 && next_record(&records, &record);) {
        const uint64_t ticket = receipt_remove(core, record.number);
        if (ticket != 0) {
            core_event_with(core,
                            &(ph_event){.kind = PH_ANSWER,
                                        .ticket = ticket,
                                        .error = error,
                                        .message = reason_for(core, error)},
                            detail);
        }
    }
}
