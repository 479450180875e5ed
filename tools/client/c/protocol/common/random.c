/* SPDX-License-Identifier: BSD-3-Clause */
/* Random ids and times. */
#include "protocol/common/common.h"

static uint64_t rotated(uint64_t word, unsigned bits) {
    return word << bits | word >> (64 - bits);
}

static inline void sip_rounds(uint64_t v[4], unsigned rounds) {
    for (unsigned i = 0; i < rounds; ++i) {
        const uint64_t a = v[0] + v[1], b = rotated(v[1], 13) ^ a;
        const uint64_t c = v[2] + v[3], d = rotated(v[3], 16) ^ c;
        v[0] = rotated(a, 32) + d;
        v[1] = rotated(b, 17) ^ (c + b);
        v[2] = rotated(c + b, 32);
        v[3] = rotated(d, 21) ^ v[0];
    }
}

uint64_t siphash_word(const uint64_t key[2], uint64_t word) {
    const uint64_t blocks[] = {word, (uint64_t)sizeof word << 56};
    uint64_t v[] = {key[0] ^ UINT64_C(0x736f6d6570736575),
                    key[1] ^ UINT64_C(0x646f72616e646f6d),
                    key[0] ^ UINT64_C(0x6c7967656e657261),
                    key[1] ^ UINT64_C(0x7465646279746573)};
    for (unsigned i = 0; i < 2; ++i) {
        v[3] ^= blocks[i];
        sip_rounds(v, 2);
        v[0] ^= blocks[i];
    }
    v[2] ^= 0xff;
    sip_rounds(v, 4);
    return v[0] ^ v[1] ^ v[2] ^ v[3];
}

/* The operating system's random numbers are too slow to fetch for each frame, so they only give the
 * key of a SipHash that generates the ids. Very early in a boot there may be no random numbers yet;
 * the ids then still differ from each other. */
uint64_t random_id(ph_core* core) {
    if (!core->has_random_key) {
        core->has_random_key =
            identity_random(&core->identity, core->random_key, sizeof core->random_key);
    }
    return siphash_word(core->random_key, core->random_count++);
}

uint64_t next_ticket(ph_core* core) {
    const uint64_t ticket = core->coming_ticket;
    core->coming_ticket = (random_id(core) >> 2) + 1;
    return ticket;
}

uint64_t jitter(ph_core* core, uint64_t time) {
    return time - time * (random_id(core) % 256) / 1024;
}

uint64_t random_below(ph_core* core, uint64_t time) {
    return time * (random_id(core) % 1024) / 1024;
}
