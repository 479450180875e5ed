/* SPDX-License-Identifier: BSD-3-Clause */
/* The records of a pack. */
#pragma once

#include "frames/frame.h"

enum { OWN_IDS = 0x8000 }; /* in the length of a record, as in all those of a batch */

enum { RECORD_HEAD = 19 }; /* of such a record: its length, performative and ids */

/* One of the messages of a pack or of a delivery. */
struct record {
    uint64_t conversation, number;
    const uint8_t* data;
    size_t bytes;
    uint8_t performative;
};

/* Those that next_record() has not returned yet. */
struct records {
    struct record next; /* of a pack, its data are the head of the record */
    unsigned count;
    bool batched;
};

/* With its head. */
static inline size_t record_length(const uint8_t* head) {
    return (read16(head) & (OWN_IDS - 1U)) + ((read16(head) & OWN_IDS) != 0 ? RECORD_HEAD : 2U);
}

/* Those of a pack, up to the first one that is malformed. */
static inline unsigned count_records(const struct frame* frame) {
    unsigned count = 0;
    for (size_t at = 0; at + 2 <= frame->bytes; count += at <= frame->bytes ? 1 : 0) {
        at += record_length(frame->data + at);
    }
    return count;
}

/* False: there are no more. */
static inline bool next_record(struct records* records, struct record* record) {
    if (records->count == 0) {
        return false; /* a filler may follow */
    }
    --records->count;
    *record = records->next;
    if (records->batched) {
        const uint8_t* const head = record->data;
        const bool has_ids = (read16(head) & OWN_IDS) != 0;
        record->performative = has_ids ? head[2] : record->performative;
        record->conversation = has_ids ? read64(head + 3) : record->conversation;
        record->number = has_ids ? read64(head + 11) : record->number;
        record->data = head + (has_ids ? RECORD_HEAD : 2);
        record->bytes = read16(head) & (OWN_IDS - 1);
        records->next.data = record->data + record->bytes;
        ++records->next.number;
    }
    return true;
}
