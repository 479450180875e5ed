/* SPDX-License-Identifier: BSD-3-Clause */
/* Lists, hash tables and timers whose members are parts of other structures. */
#pragma once

#include <assert.h>

#include "frames/frame.h"

#define CONTAINER_OF(pointer, type, member) \
    ((type*)(void*)((char*)(pointer)-offsetof(type, member)))

/* A member of a ring, or its head. All zero: a member that is in no list. */
struct link {
    struct link *next, *previous;
};

static inline void list_clear(struct link* head) {
    head->next = head->previous = head;
}

static inline bool list_is_empty(const struct link* head) {
    return head->next == head;
}

static inline bool is_listed(const struct link* link) {
    return link->next != NULL;
}

static inline void list_remove(struct link* link) {
    if (is_listed(link)) {
        link->next->previous = link->previous;
        link->previous->next = link->next;
        link->next = link->previous = NULL;
    }
}

/* Both of these take the member out of the list that it is in. */
static inline void list_prepend(struct link* head, struct link* link) {
    list_remove(link);
    *link = (struct link){head->next, head};
    head->next->previous = link;
    head->next = link;
}

static inline void list_append(struct link* head, struct link* link) {
    list_remove(link);
    list_prepend(head->previous, link);
}

/* NULL: the list is empty. */
static inline struct link* list_take(struct link* head) {
    struct link* const first = head->next;
    if (first == head) {
        return NULL;
    }
    head->next = first->next;
    head->next->previous = head;
    first->next = first->previous = NULL;
    return first;
}

/* Moves all members of `more` to the end. */
static inline void list_append_all(struct link* head, struct link* more) {
    for (struct link* at; (at = list_take(more)) != NULL;) {
        list_append(head, at);
    }
}

struct entry {
    struct entry* next;
    uint64_t hash;
};

/* All zero: empty. It grows if there is memory; else its chains get longer. */
struct table {
    struct entry** buckets;
    struct entry* only; /* while there are no buckets */
    unsigned bits;
    size_t count;
};

void table_add(struct table* table, struct entry* entry, uint64_t hash);
void table_remove(struct table* table, struct entry* entry);
/* The entry at which a search begins, for a prefetch. It may have another hash. */
const struct entry* table_first(const struct table* table, uint64_t hash);
/* The first entry with this hash; or the next one, after `previous`. */
struct entry* table_find(const struct table* table, uint64_t hash, const struct entry* previous);

static inline uint64_t hash_add(uint64_t hash, uint64_t value) {
    hash = (hash ^ value) * UINT64_C(0x9e3779b97f4a7c15);
    return (hash ^ hash >> 32) * UINT64_C(0xd6e8feb86659fd93);
}

/* For tables by tickets or message ids. Their hash is one to one, so nothing else is compared. */
static inline void table_add_number(struct table* table, struct entry* entry, uint64_t number) {
    table_add(table, entry, hash_add(0, number));
}

static inline struct entry* table_find_number(const struct table* table, uint64_t number) {
    return table_find(table, hash_add(0, number), NULL);
}

/* It only moves forward in the queue. If it fires too early, its owner sets it again. So a time
 * that moves back with each frame costs nothing. */
struct timer {
    uint64_t at;         /* NEVER: it is not set */
    size_t index;        /* in the heap */
    struct link in_line; /* instead of that */
    bool of_path;        /* else of a delivery */
};

/* Most timers are the deadlines of messages, and each is later than the one before. These stand in
 * a line, which costs no search. The others are in a heap. */
struct timers {
    struct link line; /* needs list_clear() */
    struct timer** heap;
    size_t count, members, size;
};

/* Reserves its place. False: no memory. */
bool timer_open(struct timers* timers, struct timer* timer);
void timer_close(struct timers* timers, struct timer* timer);
void timer_set(struct timers* timers, struct timer* timer, uint64_t at);
/* One that has fired, or NULL. */
struct timer* timers_take(struct timers* timers, uint64_t now);

uint64_t timers_first_at(const struct timers* timers);
