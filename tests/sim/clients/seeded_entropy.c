/* SPDX-License-Identifier: BSD-3-Clause */
/* What the simulation adds to the C library: the same random numbers for the same seed. */
#include <stdint.h>
#include <unistd.h>

static uint64_t state;

__attribute__((visibility("default"))) void seed_entropy(uint64_t seed);

void seed_entropy(uint64_t seed) {
    state = seed;
}

/* The build gives the library's calls of getentropy() this function. */
int getentropy(void* buffer, size_t length) {
    for (size_t i = 0; i < length; ++i) {
        state = state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
        ((uint8_t*)buffer)[i] = (uint8_t)(state >> 56);
    }
    return 0;
}
