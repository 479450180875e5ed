/* SPDX-License-Identifier: BSD-3-Clause */
/* Intrusive lists, hash tables and timers: their nodes are embedded in other structures. */
#pragma once

#include <assert.h>

#include "frames/frame.h"

#define CONTAINER_OF(pointer, type, member) \
    ((type*)(void*)((char*)(pointer)-offsetof(type, member)))

/* A node or the head of a circular list. All zero: a node that is in no list. */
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

/* list_prepend() and list_append() first remove the node from any list that it is in. */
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

/* Removes and returns the first node. NULL if the list is empty. */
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

/* Moves all nodes of `more` to the end of `head`. */
static inline void list_append_all(struct link* head, struct link* more) {
    for (struct link* at; (at = list_take(more)) != NULL;) {
        list_append(head, at);
    }
}

struct entry {
    struct entry* next;
    uint64_t hash;
};

/* Chained hash table. All zero: empty. If there is no memory to grow, its chains get longer. */
struct table {
    struct entry** buckets;
    struct entry* only; /* the single chain while `buckets` is NULL */
    unsigned bits;
    size_t count;
};

void table_add(struct table* table, struct entry* entry, uint64_t hash);
void table_remove(struct table* table, struct entry* entry);
/* The first entry in the bucket for `hash`, or NULL. It may have another hash, so it serves only
 * for prefetching. */
const struct entry* table_first(const struct table* table, uint64_t hash);
/* The first entry with this hash; or the next one, after `previous`. */
struct entry* table_find(const struct table* table, uint64_t hash, const struct entry* previous);

static inline uint64_t hash_add(uint64_t hash, uint64_t value) {
    hash = (hash ^ value) * UINT64_C(0x9e3779b97f4a7c15);
    return (hash ^ hash >> 32) * UINT64_C(0xd6e8feb86659fd93);
}

/* Adds an entry whose key is a 64-bit number, such as a message id. Different numbers never have
 * the same hash, so a lookup needs no key comparison. */
static inline void table_add_number(struct table* table, struct entry* entry, uint64_t number) {
    table_add(table, entry, hash_add(0, number));
}

static inline struct entry* table_find_number(const struct table* table, uint64_t number) {
    return table_find(table, hash_add(0, number), NULL);
}

/* timer_set() only moves a timer to an earlier time. If a timer fires before its owner's current
 * deadline, the owner sets it again. So postponing a deadline on every frame costs nothing. */
struct timer {
    uint64_t at;           /* expiry time; NEVER if not set */
    size_t index;          /* position in timers.heap */
    struct link in_sorted; /* node in timers.sorted, if the timer is not in the heap */
    bool of_path;          /* the timer is embedded in a struct path; false: in a struct delivery */
};

/* A priority queue of timers. Most are message deadlines, each later than the one before. These are
 * appended to the list `sorted`, which costs no search. The others are in a heap. */
struct timers {
    struct link sorted; /* must be initialized with list_clear() */
    struct timer** heap;
    size_t count, members, size;
};

/* Reserves heap space for the timer, so that timer_set() cannot fail. False: no memory. */
bool timer_open(struct timers* timers, struct timer* timer);
void timer_close(struct timers* timers, struct timer* timer);
void timer_set(struct timers* timers, struct timer* timer, uint64_t at);
/* Unsets and returns the earliest expired timer, or NULL. */
struct timer* timers_take(struct timers* timers, uint64_t now);

uint64_t timers_first_at(const struct timers* timers);
