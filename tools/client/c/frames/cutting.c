/* SPDX-License-Identifier: BSD-3-Clause */
#include "frames/cutting.h"

#include "frames/frame.h"

struct datagrams datagrams_of(const uint8_t* first, size_t bytes, size_t each) {
    return (struct datagrams){first, first + bytes, first, each, false};
}

bool has_frames(const struct datagrams* all) {
    return all->at != all->end;
}

size_t next_frame(struct datagrams* all, const uint8_t** frame) {
    const uint8_t* const at = *frame = all->at;
    if (at == all->datagram_end) {
        all->datagram_end += min_u64(all->each, (size_t)(all->end - at));
        all->is_shared = all->datagram_end - at >= HEADER && (at[6] & SHARED) != 0 &&
                         read16(at) == 0x5048 && at[2] >> 4 == 1;
    }
    const size_t rest = (size_t)(all->datagram_end - at);
    const bool has_length = all->is_shared && rest > HEADER && (at[2] & 15) * 16 >= HEADER;
    const size_t bytes = has_length ? min_u64(datagram_length(at), rest) : rest;
    all->at = bytes < rest && at[bytes] != 0 ? at + bytes : all->datagram_end;
    return bytes;
}
