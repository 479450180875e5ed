/* SPDX-License-Identifier: BSD-3-Clause */
/* Whether a destination is there: what its own frames and the routers say. Only the events in this
 * file change it. Times are in microseconds. */
#pragma once

#include "frames/frame.h"

enum {
    /* A caller that awaits a reply counts as silent after this long without a frame. It normally
     * pings twice in this time. */
    CALLER_SILENT_MS = 1000,
    /* A silent caller that routers report as unknown counts as dead after this long. */
    CALLER_LAPSED_MS = 10000,
    /* A provider with accepted requests that routers report as stopped counts as gone after this
     * long without a frame. A live one would have sent a ping by then. */
    STOPPED_MS = 800,
    /* The longest gap between frames from a live peer whose retransmissions back off because it
     * gets no ACKs. One that was heard within this time is alive even if routers report it as gone.
     */
    STOPPED_BUT_HEARD_MS = 2500,
    /* After a peer announces that it deregisters, "unknown agent" errors count as proof of its exit
     * for this long. That is longer than a new router's tables take to converge, and shorter than
     * the default lease of a new process with the same id. */
    CLOSED_MS = 12000,
    LAST_FRAME_MS = 250, /* a frame this long after a deregistration is from a new process */
    /* How long a router's verdict stays valid, since a new process may take over the id. */
    VERDICT_LASTS_MS = 3000,
    /* Bounds of the interval between queries about a missing provider. It grows with the absence.
     */
    ASK_AGAIN_MIN_MS = 50,
    ASK_AGAIN_MAX_MS = 1000,
    /* A conversation moves to another provider once routers have been unable to reach its provider
     * for this long. The value is the default registration lease. */
    UNREACHABLE_MS = 30000,
};

/* A router's answer to whether a missing provider is gone. The values are those of TLV_DEPARTURE.
 * PEER_MAY_RUN: it may be alive. PEER_GONE: its session has ended for certain.
 * PEER_BEHIND_STATIC_ROUTE: the router cannot know. */
enum departure_verdict { PEER_MAY_RUN = 1, PEER_GONE, PEER_BEHIND_STATIC_ROUTE };

struct presence {
    /* From the peer itself. A time is 0 before the first such event. */
    uint64_t frame_at, heard_at; /* its last frame, and its last ACK */
    /* Random ids of the peer's running client and of the one before its restart; 0 if unknown. */
    uint32_t incarnation, previous_incarnation;
    uint64_t incarnation_at; /* when the peer last stated its incarnation */
    uint64_t known_since;    /* when it first did */
    /* Until this time, another process may have received messages for the peer's id. 0 unless the
     * peer has restarted or has stated its age. */
    uint64_t took_over_at;
    uint64_t closed_at; /* when it announced that it deregisters */
    bool is_closing;    /* it has sent a closing ping, and still drains */

    /* From the routers. */
    ph_error code; /* their latest error; cleared by an ACK */
    bool unreachable;
    uint8_t cause; /* why they may not know all providers of the capability (TLV_CAUSE), or 0 */
    /* Routers have forgotten the agent, but it may be alive: its lease ended, or its router
     * failed. */
    bool lapsed;
    uint64_t code_at, absent_at; /* the latest, and the first, of their consecutive errors */
    uint64_t denied_at; /* since when they say that the destination does not exist, or NEVER */
    enum departure_verdict verdict;
    uint64_t verdict_at, departed_at; /* when it was given (0: never), and when the session ended */
    uint64_t ask_at;                  /* earliest time to ask for a verdict again */

    /* Conclusions. */
    bool gone; /* until a frame arrives from it */
    uint64_t gone_since;
    /* When the peer last asked whether this agent has a message, or was unreachable. */
    uint64_t troubled_at;
};

/* --- events of the peer --- */

static inline void presence_frame(struct presence* peer, bool is_basic, uint64_t now) {
    peer->incarnation = is_basic ? 0 : peer->incarnation;
    peer->gone = false;
    peer->frame_at = now;
}

