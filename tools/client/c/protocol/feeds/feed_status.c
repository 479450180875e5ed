/* SPDX-License-Identifier: BSD-3-Clause */
/* The status frames with which the sender of a feed asks a provider for a report. */
#include "protocol/common/common.h"
#include "protocol/feeds/feeds.h"

/* `status` has start, floor, top and stamp. */
static void send_status(ph_core* core,
                        const struct feed* feed,
                        const struct member* member,
                        const uint64_t status[4],
                        unsigned size) {
    if (!may_listen(feed, member)) {
        return;
    }
    uint8_t tlvs[TLVS_MAX];
    uint8_t* at = begin_tlv(tlvs + write_name(&feed->to, tlvs), TLV_STATUS, STATUS_BYTES);
    at = write64(write64(write64(at, status[0]), status[1]), status[2]);
    at = write32(at, (uint32_t)status[3]);
    at = write16(at, (uint16_t)size);
    if (is_crowd(feed)) { /* the frames before the first list could not tell the member so */
        at = write_pacing(at, 0, audience_size(feed));
    }
    const size_t tlv_bytes = (size_t)(at - tlvs);
    const size_t header = header_length(core, tlv_bytes);
    const struct frame frame = {.to = member->id,
                                .conversation = feed->conversation,
                                .number = message_id_at(feed, 0),
                                .flags = EXTENDED | PART | PROBE,
                                .type = TYPE_MESSAGE,
                                .performative = INFORM,
                                .priority = feed->priority,
                                .tlvs = tlvs,
                                .tlv_bytes = tlv_bytes,
                                .bytes = size > header ? size - header : 0};
    output_frame(core, &frame);
}

void status_ask(ph_core* core,
                const struct feed* feed,
                const struct member* member,
                unsigned size) {
    /* The status may overtake the last frames in a router. */
    const uint64_t top =
        start_of_frame(feed, history_frame_since(feed, core->now + 1 - earlier(core->now, MS)));
    /* A new process with its id inherits its position, but must not inherit its losses. */
    const bool has_start = member->standing != UNHEARD && !member->is_placing &&
                           (member->wants_start || member->next >= floor_of(feed));
    const uint64_t start = has_start ? member->next : NEVER;
    send_status(
        core, feed, member, (uint64_t[]){start, floor_of(feed), top, stamp_of(core->now)}, size);
}

void status_end(ph_core* core, const struct feed* feed, const struct member* member) {
    const uint64_t end = position_of(feed->messages);
    if ((member->standing == KEEPS_UP || member->standing == LEFT_BEHIND) && member->next < end) {
        send_status(core, feed, member, (uint64_t[]){member->next, end, end, 0}, 0);
    } else if (member->standing == UNHEARD && member->is_original) {
        send_status(core, feed, member, (uint64_t[]){0, end, end, 0}, 0);
    }
}
