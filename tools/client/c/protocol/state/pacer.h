/* SPDX-License-Identifier: BSD-3-Clause */
/* The rate that the paths and feeds of an agent share after they have lost frames. */
#pragma once

#include "protocol/base/containers.h"

/* A frame count that decays over time. */
struct fading_count {
    double frames;
    uint64_t at;
};

/* Pacer state of one flow, embedded in each path and feed. */
struct paced_flow {
    struct link waiting; /* node in pacer.waiting */
    /* Time of the last loss; 0 if none, or if the flow has left the pacer since. */
    uint64_t lost_at;
    uint64_t joined_at;            /* frames sent before this time were not paced */
    struct fading_count delivered; /* frames delivered in about the last RTT */
    unsigned clean;                /* frames that have arrived since its last loss */
    /* How often the flow has left the pacer. Each time doubles the `clean` count needed to leave
     * again. */
    unsigned departures;
    bool is_feed;
    bool has_many_receivers; /* each receiver has its own window for repairs */
};

struct pacer {
    uint64_t active_until;
    double window;      /* frames per RTT; may be below 1 */
    double rtt;         /* smoothed over the flows, in microseconds; 0: not measured */
    double next_at;     /* when the next frame may be sent */
    uint64_t waited_at; /* when a flow last had to wait */
    bool slow_start;
    unsigned clean;        /* frames that have arrived since the last loss */
    uint64_t decreased_at; /* losses of earlier frames do not lower the window again */
    uint64_t departed_at;  /* when a flow last left the pacer */

    /* Statistics of recent frames. */
    double queued, lossy; /* moving averages: fractions of frames that met a queue, or were lost */
    struct fading_count delivered;       /* frames delivered in about the last RTT */
    struct fading_count arrived, lost;   /* frame copies, in about the last four RTTs */
    struct fading_count lost_frames;     /* distinct frames among the `lost` copies */
    uint64_t losing_since, last_loss_at; /* first and latest loss of the current series */
    unsigned losing_flows;               /* flows with a loss in the current series */

    struct link waiting;             /* flows that wait to send, in round-robin order */
    const struct paced_flow* holder; /* flow that may send now; compared, never dereferenced */
    unsigned round_left; /* frames that `holder` may still send before the next flow is served */
};
