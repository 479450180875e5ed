/* SPDX-License-Identifier: BSD-3-Clause */
/* Cuts a received datagram, or a train of them, into frames. A shared datagram has several, and
 * perhaps zeros behind them. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct datagrams {
    const uint8_t *at, *end;
    const uint8_t* datagram_end;
    size_t each; /* bytes of each datagram but the last */
    bool is_shared;
};

struct datagrams datagrams_of(const uint8_t* first, size_t bytes, size_t each);
bool has_frames(const struct datagrams* all);
/* Returns its length. The rest of a datagram counts as one frame if it has no right length. */
size_t next_frame(struct datagrams* all, const uint8_t** frame);
