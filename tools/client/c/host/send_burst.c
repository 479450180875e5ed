/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/send_burst.h"

#include "frames/frame.h"

void tx_burst_clear(struct tx_burst* burst, bool shares) {
    burst->count = burst->datagrams = 0;
    burst->shares = shares;
}

void tx_burst_begin_gso(struct tx_burst* burst, const uint8_t* frame, size_t bytes) {
    burst->train[burst->count++] = train_of(frame, bytes);
    burst->datagram[burst->datagrams++] = frame;
}

enum train_place tx_burst_join_gso(
    struct tx_burst* burst, const uint8_t* frame, size_t bytes, bool pads_freely, bool has_gso) {
    if (burst->count == 0) {
        return NOT_IN_TRAIN;
    }
    const enum sharing padding = pads_freely ? ANY_PADDING : LITTLE_PADDING;
    const enum train_place place = train_add(&burst->train[burst->count - 1],
                                             frame,
                                             bytes,
                                             burst->shares ? padding : NO_SHARING,
                                             has_gso);
    if (place == NEXT_DATAGRAM) {
        burst->datagram[burst->datagrams++] = frame;
    }
    return place;
}

size_t tx_burst_lay_out(const struct train* train,
                        const uint8_t* const* datagram,
                        bool shares,
                        struct iovec* part) {
    static uint8_t zeros[TRAIN_BYTES]; /* a client of the gate chooses the frame lengths */
    size_t parts = 0;
    const uint8_t* from = train->first;
    for (unsigned i = 0; i < train->datagrams; ++i) {
        if (shares && train->frames > 1) {
            ((uint8_t*)datagram[i])[6] |= SHARED;
        }
        const size_t before = i != 0 ? (size_t)(datagram[i] - datagram[i - 1]) : train->each;
        if (before != train->each) {
            part[parts++] = (struct iovec){(void*)from, (size_t)(datagram[i] - from)};
            part[parts++] = (struct iovec){zeros, train->each - before};
            from = datagram[i];
        }
    }
    part[parts] = (struct iovec){(void*)from, (size_t)(train->first + train->bytes - from)};
    return parts + 1;
}
