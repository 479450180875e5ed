/* SPDX-License-Identifier: BSD-3-Clause */
/* Memory for the data of messages. malloc() gives long pieces back to the kernel, and the page
 * faults of the next one cost more than all its copies. So the process keeps a few of them. */
#include <malloc.h>
#include <stdlib.h>

#include "internal.h"

enum { SPARES = 4, SPARE_MIN = 48 << 10, SPARE_MAX = 4 << 20 };

static void* _Atomic spare[SPARES];

void* memory_take(size_t bytes) {
    for (unsigned i = 0; bytes >= SPARE_MIN && bytes <= SPARE_MAX && i < SPARES; ++i) {
        void* const piece = atomic_exchange(&spare[i], NULL);
        const size_t size = malloc_usable_size(piece);
        if (size >= bytes && size / 2 <= bytes) {
            return piece;
        }
        free(atomic_exchange(&spare[i], piece));
    }
    return malloc(bytes);
}

/* The oldest one gives way. */
void memory_return(void* piece) {
    const size_t size = malloc_usable_size(piece);
    for (unsigned i = 0; size >= SPARE_MIN && size <= SPARE_MAX && piece != NULL && i < SPARES;
         ++i) {
        piece = atomic_exchange(&spare[i], piece);
    }
    free(piece);
}

void memory_release(void) {
    for (unsigned i = 0; i < SPARES; ++i) {
        free(atomic_exchange(&spare[i], NULL));
    }
}
