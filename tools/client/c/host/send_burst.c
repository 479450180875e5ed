/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/send_burst.h"

#include "frames/frame.h"

void tx_burst_clear(struct tx_burst* burst, bool shares) {
    burst->count = burst->datagrams = 0;
    burst->shares = shares;
}

void tx_burst_begin_gso(struct tx_burst* burst, const uint8_t* frame, size_t bytes) {
    burst->gso_batch[burst->count++] = gso_batch_of(frame, bytes);
    burst->datagram[burst->datagrams++] = frame;
}

enum gso_batch_place tx_burst_join_gso(
    struct tx_burst* burst, const uint8_t* frame, size_t bytes, bool pads_freely, bool has_gso) {
    if (burst->count == 0) {
        return NOT_IN_GSO_BATCH;
    }
    const enum sharing padding = pads_freely ? ANY_PADDING : LITTLE_PADDING;
    const enum gso_batch_place place = gso_batch_add(&burst->gso_batch[burst->count - 1],
                                                     frame,
                                                     bytes,
                                                     burst->shares ? padding : NO_SHARING,
                                                     has_gso);
    if (place == NEXT_DATAGRAM) {
        burst->datagram[burst->datagrams++] = frame;
    }
    return place;
}

size_t tx_burst_lay_out(const struct gso_batch* gso_batch,
                        const uint8_t* const* datagram,
                        bool shares,
                        struct iovec* part) {
    /* Source of the padding bytes. Padding can be this long because posthaste-gate also uses this
     * code, and its clients choose their own frame lengths. */
    static uint8_t zeros[GSO_BATCH_BYTES];
    size_t parts = 0;
    const uint8_t* from = gso_batch->first;
    for (unsigned i = 0; i < gso_batch->datagrams; ++i) {
        if (shares && gso_batch->frames > 1) {
            ((uint8_t*)datagram[i])[6] |= SHARED;
        }
        const size_t before = i != 0 ? (size_t)(datagram[i] - datagram[i - 1]) : gso_batch->each;
        if (before != gso_batch->each) {
            part[parts++] = (struct iovec){(void*)from, (size_t)(datagram[i] - from)};
            part[parts++] = (struct iovec){zeros, gso_batch->each - before};
            from = datagram[i];
        }
    }
    part[parts] = (struct iovec){(void*)from, (size_t)(gso_batch->first + gso_batch->bytes - from)};
    return parts + 1;
}
