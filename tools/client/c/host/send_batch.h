/* SPDX-License-Identifier: BSD-3-Clause */
/* The GSO batches (trains) of one system call. posthaste-gate uses this too. */
#pragma once

#include <sys/uio.h>

#include "protocol/transport/train_layout.h"

enum {
    BATCH = 64, /* datagrams or trains */
    BATCH_DATAGRAMS = 4 * TRAIN_DATAGRAMS,
};

struct batch {
    unsigned count, datagrams;
    struct train train[BATCH];
    const uint8_t* datagram[BATCH_DATAGRAMS]; /* where each begins */
    bool shares;
};

static inline bool batch_is_full(const struct batch* batch) {
    return batch->count == BATCH || batch->datagrams == BATCH_DATAGRAMS;
}

/* `shares`: the router accepts shared datagrams. */
void batch_clear(struct batch* batch, bool shares);
void batch_begin_train(struct batch* batch, const uint8_t* frame, size_t bytes);
/* Adds the frame to the last train, if it fits. */
enum train_place batch_join_train(
    struct batch* batch, const uint8_t* frame, size_t bytes, bool pads_freely, bool has_gso);
/* Marks the shared datagrams of a train, and pads them. Returns the number of parts, which is at
 * most two per datagram. */
size_t batch_lay_out(const struct train* train,
                     const uint8_t* const* datagram,
                     bool shares,
                     struct iovec* part);
