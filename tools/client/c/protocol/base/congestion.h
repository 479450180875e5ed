/* SPDX-License-Identifier: BSD-3-Clause */
/* RTT estimation and the congestion window for one destination. */
#pragma once

#include "frames/frame.h"

/* The initial, smallest and largest congestion window, in frames. */
enum { WINDOW_FIRST = 32, WINDOW_MIN = 4, WINDOW_MAX = 16384 };

enum { TIMEOUT_MIN = 20000 }; /* minimum RTO in microseconds; a busy receiver is often this late */

/* The RTT samples since the last one that was close to the minimum RTT. */
struct least_expiry {
    double next;    /* the lowest of them, in microseconds; 0 if there is none */
    uint64_t since; /* when the first of them was taken */
    unsigned count; /* those taken with few frames in flight */
};

/* Whether the RTT `time` is so far above the minimum RTT `least` that it shows a queue. */
bool shows_queue(double time, double least);
/* Returns the minimum RTT after the sample `time`. `least` is the previous minimum, or 0. It
 * expires if the route has become longer: for a long time no sample has come close to it, not even
 * with few frames `in_flight`. */
double least_after(
    struct least_expiry* expiry, double least, double time, uint64_t in_flight, uint64_t now);

/* The RTT estimates of RFC 9002, section 5, in microseconds. All zero: not measured yet. */
struct rtt_estimator {
    double latest, least, smoothed, variation;
    struct least_expiry expiry;
    double recent; /* minimum of the last complete block of SAMPLES consecutive RTT samples */
    /* Minimum of the block of RTT samples being collected, which has `count` samples so far. */
    double block;
    /* An RTT sample above the RTO that awaits confirmation by a second such sample; 0 if none. */
    double late;
    uint64_t late_at; /* when `late` was sampled */
    unsigned count;
    bool basic;  /* the last reply lacked the EXTENDED flag, so the peer sends no ACKs */
    bool queued; /* the RTT shows that frames wait in a queue on the path */
};

/* Adds the RTT sample `time`. `delay` is how long the receiver held back the ACK. */
void rtt_sample(
    struct rtt_estimator* rtt, double time, double delay, unsigned in_flight, uint64_t now);
/* Like rtt_sample(), for a sample that may be shorter than the path's RTT. It informs the RTO, but
 * not the minimum RTT, above which every later sample would seem to show a queue. */
void rtt_sample_doubtful(struct rtt_estimator* rtt, double time, double delay);
/* Adds an RTT sample that exceeds the RTO. An outage causes such samples too, since routers buffer
 * frames during it. The estimate therefore changes only if a frame sent after the first such sample
 * is late too. */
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
    /* Whether the window has held back frames in this RTT, and in the previous one. It grows only
     * if one of them is true. */
    bool limited, was_limited;
    /* An ACK of the frame numbered `round_end`, or of a later one, ends the current RTT. Frames
     * numbered below `recovery_end` were sent before the last decrease. */
    uint64_t round_end, recovery_end;
    unsigned arrived, lost; /* frames acknowledged, and lost, in the current RTT */
    unsigned slow_rounds;   /* remaining RTTs of slow growth after heavy loss */
};

/* Temporary limit on the frames in flight that are longer than DATAGRAM_MIN. It applies after a
 * loss on a path with a short RTT, where a socket buffer may have overflowed. */
struct overflow {
    unsigned frames;
    uint64_t from; /* only a lost frame with this or a higher number lowers the limit again */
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
