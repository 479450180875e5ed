/* SPDX-License-Identifier: BSD-3-Clause */
/* RTT estimation and the congestion window for one destination. */
#pragma once

#include "frames/frame.h"

enum { WINDOW_FIRST = 32, WINDOW_MIN = 4, WINDOW_MAX = 16384 }; /* frames */

enum { TIMEOUT_MIN = 20000 }; /* minimum RTO in microseconds; a busy receiver is often this late */

/* The estimates of RFC 9002, section 5, in microseconds. All zero: not measured yet. */
struct rtt_estimator {
    double latest, least, smoothed, variation;
    double recent; /* minimum of the last complete block of samples */
    /* Minimum of the current block, which has `count` samples so far. */
    double block;
    /* An RTT sample above the RTO that awaits confirmation by a second such sample; 0 if none. */
    double late;
    uint64_t late_at; /* when `late` was sampled */
    unsigned count;
    bool basic;  /* the last reply came from a basic client */
    bool queued; /* the RTT shows that frames wait in a queue on the path */
};

/* Adds the RTT sample `time`. `delay` is how long the receiver held back the ACK. */
void rtt_sample(struct rtt_estimator* rtt, double time, double delay);
/* Adds an RTT sample that exceeds the RTO. An outage causes such samples too, since routers hold
 * frames. So the estimate changes only if a frame sent after the first such sample is late too. */
void rtt_sample_late(struct rtt_estimator* rtt, double time, uint64_t now);
/* The RTO: time without an ACK until a frame is retransmitted (RFC 9002, 6.2.1). `to_router` is the
 * RTT to the router. */
uint64_t rtt_rto(const struct rtt_estimator* rtt, uint64_t to_router);
/* The age at which a frame is lost if a later one has arrived (RFC 9002, 6.1.2). */
uint64_t rtt_loss_delay(const struct rtt_estimator* rtt);

/* Congestion window, in frames. Loss counts as congestion if the RTT shows a queue, or if the loss
 * is heavy. The window then behaves like Reno's, and shares a link with TCP. Without a queue it
 * grows fast, so that a little loss on a long path does not keep it small. */
struct window {
    double size;
    bool slow_start;
    /* Frames waited for the window in this RTT, or in the previous one. */
    bool limited, was_limited;
    uint64_t round_end, recovery_end; /* frame numbers that end this RTT, and the loss recovery */
    unsigned arrived, lost;           /* frames in this RTT */
    unsigned slow_rounds;             /* RTTs for which the window still grows slowly */
};

/* Temporary limit on the long frames in flight after a loss on a short path, where a socket buffer
 * may have overflowed. */
struct overflow {
    unsigned frames;
    uint64_t from; /* number of the first frame whose loss lowers the limit further */
    uint64_t until;
};

void window_arrived(struct window* window,
                    uint64_t number,
                    uint64_t next_number,
                    const struct rtt_estimator* rtt);
void window_lost(struct window* window,
                 uint64_t number,
                 uint64_t next_number,
                 const struct rtt_estimator* rtt);
/* Returns to slow start with at most `size` frames, because the path may have changed. */
void window_restart(struct window* window, double size);

static inline double larger(double a, double b) {
    return a > b ? a : b;
}
