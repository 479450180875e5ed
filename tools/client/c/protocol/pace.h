/* SPDX-License-Identifier: BSD-3-Clause */
/* When an agent sends heartbeats, and when it repeats a request to its router.
 *
 * A crowded router tells its agents a longer interval. An idle agent then rests: it waits that long
 * for its next heartbeat, and as long at a silent router. Work ends the rest at once. */
#pragma once

#include "frames/frame.h"

enum {
    TRIES = 4, /* datagrams without an answer until another router is tried */
    TRY_MS = 250,
    REFUSED_MS = 500, /* until a request is repeated that was refused for a while */
};

struct pace {
    bool stirred;        /* there was work since pace_note_work() */
    uint64_t busy_until; /* then the agent is idle, unless it gets more work */
    uint64_t lease;      /* as granted; NEVER: none */
    uint64_t renewed_at; /* when the router last renewed it, at the earliest */
    uint64_t told;       /* the interval for idle agents, by the last ack of a heartbeat */
    uint64_t beat_at;    /* of the next heartbeat of an agent with work */
    uint64_t idle_at;    /* one of the times at which the idle agent beats */
    uint64_t spread;     /* the interval over which that time was spread; 0: there is none yet */
    uint64_t rests_from; /* with work, the next request would leave at this time */
    uint64_t restarts_until; /* a router shuts down, and may be back before this time */
    unsigned silent;         /* routers that have not answered, in a row */
    uint64_t asked_at;       /* of the first copy of the request, until its first answer */
    uint64_t round_trip, last_round_trip; /* to the router; the lesser of the last two */
    uint64_t conflict_heartbeat_at, conflict_notice_at; /* not before */
};

void pace_open(struct pace* pace);
/* Returns when the next request leaves at the latest. */
uint64_t pace_note_work(struct pace* pace, uint64_t now);
bool pace_is_idle(const struct pace* pace, uint64_t now);

void pace_renewed(struct pace* pace, uint64_t now);
bool pace_may_have_lapsed(const struct pace* pace, uint64_t now);
/* From the ack of a register, and from that of a heartbeat. */
void pace_take_lease(struct pace* pace, const struct frame* ack);
void pace_take_interval(struct pace* pace, const struct frame* ack);
/* After an ack. These three return the time of the next heartbeat. */
uint64_t pace_plan_beat(ph_core* core, bool may_rest, uint64_t now);
uint64_t pace_next_beat(ph_core* core, uint64_t now);
/* The router has said that it shuts down. */
uint64_t pace_plan_restart(ph_core* core, uint64_t now);

/* Of a register that the router may hold for 1.5 s, while it asks the id's holder. */
unsigned pace_held_tries(const ph_core* core);
/* A request leaves for the `tries`-th time. Returns when its answer is overdue. */
uint64_t pace_plan_try(ph_core* core, unsigned tries, bool held, uint64_t now);
/* After a refusal that ends by itself, and names no time. */
uint64_t pace_plan_refused(ph_core* core, uint64_t now);
/* `held`: the router may have kept the request for a while. */
void pace_answered(struct pace* pace, bool held, uint64_t now);

/* Whether this conflict gets a heartbeat, and whether the program is told of it. */
bool pace_answers_conflict(struct pace* pace, uint64_t now);
bool pace_tells_conflict(struct pace* pace, uint64_t now);
