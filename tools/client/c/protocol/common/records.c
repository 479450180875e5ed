/* SPDX-License-Identifier: BSD-3-Clause */
/* Goes through the messages of a pack that this agent has made. */
#include "protocol/common/common.h"

enum { OWN_IDS = 0x8000 }; /* in the length of a record */

bool next_record(struct records* records, struct record* record) {
    if (records->count == 0) {
        return false; /* a filler may follow */
    }
    --records->count;
    *record = records->next;
    if (records->packed) {
        const uint8_t* const head = record->data;
        const bool has_ids = (read16(head) & OWN_IDS) != 0;
        record->conversation = has_ids ? read64(head + 3) : record->conversation;
        record->number = has_ids ? read64(head + 11) : record->number;
        record->data = head + (has_ids ? RECORD_HEAD : 2);
        record->bytes = read16(head) & (OWN_IDS - 1);
        records->next.data = record->data + record->bytes;
        ++records->next.number;
    }
    return true;
}
