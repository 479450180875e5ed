/* SPDX-License-Identifier: BSD-3-Clause */
/* Collects frames into the GSO batches of one send system call. posthaste-gate uses this too. */
#pragma once

#include <sys/uio.h>

#include "protocol/transport/gso_layout.h"

enum {
    TX_BURST = 64, /* GSO batches or single datagrams per system call */
    TX_BURST_DATAGRAMS = 4 * GSO_BATCH_DATAGRAMS,
};

struct tx_burst {
    unsigned count, datagrams;
    struct gso_batch gso_batch[TX_BURST];
    const uint8_t* datagram[TX_BURST_DATAGRAMS]; /* start of each datagram */
    bool shares;
};

static inline bool tx_burst_is_full(const struct tx_burst* burst) {
    return burst->count == TX_BURST || burst->datagrams == TX_BURST_DATAGRAMS;
}

/* Empties the burst. `shares`: the receiver accepts datagrams that hold several frames or
 * padding. */
void tx_burst_clear(struct tx_burst* burst, bool shares);
void tx_burst_begin_gso(struct tx_burst* burst, const uint8_t* frame, size_t bytes);
/* Adds the frame to the burst's last GSO batch. Returns NOT_IN_GSO_BATCH if it does not fit.
 * `pads_freely`: any amount of padding is allowed, instead of only a little. */
enum gso_batch_place tx_burst_join_gso(
    struct tx_burst* burst, const uint8_t* frame, size_t bytes, bool pads_freely, bool has_gso);
/* Fills `part` with the iovecs of a GSO batch, padding its datagrams to equal length. If `shares`
 * is set and the batch has several frames, sets the header flag SHARED in each datagram's first
 * frame, which says that frames or padding may follow it. Returns the number of iovecs, at most two
 * per datagram. */
size_t tx_burst_lay_out(const struct gso_batch* gso_batch,
                        const uint8_t* const* datagram,
                        bool shares,
                        struct iovec* part);
