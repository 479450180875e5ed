/* SPDX-License-Identifier: BSD-3-Clause */
/* A binary heap of timers. */
#include <stdlib.h>

#include "containers.h"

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
    return true;
}

static void place(struct timers* timers, struct timer* timer, size_t index) {
    timers->heap[index] = timer;
    timer->index = index;
}

/* Puts a timer into the free place at `index`, or where it belongs from there. */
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
    if (timer->at != NEVER) {
        struct timer* const last = timers->heap[--timers->count];
        if (last != timer) {
            sift(timers, last, timer->index);
        }
        timer->at = NEVER;
    }
}

void timer_close(struct timers* timers, struct timer* timer) {
    unset(timers, timer);
    --timers->members;
}

void timer_set(struct timers* timers, struct timer* timer, uint64_t at) {
    if (at < timer->at) {
        const size_t index = timer->at == NEVER ? timers->count++ : timer->index;
        timer->at = at;
        sift(timers, timer, index);
    }
}

struct timer* timers_take(struct timers* timers, uint64_t now) {
    if (timers->count == 0 || timers->heap[0]->at > now) {
        return NULL;
    }
    struct timer* const first = timers->heap[0];
    unset(timers, first);
    return first;
}
