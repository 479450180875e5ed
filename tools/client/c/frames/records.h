/* SPDX-License-Identifier: BSD-3-Clause */
/* Iterates over the records of a batch: a frame whose payload holds several messages, one in each
 * record. */
#pragma once

#include "frames/frame.h"

/* Bit in a record's length field: the record has its own performative, conversation id and message
 * id. All records of a batch to a capability have it. */
enum { OWN_IDS = 0x8000 };

/* The bytes before the data of an OWN_IDS record: its length, performative and ids. */
enum { RECORD_HEAD = 19 };

/* One message of a batch, or the only message of a frame that is not a batch. */
struct record {
    uint64_t conversation, number;
    const uint8_t* data;
    size_t bytes;
    uint8_t performative;
};

/* An iterator over the records that next_record() has not returned yet. */
struct records {
    struct record next; /* if `batched`, next.data points to the record's length field */
    unsigned count;
    bool batched;
};

/* The total length in bytes of the record that begins at `head`, including its length field. */
static inline size_t record_length(const uint8_t* head) {
    return (read16(head) & (OWN_IDS - 1U)) + ((read16(head) & OWN_IDS) != 0 ? RECORD_HEAD : 2U);
}

/* Counts the records of a batch, up to the first one that is truncated. */
static inline unsigned count_records(const struct frame* frame) {
    unsigned count = 0;
    for (size_t at = 0; at + 2 <= frame->bytes; count += at <= frame->bytes ? 1 : 0) {
        at += record_length(frame->data + at);
    }
    return count;
}

/* Stores the next record in `record`. Returns false if there are no more. */
static inline bool next_record(struct records* records, struct record* record) {
    if (records->count == 0) {
        return false; /* padding may follow the last record */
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
