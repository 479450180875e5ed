/* SPDX-License-Identifier: BSD-3-Clause */
/* A hash table with chains. */
#include <stdlib.h>

#include "protocol/base/containers.h"

enum { FIRST_BITS = 4 };

static struct entry** bucket_of(struct table* table, uint64_t hash) {
    return table->buckets != NULL ? &table->buckets[hash >> (64 - table->bits)] : &table->only;
}

static void put(struct table* table, struct entry* entry) {
    struct entry** const bucket = bucket_of(table, entry->hash);
    entry->next = *bucket;
    *bucket = entry;
}

static void grow(struct table* table) {
    struct table grown = {.bits = table->buckets != NULL ? table->bits + 1 : FIRST_BITS,
                          .count = table->count};
    grown.buckets = calloc((size_t)1 << grown.bits, sizeof(void*));
    if (grown.buckets == NULL) {
        return;
    }
    for (size_t i = 0; i < (size_t)1 << table->bits; ++i) {
        struct entry* at = table->buckets != NULL ? table->buckets[i] : table->only;
        for (struct entry* next = NULL; at != NULL; at = next) {
            next = at->next;
            put(&grown, at);
        }
    }
    free(table->buckets);
    *table = grown;
}

void table_add(struct table* table, struct entry* entry, uint64_t hash) {
    if (table->count >= (size_t)1 << table->bits) {
        grow(table);
    }
    entry->hash = hash;
    put(table, entry);
    ++table->count;
}

void table_remove(struct table* table, struct entry* entry) {
    struct entry** at = bucket_of(table, entry->hash);
    while (*at != entry) {
        assert(*at != NULL); /* else it is not in this table */
        at = &(*at)->next;
    }
    *at = entry->next;
    --table->count;
}

const struct entry* table_first(const struct table* table, uint64_t hash) {
    return *bucket_of((struct table*)table, hash);
}

struct entry* table_find(const struct table* table, uint64_t hash, const struct entry* previous) {
    struct entry* at = previous != NULL ? previous->next : *bucket_of((struct table*)table, hash);
    while (at != NULL && at->hash != hash) {
        at = at->next;
    }
    return at;
}
