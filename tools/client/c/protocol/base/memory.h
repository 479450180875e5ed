/* SPDX-License-Identifier: BSD-3-Clause */
/* Memory for messages, in place of malloc() and free(). Any thread may call these. */
#pragma once

#include <stddef.h>

void* memory_take(size_t bytes);
void memory_return(void* piece);
/* The bytes that a result of memory_take() occupies, including allocation headers. */
size_t memory_size(const void* piece);
/* Zeroed memory for a table with random access, in huge pages where possible to avoid TLB misses.
 * Release it with free(). */
void* memory_for_table(size_t bytes);
/* Frees all memory that memory_return() has cached. */
void memory_release(void);

/* GCC treats a function that only prefetches as having no effect, and removes calls to it. The
 * empty asm statement prevents that. */
static inline void prefetch(const void* first, size_t bytes) {
    for (size_t at = 0; at < bytes; at += 64) {
        __builtin_prefetch((const char*)first + at);
    }
    __asm__ volatile("");
}