static inline void presence_ack(struct presence* peer, uint64_t now) {
    peer->heard_at = now;
}

/* A message or probe has reached the destination, which outdates the routers' errors. */
static inline void presence_reached(struct presence* peer) {
    peer->code = PH_OK;
}

enum process { PROCESS_INVALID, PROCESS_SAME, PROCESS_FIRST, PROCESS_RESTARTED };

/* The peer states its incarnation. PROCESS_INVALID: it is 0, or that of the previous process. */
static inline enum process presence_incarnation(struct presence* peer, uint32_t id, uint64_t now) {
    if (id == peer->incarnation) {
        peer->incarnation_at = now;
        return id != 0 ? PROCESS_SAME : PROCESS_INVALID;
    }
    if (id == peer->previous_incarnation || id == 0) {
        return PROCESS_INVALID;
    }
    peer->previous_incarnation = peer->incarnation;
    peer->incarnation = id;
    peer->incarnation_at = peer->known_since = now;
    peer->took_over_at = peer->previous_incarnation != 0 ? now : 0;
    peer->closed_at = 0;
    peer->is_closing = false;
    return peer->previous_incarnation == 0 ? PROCESS_FIRST : PROCESS_RESTARTED;
}

/* The peer's process states how long it has had its id. A delayed statement errs towards now. */
static inline void presence_age(struct presence* peer, uint64_t age, uint64_t now) {
    const uint64_t at = now > age ? now - age : 1;
    peer->took_over_at = peer->took_over_at != 0 ? min_u64(peer->took_over_at, at) : at;
}

/* The evidence has been weighed, after errors of the routers. */
static inline void presence_judged(struct presence* peer, bool is_gone, uint64_t now) {
    peer->gone_since = peer->gone ? peer->gone_since : now;
    peer->gone = is_gone;
}

/* A drained provider announces that it will exit. */
static inline void presence_closing_ping(struct presence* peer, uint64_t now) {
    presence_judged(peer, true, now);
    peer->is_closing = true;
}

/* An ACK says whether the peer drains. If not, a closing ping was an old process's. */
static inline void presence_drain_stated(struct presence* peer, bool is_draining) {
    peer->is_closing &= is_draining;
}

static inline void presence_closing_notice(struct presence* peer, uint64_t now) {
    presence_judged(peer, true, now);
    peer->closed_at = now;
}

/* The peer searches for a lost message, or frames to it keep timing out. */
static inline void presence_trouble(struct presence* peer, uint64_t now) {
    peer->troubled_at = now;
}

/* --- events of the routers --- */

/* A router's error that it cannot find the destination. */
struct absence {
    ph_error code;
    bool unreachable;
    uint8_t cause;
    bool is_uncertain; /* the router may merely lack the agent; see may_lack_agents() */
    bool is_for_agent; /* not for a capability */
    bool was_silent;   /* the agent had stopped responding before */
    bool is_new_test;  /* no earlier message was testing whether the destination is back */
};

static inline void presence_router_error(struct presence* peer,
                                         const struct absence* error,
                                         uint64_t now) {
    if (peer->code == PH_OK) {
        peer->lapsed = error->is_for_agent && error->was_silent;
    }
    if (peer->code == PH_OK || now > peer->code_at + UNREACHABLE_MS * MS / 2) {
        peer->absent_at = now;
        peer->verdict_at = peer->ask_at = 0;
    }
    peer->code = error->code;
    peer->code_at = now;
    peer->unreachable = error->unreachable;
    peer->cause = error->cause;
    if (error->is_uncertain) {
        peer->lapsed |= error->is_for_agent && error->code == PH_UNKNOWN_AGENT;
        peer->denied_at = NEVER;
        peer->troubled_at = now;
    } else {
        peer->denied_at = error->is_new_test ? now : min_u64(peer->denied_at, now);
    }
}

static inline void presence_departure_asked(struct presence* peer, uint64_t now) {
    peer->ask_at =
        now + min_u64(ASK_AGAIN_MIN_MS * MS + (now - peer->absent_at) / 2, ASK_AGAIN_MAX_MS * MS);
}

