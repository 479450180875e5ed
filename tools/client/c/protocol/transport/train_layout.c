/* SPDX-License-Identifier: BSD-3-Clause */
#include "protocol/transport/train_layout.h"

#include "frames/frame.h"

enum {
    OUTER_BYTES = 42, /* that a frame saves by sharing a datagram */
    PADDING_SHARE = 16,
    ETHERNET_MTU = 1500,
    JUMBO_PADDING_MAX = 4096, /* that one frame may add to a batch of jumbo datagrams */
};

/* A path may silently stop passing jumbo datagrams. Frames that nobody retransmits must then not
 * be lost with them, so no batch has both kinds. */
enum { RELIABLE_JUMBO = 1, UNRELIABLE_STANDARD = 2 };

static unsigned size_kind_of(const uint8_t* frame, size_t bytes) {
    const bool is_reliable = (read16(frame + 8) & (ACKNOWLEDGE | REPORT)) != 0;
    if (bytes > ETHERNET_MTU) {
        return is_reliable ? RELIABLE_JUMBO : 0;
    }
    return is_reliable ? 0 : UNRELIABLE_STANDARD;
}

struct train train_of(const uint8_t* frame, size_t bytes) {
    return (struct train){
        frame, bytes, bytes, bytes, max_u64(bytes, DATAGRAM_MIN), 1, 1, size_kind_of(frame, bytes)};
}

/* A link drops a train as a whole if its datagrams are too long. So the probes for sizes leave
 * alone, and so do the frames for the router. */
static bool may_share(const uint8_t* datagram) {
    return datagram[3] == TYPE_MESSAGE && (read16(datagram + 8) & PROBE) == 0;
}

/* The link finds a narrow path by short packets that arrive beside long ones that do not. */
static bool is_of_link(const uint8_t* datagram) {
    return (datagram[4] == PROXY || datagram[4] == INFORM) &&
           read16(datagram + 8) == (EXTENDED | WANT_ERROR);
}

static size_t padding_of(const struct train* train) {
    return train_bytes(train) - train->bytes;
}

static bool is_allowed(const struct train* train, enum sharing sharing, bool has_gso) {
    const size_t saved = (size_t)(train->frames - train->datagrams) * OUTER_BYTES;
    const size_t little = sharing != NO_SHARING ? train->bytes / PADDING_SHARE + saved : 0;
    return train->datagrams <= (has_gso ? TRAIN_DATAGRAMS : 1) &&
           train_bytes(train) <= TRAIN_BYTES &&
           (sharing == ANY_PADDING || padding_of(train) <= little);
}

enum train_place train_add(
    struct train* train, const uint8_t* frame, size_t bytes, enum sharing sharing, bool has_gso) {
    sharing = is_of_link(frame) || is_of_link(train->first) ? NO_SHARING : sharing;
    const bool joins = sharing != NO_SHARING && train->last + bytes <= train->room;
    const size_t last = joins ? train->last + bytes : bytes;
    const struct train grown = {.first = train->first,
                                .bytes = train->bytes + bytes,
                                .each = max_u64(train->each, last),
                                .last = last,
                                .room = max_u64(train->room, bytes),
                                .frames = train->frames + 1,
                                .datagrams = train->datagrams + (joins ? 0 : 1),
                                .size_kinds = train->size_kinds | size_kind_of(frame, bytes)};
    if (sharing == ANY_PADDING && grown.each > ETHERNET_MTU &&
        padding_of(&grown) - padding_of(train) > JUMBO_PADDING_MAX) {
        sharing = LITTLE_PADDING;
    }
    if (frame != train->first + train->bytes || !may_share(frame) || !may_share(train->first) ||
        grown.size_kinds == (RELIABLE_JUMBO | UNRELIABLE_STANDARD) ||
        !is_allowed(&grown, sharing, has_gso)) {
        return NOT_IN_TRAIN;
    }
    *train = grown;
    return joins ? SAME_DATAGRAM : NEXT_DATAGRAM;
}
