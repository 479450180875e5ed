/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/send_batch.h"

#include "frames/frame.h"

void batch_clear(struct batch* batch, bool shares) {
    batch->count = batch->datagrams = 0;
    batch->shares = shares;
}

void batch_begin_train(struct batch* batch, const uint8_t* frame, size_t bytes) {
    batch->train[batch->count++] = train_of(frame, bytes);
    batch->datagram[batch->datagrams++] = frame;
}

enum train_place batch_join_train(
    struct batch* batch, const uint8_t* frame, size_t bytes, bool pads_freely, bool has_gso) {
    if (batch->count == 0) {
        return NOT_IN_TRAIN;
    }
    const enum sharing padding = pads_freely ? ANY_PADDING : LITTLE_PADDING;
    const enum train_place place = train_add(&batch->train[batch->count - 1],
                                             frame,
                                             bytes,
                                             batch->shares ? padding : NO_SHARING,
                                             has_gso);
    if (place == NEXT_DATAGRAM) {
        batch->datagram[batch->datagrams++] = frame;
    }
    return place;
}

size_t batch_lay_out(const struct train* train,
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
