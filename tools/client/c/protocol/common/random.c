/* SPDX-License-Identifier: BSD-3-Clause */
/* Random ids and times. */
#include "protocol/common/common.h"

uint64_t random_id(ph_core* core) {
    const unsigned size = sizeof core->random / sizeof *core->random;
    if (core->random_left == 0) {
        if (!identity_random(&core->identity, core->random, sizeof core->random)) {
            return hash_add(0, ++core->own); /* a very early boot; it is unique all the same */
        }
        core->random_left = size;
    }
    return core->random[--core->random_left];
}

uint64_t next_ticket(ph_core* core) {
    const uint64_t ticket = core->coming_ticket;
    core->coming_ticket = (random_id(core) >> 2) + 1;
    return ticket;
}

uint64_t jitter(ph_core* core, uint64_t time) {
    return time - time * (random_id(core) % 256) / 1024;
}

uint64_t share_of(ph_core* core, uint64_t time) {
    return time * (random_id(core) % 1024) / 1024;
}
