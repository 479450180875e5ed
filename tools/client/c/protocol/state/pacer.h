/* SPDX-License-Identifier: BSD-3-Clause */
/* The rate that the paths and feeds of an agent share after they have lost frames. */
#pragma once

#include "protocol/base/containers.h"

/* A number of frames that fades with time. */
struct fading_count {
    double frames;
    uint64_t at;
};

/* A part of each path and feed. */
struct paced_flow {
    struct link waiting; /* for its turn */
    uint64_t lost_at;    /* of its last loss; 0: it had none, or has left the pacer since */
    uint64_t joined_at;  /* its earlier frames were not paced */
    struct fading_count delivered; /* in about the last RTT */
    unsigned clean;                /* frames that have arrived since its last loss */
    unsigned departures; /* from the pacer; each one doubles the clean frames for the next */
    bool is_feed;
    bool has_many_receivers; /* each of which has a window for repairs */
};

struct pacer {
    uint64_t active_until;
    double window;      /* frames per RTT; may be below 1 */
    double rtt;         /* smoothed over the flows, in microseconds; 0: not measured */
    double next_at;     /* of the next frame */
    uint64_t waited_at; /* a flow last had to wait */
    bool slow_start;
    unsigned clean;        /* frames that have arrived since the last loss */
    uint64_t decreased_at; /* losses of earlier frames do not lower the window again */
    uint64_t departed_at;  /* a flow last left it */

    /* What the recent frames show. */
    double queued, lossy;                /* the fractions that met a queue, and that were lost */
    struct fading_count delivered;       /* in about the last RTT */
    struct fading_count arrived, lost;   /* copies, in about the last four */
    struct fading_count lost_frames;     /* the distinct frames among those */
    uint64_t losing_since, last_loss_at; /* of the current series of losses */
    unsigned losing_flows;               /* in that series */

    struct link waiting;             /* flows, in the order of their turns */
    const struct paced_flow* holder; /* of the current turn; it is only compared */
    unsigned round_left;             /* frames */
};
