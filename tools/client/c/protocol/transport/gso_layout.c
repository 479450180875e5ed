/* SPDX-License-Identifier: BSD-3-Clause */
#include "protocol/transport/gso_layout.h"

#include "frames/frame.h"

enum {
    /* Ethernet, IPv4 and UDP headers, which a frame saves by sharing a datagram. */
    OUTER_BYTES = 42,
    /* With LITTLE_PADDING, a GSO batch's padding may be 1/16 of its frames' bytes, plus the
     * OUTER_BYTES saved by each frame that shares a datagram. */
    PADDING_SHARE = 16,
    ETHERNET_MTU = 1500,
    /* Padding bytes that one more frame may add to a GSO batch of jumbo datagrams. Beyond this,
     * ANY_PADDING is treated as LITTLE_PADDING. */
    JUMBO_PADDING_MAX = 4096,
};

/* Two kinds of frame that never share a GSO batch: jumbo frames of the acknowledged protocol, and
 * standard-size frames that are never retransmitted. A network path may silently stop passing jumbo
 * datagrams, and the second kind would be lost for good along with them. */
enum { RELIABLE_JUMBO = 1, UNRELIABLE_STANDARD = 2 };

static unsigned size_kind_of(const uint8_t* frame, size_t bytes) {
    const bool is_reliable = (read16(frame + 8) & (ACKNOWLEDGE | REPORT)) != 0;
    if (bytes > ETHERNET_MTU) {
        return is_reliable ? RELIABLE_JUMBO : 0;
    }
    return is_reliable ? 0 : UNRELIABLE_STANDARD;
}

struct gso_batch gso_batch_of(const uint8_t* frame, size_t bytes) {
    return (struct gso_batch){
        frame, bytes, bytes, bytes, max_u64(bytes, DATAGRAM_MIN), 1, 1, size_kind_of(frame, bytes)};
}

/* Whether the frame may be in a GSO batch with others. A network link drops a whole GSO batch if
 * its datagrams are too long, so probes are sent alone, and so are frames for the router itself. */
static bool may_share(const uint8_t* datagram) {
    return datagram[3] == TYPE_MESSAGE && (read16(datagram + 8) & PROBE) == 0;
}

/* Whether the frame carries a packet of the posthaste-link tunnel. Such frames never share a
 * datagram: the tunnel detects a small path MTU by its short packets arriving while its long ones
 * do not. */
static bool is_of_link(const uint8_t* datagram) {
    return (datagram[4] == PROXY || datagram[4] == INFORM) &&
           read16(datagram + 8) == (EXTENDED | WANT_ERROR);
}

static size_t padding_of(const struct gso_batch* gso_batch) {
    return gso_batch_bytes(gso_batch) - gso_batch->bytes;
}

static bool is_allowed(const struct gso_batch* gso_batch, enum sharing sharing, bool has_gso) {
    const size_t saved = (size_t)(gso_batch->frames - gso_batch->datagrams) * OUTER_BYTES;
    const size_t little = sharing != NO_SHARING ? gso_batch->bytes / PADDING_SHARE + saved : 0;
    return gso_batch->datagrams <= (has_gso ? GSO_BATCH_DATAGRAMS : 1) &&
           gso_batch_bytes(gso_batch) <= GSO_BATCH_BYTES &&
           (sharing == ANY_PADDING || padding_of(gso_batch) <= little);
}

enum gso_batch_place gso_batch_add(struct gso_batch* gso_batch,
                                   const uint8_t* frame,
                                   size_t bytes,
                                   enum sharing sharing,
                                   bool has_gso) {
    sharing = is_of_link(frame) || is_of_link(gso_batch->first) ? NO_SHARING : sharing;
    const bool joins = sharing != NO_SHARING && gso_batch->last + bytes <= gso_batch->room;
    const size_t last = joins ? gso_batch->last + bytes : bytes;
    const struct gso_batch grown = {
        .first = gso_batch->first,
        .bytes = gso_batch->bytes + bytes,
        .each = max_u64(gso_batch->each, last),
        .last = last,
        .room = max_u64(gso_batch->room, bytes),
        .frames = gso_batch->frames + 1,
        .datagrams = gso_batch->datagrams + (joins ? 0 : 1),
        .size_kinds = gso_batch->size_kinds | size_kind_of(frame, bytes)};
    if (sharing == ANY_PADDING && grown.each > ETHERNET_MTU &&
        padding_of(&grown) - padding_of(gso_batch) > JUMBO_PADDING_MAX) {
        sharing = LITTLE_PADDING;
    }
    if (frame != gso_batch->first + gso_batch->bytes || !may_share(frame) ||
        !may_share(gso_batch->first) ||
        grown.size_kinds == (RELIABLE_JUMBO | UNRELIABLE_STANDARD) ||
        !is_allowed(&grown, sharing, has_gso)) {
        return NOT_IN_GSO_BATCH;
    }
    *gso_batch = grown;
    return joins ? SAME_DATAGRAM : NEXT_DATAGRAM;
}
