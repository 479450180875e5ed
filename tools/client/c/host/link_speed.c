/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/link_speed.h"

#include "frames/frame.h"
#include "host/system.h"

enum {
    BUSY_BYTES = 312500,    /* in a period: 250 Mbit/s */
    FAST_BYTES = 1875000,   /* 1.5 Gbit/s */
    QUEUE_BYTES = 32 << 10, /* in the socket; with more, the link is the limit */
};

static const uint64_t kPeriod = 10 * MS;
static const uint64_t kFastFor = 50 * MS;
static const uint64_t kTrial = 20 * MS, kBetweenTrials = 500 * MS;

void link_speed_count(struct link_speed* speed, int fd, size_t bytes, uint64_t now) {
    if (now >= speed->period_ends) {
        speed->period_ends = now + kPeriod;
        speed->sent = 0;
    }
    speed->sent += bytes;
    if (speed->sent >= FAST_BYTES && system_unsent(fd) < QUEUE_BYTES) {
        speed->pads_until = now + kFastFor;
        speed->trial_at = speed->period_ends = 0;
    } else if (speed->sent >= BUSY_BYTES && now >= latest(speed->trial_at, speed->pads_until) &&
               system_unsent(fd) < QUEUE_BYTES) {
        speed->pads_until = now + kTrial;
        speed->trial_at = now + kBetweenTrials;
    }
}
