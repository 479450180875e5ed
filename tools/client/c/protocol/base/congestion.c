/* SPDX-License-Identifier: BSD-3-Clause */
#include "protocol/base/congestion.h"

enum {
    /* A queue on the path is detected from the minimum of this many consecutive RTT samples, since
     * a single sample may be long because a thread ran late. */
    SAMPLES = 4,
    /* After heavy loss, which indicates a small buffer on the path, the congestion window grows
     * only slowly (by kIncrease) for this many RTTs. */
    SLOW_ROUNDS = 16,
};

static const uint64_t kFirstTimeout = 100 * MS; /* RTO before the first RTT sample */
/* Upper limit on the RTO, unless three RTTs to the router are longer. A longer estimate comes from
 * an outage, and an idle path gets no new samples that would correct it. */
static const uint64_t kEstimateMax = 1500 * MS;
/* Added to loss timeouts, because the receiver may delay an ACK by 5 ms, and its timer may fire
 * late. */
static const double kAckSlack = 10 * MS;
/* Minimum RTO for a peer without the EXTENDED flag, which sends only its reply and no ACK. */
static const double kBasicWait = 50 * MS;
/* A smoothed RTT above this may stem from an outage. It is discarded when a sample arrives that is
 * at most an eighth as long. */
static const double kOutage = 100 * MS;
static const double kQueueMin = 1 * MS;
/* A minimum RTT expires after all samples have shown a queue for this long, as in BBR. */
static const uint64_t kLeastLifetime = 10000 * MS;
/* The factor by which congestion shrinks the window, as in CUBIC (RFC 9438). */
static const double kDecrease = 0.7;
/* Slow window growth, in frames per RTT. It gives about Reno's throughput (RFC 9438, 4.3). */
static const double kIncrease = 0.5;
/* Window growth per RTT, as a fraction of the window, while the RTT shows no queue. */
static const double kFastIncrease = 0.25;
/* After each RTT with losses, the window shrinks by a fraction of kLossWeight times the loss rate.
 * That cancels kFastIncrease at a loss rate of 2.5 %. */
static const double kLossWeight = 8;

bool shows_queue(double time, double least) {
    return time > least + larger(kQueueMin, least / 8);
}

double least_after(
    struct least_expiry* expiry, double least, double time, uint64_t in_flight, uint64_t now) {
    if (least <= 0 || !shows_queue(time, least)) {
        expiry->next = 0;
        return least <= 0 || time < least ? time : least;
    }
    if (expiry->next <= 0) {
        *expiry = (struct least_expiry){.next = time, .since = now};
    }
    expiry->next = time < expiry->next ? time : expiry->next;
    /* A large flight may be the cause of the delay, however long that lasts. */
    if (in_flight <= WINDOW_FIRST && ++expiry->count >= 2 * SAMPLES &&
        now >= expiry->since + kLeastLifetime) {
        least = expiry->next;
        expiry->next = 0;
    }
    return least;
}

void rtt_sample_doubtful(struct rtt_estimator* rtt, double time, double delay) {
    time = rtt->latest = time > delay ? time - delay : larger(time, 1);
    rtt->late = 0;
    if (rtt->smoothed > 0 && rtt->smoothed < larger(kOutage, 8 * time)) {
        const double difference = time - rtt->smoothed;
        rtt->variation += (larger(difference, -difference) - rtt->variation) / 4;
        rtt->smoothed += difference / 8;
    } else {
        rtt->smoothed = time;
        rtt->variation = time / 2;
    }
}

void rtt_sample(
    struct rtt_estimator* rtt, double time, double delay, unsigned in_flight, uint64_t now) {
    rtt_sample_doubtful(rtt, time, delay);
    time = rtt->latest;
    rtt->block = rtt->count == 0 || time < rtt->block ? time : rtt->block;
    rtt->least = least_after(&rtt->expiry, rtt->least, time, in_flight, now);
    if (++rtt->count == SAMPLES) {
        rtt->recent = rtt->block;
        rtt->count = 0;
        rtt->queued = shows_queue(rtt->recent, rtt->least);
    }
}

void rtt_sample_late(struct rtt_estimator* rtt, double time, uint64_t now) {
    if (rtt->late <= 0) {
        rtt->late = time;
        rtt->late_at = now;
    } else if ((double)(now - rtt->late_at) >= time) {
        rtt->smoothed = 0;
        rtt_sample(rtt, time < rtt->late ? time : rtt->late, 0, WINDOW_MAX, now);
    }
}

uint64_t rtt_rto(const struct rtt_estimator* rtt, uint64_t to_router) {
    if (rtt->smoothed <= 0) {
        return max_u64(kFirstTimeout, 3 * to_router);
    }
    const double estimate = larger(rtt->basic ? kBasicWait : TIMEOUT_MIN,
                                   rtt->smoothed + 4 * rtt->variation + kAckSlack);
    return min_u64((uint64_t)estimate, max_u64(kEstimateMax, 3 * to_router));
}

uint64_t rtt_loss_delay(const struct rtt_estimator* rtt) {
    return (uint64_t)(1.125 * larger(rtt->smoothed, rtt->latest) +
                      (rtt->basic ? kBasicWait : kAckSlack));
}

void window_arrived(struct window* window,
                    uint64_t number,
                    uint64_t next_number,
                    const struct rtt_estimator* rtt) {
    ++window->arrived;
    if ((window->limited || window->was_limited) && number >= window->recovery_end &&
        window->size < WINDOW_MAX) {
        if (rtt->queued || window->slow_rounds != 0) {
            window->size += kIncrease / window->size;
        } else {
            window->size += window->slow_start ? 1 : kFastIncrease;
        }
    }
    if (number >= window->round_end) {
        if (window->lost != 0 && !window->slow_start) {
            const double share = (double)window->lost / (window->arrived + window->lost);
            window->size =
                larger(WINDOW_MIN, window->size * larger(kDecrease, 1 - kLossWeight * share));
        }
        window->slow_rounds -= window->slow_rounds != 0 ? 1 : 0;
        window->was_limited = window->limited;
        window->limited = false;
        window->round_end = next_number;
        window->arrived = window->lost = 0;
    }
}

static void decrease(struct window* window, double factor, uint64_t next_number) {
    window->size = larger(WINDOW_MIN, window->size * factor);
    window->slow_start = false;
    window->recovery_end = next_number;
    window->lost = 0;
}

void window_lost(struct window* window,
                 uint64_t number,
                 uint64_t next_number,
                 const struct rtt_estimator* rtt) {
    if (number < window->recovery_end) {
        return; /* the frame was sent before the last decrease */
    }
    if (++window->lost >= 3 && window->lost > window->size / 10) {
        decrease(window, kDecrease, next_number);
        window->slow_rounds = SLOW_ROUNDS;
    } else if (rtt->queued) { /* shrink by no more than is needed to empty the queue */
        /* Minimum RTT over current RTT. It can exceed 1 if `least` was reset after `recent` was
         * measured. */
        const double share = rtt->least / rtt->recent;
        decrease(window, share <= 1 ? larger(kDecrease, share) : kDecrease, next_number);
    }
}

void window_restart(struct window* window, double size) {
    window->size = window->size < size ? window->size : size;
    window->slow_start = true;
    window->slow_rounds = 0;
}
