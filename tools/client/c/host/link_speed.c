/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/link_speed.h"

#include "frames/frame.h"
#include "host/system.h"

enum {
    /* Bytes sent per kPeriod (250 Mbit/s) from which datagram padding is tried briefly. */
    BUSY_BYTES = 312500,
    /* Bytes sent per kPeriod (1.5 Gbit/s) from which datagram padding stays on. */
    FAST_BYTES = 1875000,
    /* With this many unsent bytes in the socket, the link counts as the bottleneck. */
    QUEUE_BYTES = 32 << 10,
    /* Bytes sent between two samples of the socket's send queue length. */
    SAMPLE_BYTES = 128 << 10,
    /* This many consecutive samples of at least QUEUE_BYTES mean congestion; fewer are a burst. */
    STANDING_SAMPLES = 4,
    /* This many consecutive RTTs of at least kLanRtt mean congestion; fewer may come from a thread
     * that was scheduled late. */
    LONG_RTTS = 3,
    /* This many lost frames within kLossPeriod mean congestion. */
    LOSSES_PER_PERIOD = 8,
    /* Minimum bytes of padding, sent or received, between two extra heartbeats that check the link
     * for congestion. Less padding is not worth a heartbeat. */
    HEARTBEAT_PADDING = 32 << 10,
};

static const uint64_t kPeriod = 10 * MS;
static const uint64_t kFastFor = 50 * MS;
static const uint64_t kPaddingTest = 20 * MS, kBetweenPaddingTests = 500 * MS;
static const uint64_t kLanRtt = 1 * MS, kBetweenHeartbeats = 200 * MS;
/* How long a link counts as congested after the last sign of congestion. This spans several regular
 * heartbeats, because congestion control empties the queue now and then, and a heartbeat may see a
 * short RTT at such a moment. */
static const uint64_t kCongestedFor = 3000 * MS;
static const uint64_t kLossPeriod = 1000 * MS;

void link_speed_take_rtt(struct link_speed* speed, uint64_t rtt, uint64_t now) {
    if (rtt < kLanRtt) {
        speed->is_nearby = true;
        speed->long_rtts = 0;
    } else if (++speed->long_rtts >= LONG_RTTS) {
        speed->is_nearby = false;
        speed->congested_until = now + kCongestedFor;
    }
}

void link_speed_take_losses(struct link_speed* speed, unsigned losses, uint64_t now) {
    if (now >= speed->losses_until) {
        speed->losses_until = now + kLossPeriod;
        speed->losses = 0;
    }
    speed->losses += losses;
    if (speed->losses >= LOSSES_PER_PERIOD) {
        speed->congested_until = now + kCongestedFor;
    }
}

bool link_speed_wants_heartbeat(struct link_speed* speed, uint64_t now) {
    const bool has_capacity = link_speed_has_capacity(speed, now);
    const bool is_due =
        has_capacity ? now >= speed->heartbeat_at || speed->long_rtts != 0 : speed->had_capacity;
    if (!is_due || speed->padding < HEARTBEAT_PADDING) {
        return false;
    }
    speed->padding = 0;
    speed->heartbeat_at = now + kBetweenHeartbeats;
    speed->had_capacity = has_capacity;
    return true;
}

static void sample_queue(struct link_speed* speed, int fd, uint64_t now) {
    speed->unsampled = 0;
    speed->queued_samples = system_unsent(fd) < QUEUE_BYTES ? 0 : speed->queued_samples + 1;
    if (speed->queued_samples >= STANDING_SAMPLES) {
        speed->congested_until = now + kCongestedFor;
    }
}

void link_speed_count(struct link_speed* speed, int fd, size_t bytes, uint64_t now) {
    speed->unsampled += bytes;
    if (speed->is_nearby && speed->unsampled >= SAMPLE_BYTES) {
        sample_queue(speed, fd, now);
    }
    if (now >= speed->period_ends) {
        speed->period_ends = now + kPeriod;
        speed->sent = 0;
    }
    speed->sent += bytes;
    if (speed->sent >= FAST_BYTES && system_unsent(fd) < QUEUE_BYTES) {
        speed->pads_until = now + kFastFor;
        speed->padding_test_at = speed->period_ends = 0;
    } else if (speed->sent >= BUSY_BYTES &&
               now >= max_u64(speed->padding_test_at, speed->pads_until) &&
               system_unsent(fd) < QUEUE_BYTES) {
        speed->pads_until = now + kPaddingTest;
        speed->padding_test_at = now + kBetweenPaddingTests;
    }
}
