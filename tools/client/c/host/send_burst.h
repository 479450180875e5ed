/* SPDX-License-Identifier: BSD-3-Clause */
/* The GSO batches of one send system call. posthaste-gate uses this too. */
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

/* Empties the burst. `shares`: the router accepts shared datagrams, which hold several frames or
 * padding. */
void tx_burst_clear(struct tx_burst* burst, bool shares);
void tx_burst_begin_gso(struct tx_burst* burst, const uint8_t* frame, size_t bytes);
/* Adds the frame to the last GSO batch, if it fits. */
enum gso_batch_place tx_burst_join_gso(
    struct tx_burst* burst, const uint8_t* frame, size_t bytes, bool pads_freely, bool has_gso);
/* Fills `part` with the iovecs of a GSO batch, padding its datagrams to equal length. With
 * `shares`, sets the flag SHARED in the datagrams of a batch that has several frames. Returns the
 * number of iovecs, at most two per datagram. */
size_t tx_burst_lay_out(const struct gso_batch* gso_batch,
                        const uint8_t* const* datagram,
                        bool shares,
                        struct iovec* part);
