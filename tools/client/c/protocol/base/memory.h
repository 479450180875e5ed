/* SPDX-License-Identifier: BSD-3-Clause */
/* Memory for messages, in place of malloc() and free(). Any thread may call these. */
#pragma once

#include <stddef.h>

void* memory_take(size_t bytes);
void memory_return(void* piece);
/* The bytes that a piece really occupies, including allocation headers. */
size_t memory_size(const void* piece);
/* Zeroed memory for a table with random access, in huge pages where possible to avoid TLB misses.
 * Release it with free(). */
void* memory_for_table(size_t bytes);
/* Frees all cached pieces. */
void memory_release(void);

/* GCC takes a function that only prefetches for one without effect, and removes its calls. The
 * empty statement prevents that. */
static inline void prefetch(const void* first, size_t bytes) {
    for (size_t at = 0; at < bytes; at += 64) {
        __builtin_prefetch((const char*)first + at);
    }
    __asm__ volatile("");
}
