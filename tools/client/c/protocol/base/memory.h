/* SPDX-License-Identifier: BSD-3-Clause */
/* Memory for messages, in place of malloc() and free(). Any thread may call these. */
#pragma once

#include <stddef.h>

void* memory_take(size_t bytes);
void memory_return(void* piece);
/* What a piece really takes, with the heads before it. */
size_t memory_size(const void* piece);
/* Zeros that are read at random. Huge pages spare the processor a search for each. For free(). */
void* memory_for_table(size_t bytes);
/* Frees the pieces that are kept. */
void memory_release(void);

/* GCC takes a function that only prefetches for one without effect, and removes its calls. The
 * empty statement prevents that. */
static inline void prefetch(const void* first, size_t bytes) {
    for (size_t at = 0; at < bytes; at += 64) {
        __builtin_prefetch((const char*)first + at);
    }
    __asm__ volatile("");
}
