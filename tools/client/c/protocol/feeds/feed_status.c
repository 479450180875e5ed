/* SPDX-License-Identifier: BSD-3-Clause */
/* Schedules and sends the status frames with which a publisher polls a subscriber for an ACK. */
#include "protocol/common/common.h"
#include "protocol/feeds/feeds.h"

static uint64_t status_time(ph_core* core,
                            const struct feed* feed,
                            const struct member* member,
                            enum status_reason reason) {
    const uint64_t now = core->now;
    switch (reason) {
        case STATUS_NEW_MEMBER:
            return now;
        case STATUS_AFTER_PROGRESS:
            return now + MS;
        case STATUS_RETRY:
            return now + member->wait + queueing_delay(core);
        /* The poll budget is used up. A random wait gives each subscriber the same chance at it. */
        case STATUS_OVER_BUDGET:
            return now + MS + random_below(core, POLL_MAX_MS * MS);
        case STATUS_GAP_AWAITED:
            return now + response_time(core, feed, member);
        case STATUS_LAZY:
            return now + response_time(core, feed, member) + LAZY_MS * MS;
        case STATUS_AFTER_SUSPECT:
            return now + ROUND_WAIT_MS * MS;
        case STATUS_ENDS_PACED:
            return member->repaired_at + (uint64_t)pacer_rtt(core, &feed->paced);
        case STATUS_RETRY_OF_ROUND:
            break;
    }
    /* Many retransmissions in a row may overflow a queue, which then drops the poll that follows
     * them. In that case, retry the poll sooner. */
    const bool is_at_risk = member->retransmits >= FEED_WINDOW_MIN && !is_congested(core);
    return now + (is_at_risk ? ROUND_WAIT_MS : QUIET_MS) * MS + 2 * member->rtt +
           queueing_delay(core);
}

void status_plan(ph_core* core,
                 const struct feed* feed,
                 struct member* member,
                 enum status_reason reason) {
    member->ask_at = status_time(core, feed, member, reason);
}

/* `status` holds the fields of TLV_STATUS: the subscriber's start position (NEVER: not stated), the
 * oldest position that can be retransmitted, the end of the sent data, and the timestamp to echo.
 * `size`: datagram size to pad to, or 0. */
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
    /* State the number of subscribers, by which they spread their ACKs over time. Frames sent
     * before the publisher had a subscriber list did not carry it. */
    if (is_large_fan_out(feed)) {
        at = write_pacing(at, 0, subscriber_count(feed));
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
    /* `top` tells the subscriber how far the feed has been sent. It omits the frames of the last
     * millisecond, which this status frame may overtake in a router. */
    const uint64_t top =
        start_of_frame(feed, history_frame_since(feed, core->now + 1 - min_u64(core->now, MS)));
    /* State `member->next` as the start position only if it can still be retransmitted, or the
     * subscriber has asked for a start. A restarted subscriber would otherwise adopt its old
     * process's position, and count the messages that the old process lost as missed. */
    const bool has_start = member->state != UNCONFIRMED && !member->is_placing &&
                           (member->wants_start || member->next >= floor_of(feed));
    const uint64_t start = has_start ? member->next : NEVER;
    send_status(
        core, feed, member, (uint64_t[]){start, floor_of(feed), top, stamp_of(core->now)}, size);
}

void status_end(ph_core* core, const struct feed* feed, const struct member* member) {
    const uint64_t end = position_of(feed->messages);
    if ((member->state == KEEPS_UP || member->state == LEFT_BEHIND) && member->next < end) {
        send_status(core, feed, member, (uint64_t[]){member->next, end, end, 0}, 0);
    } else if (member->state == UNCONFIRMED && member->is_original) {
        send_status(core, feed, member, (uint64_t[]){0, end, end, 0}, 0);
    }
}
