/* SPDX-License-Identifier: BSD-3-Clause */
/* The round trip to a destination, and how many frames may be on their way there. */
#pragma once

#include "frames/frame.h"

enum { WINDOW_FIRST = 32, WINDOW_MIN = 4, WINDOW_MAX = 16384 }; /* frames */

enum { TIMEOUT_MIN = 20000 }; /* microseconds; a busy receiver is often this late */

/* The estimates of RFC 9002, section 5, in microseconds. All zero: not measured yet. */
struct rtt_estimator {
    double latest, least, smoothed, variation;
    double recent; /* the least of the last samples */
    double block;
    double late;      /* a sample that waits for another one to confirm it; 0: none */
    uint64_t late_at; /* when it was taken */
    unsigned count;
    bool basic;  /* the last answer was */
    bool queued; /* frames wait in a queue on the way */
};

/* `delay`: how long the report has waited at the receiver. */
void trip_sample(struct rtt_estimator* trip, double time, double delay);
/* Takes a sample beyond the timeout. An outage gives such samples too, since routers hold frames.
 * So the estimate follows only if a frame that leaves after the first of them is late as well. */
void trip_sample_late(struct rtt_estimator* trip, double time, uint64_t now);
/* The time without a report until a frame is repeated (RFC 9002, 6.2.1). */
uint64_t trip_timeout(const struct rtt_estimator* trip, uint64_t to_router);
/* The age at which a frame is lost if a later one has arrived (RFC 9002, 6.1.2). */
uint64_t trip_loss_delay(const struct rtt_estimator* trip);

/* Loss means congestion if there is a queue, or if it is heavy. Then the window behaves like
 * Reno's, and shares a link with TCP. Without a queue it grows fast, so that a little loss on a
 * long path does not keep it small. */
struct window {
    double size;
    bool slow_start;
    bool limited, was_limited;        /* frames have waited for it, in this round trip */
    uint64_t round_end, recovery_end; /* numbers of frames */
    unsigned arrived, lost;           /* in this round trip */
    unsigned slow_rounds;             /* round trips */
};

/* After a loss on a short path, at most so many long frames are on their way for a while. */
struct overflow {
    unsigned frames;
    uint64_t from; /* the number of the first frame whose loss lowers it further */
    uint64_t until;
};

void window_arrived(struct window* window,
                    uint64_t number,
                    uint64_t next_number,
                    const struct rtt_estimator* trip);
void window_lost(struct window* window,
                 uint64_t number,
                 uint64_t next_number,
                 const struct rtt_estimator* trip);
/* What was known of the path may hold no longer. */
void window_restart(struct window* window, double size);

static inline double larger(double a, double b) {
    return a > b ? a : b;
}
