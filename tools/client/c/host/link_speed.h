/* SPDX-License-Identifier: BSD-3-Clause */
/* Tells whether the way to the router is so fast that system calls cost more than padding. Only a
 * sender that pads can reach such a rate, so a busy one tries it twice a second. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* All zero: nothing was sent. */
struct link_speed {
    size_t sent; /* in this period */
    uint64_t period_ends;
    uint64_t pads_until, trial_at;
};

/* Before the bytes are given to this socket. */
void link_speed_count(struct link_speed* speed, int fd, size_t bytes, uint64_t now);
