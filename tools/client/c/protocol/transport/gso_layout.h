/* SPDX-License-Identifier: BSD-3-Clause */
/* Arranges frames into the datagrams of a GSO batch (train). posthaste-gate uses this too. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    GSO_BATCH_DATAGRAMS = 64, /* UDP_MAX_SEGMENTS of Linux before 6.9 */
    GSO_BATCH_BYTES = 65000,
};

enum sharing { NO_SHARING, LITTLE_PADDING, ANY_PADDING };

/* Frames that lie one behind the other, and leave as one. */
struct gso_batch {
    const uint8_t* first;
    size_t bytes; /* of the frames */
    size_t each;  /* the longest datagram; all but the last are padded to it */
    size_t last;
    size_t room; /* in a datagram: that of the longest frame, so sharing needs no MTU of its own */
    unsigned frames, datagrams;
    unsigned size_kinds; /* of its frames; see size_kind_of() */
};

enum gso_batch_place { NOT_IN_GSO_BATCH, SAME_DATAGRAM, NEXT_DATAGRAM };

struct gso_batch gso_batch_of(const uint8_t* frame, size_t bytes);

/* With the padding. */
static inline size_t gso_batch_bytes(const struct gso_batch* gso_batch) {
    return (gso_batch->datagrams - 1) * gso_batch->each + gso_batch->last;
}

/* Adds the frame that follows a train. Without GSO, a train has only one datagram. */
enum gso_batch_place gso_batch_add(struct gso_batch* gso_batch,
                                   const uint8_t* frame,
                                   size_t bytes,
                                   enum sharing sharing,
                                   bool has_gso);