/* `age`: how long ago the session ended. */
static inline void presence_departure_told(struct presence* peer,
                                           enum departure_verdict verdict,
                                           uint64_t age,
                                           uint64_t now) {
    peer->verdict = verdict;
    peer->verdict_at = now;
    peer->departed_at = now - min_u64(now, age);
}

/* --- predicates ---
 * "Gets no new work" is quick and reversible. "Is dead" ends requests, and needs more evidence. */

/* Routers have returned an error for the destination, and nothing has reached it since. */
static inline bool is_missing(const struct presence* peer) {
    return peer->code != PH_OK;
}

static inline bool is_leaving(const struct presence* provider) {
    return provider->gone || provider->is_closing;
}

/* Whether the peer's frames still arrive although routers deny that it exists. It may have
 * restarted, and the routers have not learned of its new process yet. */
static inline bool outlives_errors(const struct presence* peer, uint64_t now) {
    return peer->frame_at > peer->denied_at && now < peer->frame_at + STOPPED_BUT_HEARD_MS * MS;
}

/* When to believe a router's report that a provider with accepted requests has stopped. Routers say
 * so after an ICMP "port unreachable", which a firewall or a lost NAT mapping can also cause. */
static inline uint64_t believed_stopped_at(const struct presence* provider) {
    const bool was_heard = provider->frame_at > provider->denied_at;
    return provider->frame_at + (was_heard ? STOPPED_BUT_HEARD_MS : STOPPED_MS) * MS;
}

static inline bool is_silent_and_denied(const struct presence* caller, uint64_t now) {
    return is_missing(caller) && !caller->unreachable &&
           now >= caller->frame_at + CALLER_SILENT_MS * MS;
}

/* Whether routers have removed the caller's registration, perhaps because its secret was revoked.
 * Its queued requests then wait for a frame from it. */
static inline bool is_removed_caller(const struct presence* caller, uint64_t now) {
    return is_silent_and_denied(caller, now) && caller->code == PH_UNKNOWN_AGENT &&
           caller->denied_at != NEVER;
}

static inline bool is_dead_caller(const struct presence* caller, uint64_t now) {
    return is_silent_and_denied(caller, now) && !outlives_errors(caller, now) &&
           ((caller->code == PH_NO_PROVIDER && caller->gone) ||
            (now >= caller->frame_at + CALLER_LAPSED_MS * MS && caller->denied_at != NEVER));
}

/* The router's recent verdict, or PEER_MAY_RUN if there is none. */
static inline enum departure_verdict departure_of(const struct presence* peer, uint64_t now) {
    const bool is_recent = peer->verdict_at != 0 && now < peer->verdict_at + VERDICT_LASTS_MS * MS;
    return is_recent ? peer->verdict : PEER_MAY_RUN;
}

/* Whether a router has confirmed the end of the peer's session, and no new process has spoken. */
static inline bool has_departed(const struct presence* peer, uint64_t now) {
    return departure_of(peer, now) == PEER_GONE &&
           peer->frame_at <= peer->departed_at + LAST_FRAME_MS * MS;
}

/* Whether an agent that routers no longer know has deregistered, as opposed to losing its lease.
 * `needs_verdict`: a message depends on it, so the router is asked. Otherwise, and behind a static
 * route, it is inferred from whether the agent had stopped responding before.
 * `would_tell`: it has accepted requests, whose callers a provider tells when it deregisters. */
static inline bool has_deregistered(const struct presence* peer,
                                    bool needs_verdict,
                                    bool would_tell,
                                    uint64_t now) {
    if (peer->closed_at != 0 && now < peer->closed_at + CLOSED_MS * MS) {
        return true;
    }
    if (!needs_verdict) {
        return !peer->lapsed;
    }
    const enum departure_verdict verdict = departure_of(peer, now);
    return verdict == PEER_GONE ||
           (verdict == PEER_BEHIND_STATIC_ROUTE && !peer->lapsed && !would_tell);
}
