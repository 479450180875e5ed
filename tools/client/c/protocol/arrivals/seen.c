/* SPDX-License-Identifier: BSD-3-Clause */
/* The seen table: hashes of recently received messages, for detecting duplicates. */
#include <stdlib.h>

#include "protocol/arrivals/arrivals.h"
#include "protocol/base/memory.h"

enum { SEEN_FIRST = 1 << 12, SEEN_MAX = 1 << 20 };

static const uint64_t kRemember = 5000 * MS;

static bool seen_in(const struct seen* seen, uint64_t hash) {
    for (size_t at = hash & (seen->size - 1); seen->size != 0 && seen->hash[at] != 0;
         at = (at + 1) & (seen->size - 1)) {
        if (seen->hash[at] == hash) {
            return true;
        }
    }
    return false;
}

static void seen_put(struct seen* seen, uint64_t hash) {
    size_t at = hash & (seen->size - 1);
    while (seen->hash[at] != 0) {
        at = (at + 1) & (seen->size - 1);
    }
    seen->hash[at] = hash;
    ++seen->count;
}

/* Adds the hash to seen[0]. When seen[0] is half full, its size doubles. But if it has reached the
 * age kRemember or the size SEEN_MAX, it replaces seen[1] instead, and an empty seen[0] starts. */
void seen_add(ph_core* core, uint64_t hash) {
    struct seen* const seen = core->arrivals.seen;
    if (seen[0].count * 2 >= seen[0].size) {
        const bool rotate = seen[0].size != 0 &&
                            (seen[0].size >= SEEN_MAX || core->now - seen[0].since >= kRemember);
        struct seen fresh = {.since = core->now, .size = seen[0].size};
        fresh.size = fresh.size == 0 ? SEEN_FIRST : rotate ? fresh.size : fresh.size * 2;
        fresh.hash = memory_for_table(fresh.size * sizeof *fresh.hash);
        if (fresh.hash == NULL) {
            return;
        }
        if (rotate) {
            free(seen[1].hash);
            seen[1] = seen[0];
        } else {
            for (size_t i = 0; i < seen[0].size; ++i) {
                if (seen[0].hash[i] != 0) {
                    seen_put(&fresh, seen[0].hash[i]);
                }
            }
            free(seen[0].hash);
        }
        seen[0] = fresh;
    }
    seen_put(&seen[0], hash);
}

void seen_prefetch_key(const ph_core* core, const struct frame* frame) {
    const uint64_t hash = hash_key(core, &frame->from, frame->conversation, frame->number);
    for (const struct seen* seen = core->arrivals.seen;
         seen != core->arrivals.seen + 2 && seen->size != 0;
         ++seen) {
        prefetch(&seen->hash[hash & (seen->size - 1)], sizeof hash);
    }
}

bool seen_before(const ph_core* core, uint64_t hash) {
    return seen_in(&core->arrivals.seen[0], hash) || seen_in(&core->arrivals.seen[1], hash);
}

void seen_prefetch(const ph_core* core, const uint8_t* datagram, size_t bytes) {
    struct frame frame;
    if (core->arrivals.seen[0].size > SEEN_FIRST && frame_read(&frame, datagram, bytes) &&
        (frame.flags & (ACKNOWLEDGE | FRAGMENT)) == ACKNOWLEDGE) {
        seen_prefetch_key(core, &frame);
    }
}
