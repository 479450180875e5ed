/* SPDX-License-Identifier: BSD-3-Clause */
/* Timers in a sorted list and in a binary heap. */
#include <stdlib.h>

#include "protocol/base/containers.h"

bool timer_open(struct timers* timers, struct timer* timer) {
    if (timers->members == timers->size) {
        const size_t size = 2 * timers->size + 16;
        struct timer** const grown = realloc(timers->heap, size * sizeof(void*));
        if (grown == NULL) {
            return false;
        }
        timers->heap = grown;
        timers->size = size;
    }
    ++timers->members;
    timer->at = NEVER;
    timer->in_sorted = (struct link){NULL, NULL};
    return true;
}

static void place(struct timers* timers, struct timer* timer, size_t index) {
    timers->heap[index] = timer;
    timer->index = index;
}

/* Puts a timer into the heap's hole at `index`, and sifts it up or down from there. */
static void sift(struct timers* timers, struct timer* timer, size_t index) {
    struct timer** const heap = timers->heap;
    for (; index != 0 && heap[(index - 1) / 2]->at > timer->at; index = (index - 1) / 2) {
        place(timers, heap[(index - 1) / 2], index);
    }
    for (size_t child = 2 * index + 1; child < timers->count; child = 2 * index + 1) {
        child += child + 1 < timers->count && heap[child + 1]->at < heap[child]->at ? 1 : 0;
        if (heap[child]->at >= timer->at) {
            break;
        }
        place(timers, heap[child], index);
        index = child;
    }
    place(timers, timer, index);
}

static void unset(struct timers* timers, struct timer* timer) {
    if (is_listed(&timer->in_sorted)) {
        list_remove(&timer->in_sorted);
    } else if (timer->at != NEVER) {
        struct timer* const last = timers->heap[--timers->count];
        if (last != timer) {
            sift(timers, last, timer->index);
        }
    }
    timer->at = NEVER;
}

void timer_close(struct timers* timers, struct timer* timer) {
    assert(timers->members != 0);
    unset(timers, timer);
    --timers->members;
}

static struct timer* in_sorted(const struct link* link) {
    return CONTAINER_OF(link, struct timer, in_sorted);
}

void timer_set(struct timers* timers, struct timer* timer, uint64_t at) {
    if (at >= timer->at) {
        return;
    }
    const bool in_heap = timer->at != NEVER && !is_listed(&timer->in_sorted);
    list_remove(&timer->in_sorted);
    timer->at = at;
    if (!in_heap &&
        (list_is_empty(&timers->sorted) || in_sorted(timers->sorted.previous)->at <= at)) {
        list_append(&timers->sorted, &timer->in_sorted);
    } else {
        assert(in_heap ? timers->heap[timer->index] == timer : timers->count < timers->members);
        sift(timers, timer, in_heap ? timer->index : timers->count++);
    }
}

/* The earliest timer, or NULL if none is set. */
static struct timer* first_of(const struct timers* timers) {
    struct timer* const front =
        list_is_empty(&timers->sorted) ? NULL : in_sorted(timers->sorted.next);
    return timers->count != 0 && (front == NULL || timers->heap[0]->at < front->at)
               ? timers->heap[0]
               : front;
}

struct timer* timers_take(struct timers* timers, uint64_t now) {
    struct timer* const first = first_of(timers);
    if (first == NULL || first->at > now) {
        return NULL;
    }
    unset(timers, first);
    return first;
}

uint64_t timers_first_at(const struct timers* timers) {
    const struct timer* const first = first_of(timers);
    return first != NULL ? first->at : NEVER;
}
