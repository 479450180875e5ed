/* SPDX-License-Identifier: BSD-3-Clause */
/* An agent's registration: made, kept while the agent lives, and made again after a loss. */
#include <stdlib.h>

#include "internal.h"

enum {
    TRIES = 4,        /* datagrams without an answer until another router is tried */
    HELD_TRIES = 10,  /* of a register that may wait 1.5 s, while the id's holder is asked */
    COOKIES_MAX = 12, /* for one request; each repetition may get one */
    TLV_STATE = 34,
    STATE_DRAINING = 2,
};

static const uint64_t kHeartbeat = 1000 * MS; /* so that a restarted router is noticed soon */
static const uint64_t kRefused = 500 * MS;
/* The wait doubles each time that all routers are silent. */
static const uint64_t kTry = REGISTER_TRY_MS * MS, kTryMax = 1000 * MS;
static const uint64_t kSettle = 2500 * MS; /* after a router's start, until its agents are back */
/* After a router has said that it shuts down, for so long it is asked more often. */
static const uint64_t kRestart = 10000 * MS, kRestartTry = 100 * MS;
/* At least, between two conflicts that get a heartbeat, and two that the program is told of. */
static const uint64_t kConflictHeartbeat = 100 * MS, kConflictNotice = 1000 * MS;

static bool may_be_held(const ph_core* core) {
    return core->registration.asked == TYPE_REGISTER && has_cookie(&core->identity);
}

static uint64_t pause_of(const ph_core* core, uint64_t pause, uint64_t now) {
    return now < core->registration.restarts_until ? kRestartTry : pause;
}

/* A longer wait does not keep the agent from its other routers for long. */
static unsigned tries_max(const ph_core* core) {
    const struct registration* const r = &core->registration;
    if (may_be_held(core)) {
        return HELD_TRIES;
    }
    return r->silent < r->routers || r->asked == TYPE_DEREGISTER ? TRIES : TRIES / 2;
}

uint64_t offered_time(const ph_core* core, uint64_t now) {
    const struct registration* const r = &core->registration;
    const bool changing =
        r->state != PH_REGISTERED || r->returning || (r->asked != 0 && r->asked != TYPE_HEARTBEAT);
    return changing ? 0 : now - r->registered_at;
}

bool may_have_lapsed(const ph_core* core, uint64_t now) {
    const struct registration* const r = &core->registration;
    return r->lease != 0 && now > r->renewed_at + r->lease / 10 * 7;
}

bool is_unsettled(const ph_core* core, uint64_t now) {
    const struct registration* const r = &core->registration;
    return r->returning || (r->joined_at != 0 && now < r->joined_at + kSettle);
}

static void changed(ph_core* core, ph_state state, ph_error error) {
    struct registration* const r = &core->registration;
    const bool ends = state >= PH_REFUSED && r->state < PH_REFUSED;
    if (state >= PH_REFUSED) {
        r->asked = 0;
        r->next_at = NEVER;
    }
    if (r->state == state) {
        return;
    }
    r->state = state;
    if (ends) {
        core_ended(core);
    }
    core_event(core, &(ph_event){.kind = PH_STATE, .state = state, .error = error});
}

static void send_request(ph_core* core) {
    struct registration* const r = &core->registration;
    const struct frame frame = {.to = router_id(),
                                .from = core->id,
                                .conversation = r->conversation,
                                .number = r->number,
                                .flags = EXTENDED,
                                .type = r->asked,
                                .bytes = r->request_bytes};
    uint8_t* const data = output_frame(core, &frame);
    if (data != NULL) {
        memcpy(data, r->request, r->request_bytes);
    }
}

static void try_again(ph_core* core, uint64_t now) {
    struct registration* const r = &core->registration;
    send_request(core);
    ++r->tries;
    const uint64_t backed_off = earlier(kTry << earlier(r->silent / r->routers, 8), kTryMax);
    const uint64_t wait = may_be_held(core) ? kTry : pause_of(core, backed_off, now);
    r->next_at = now + latest(jitter(core, wait), r->round_trip * 3 / 2);
}

/* Makes the payload of the request, for a new message id. */
static void encode_request(ph_core* core, uint64_t now) {
    struct registration* const r = &core->registration;
    r->asked_at = now;
    ++r->number;
    const struct frame frame = {.from = core->id,
                                .conversation = r->conversation,
                                .number = r->number,
                                .type = r->asked,
                                .data = r->tlvs,
                                .bytes = r->tlv_bytes};
    const size_t bytes = r->asked == TYPE_HEARTBEAT
                             ? (size_t)(write_load(&core->offers, r->request) - r->request)
                             : identity_prove(&core->identity, &frame, r->request);
    memset(r->request + bytes, 0, REASON_ROOM);
    r->request_bytes = bytes + REASON_ROOM;
}

static void ask(ph_core* core, uint8_t type, uint64_t now) {
    struct registration* const r = &core->registration;
    r->asked = type;
    r->tries = r->cookies = 0;
    core->identity.offered.tags = TAG_NOTHING;
    encode_request(core, now);
    try_again(core, now);
}

/* Adds as many capabilities as fit. */
static void ask_offers(ph_core* core, uint8_t* at, uint64_t now) {
    struct registration* const r = &core->registration;
    const struct offer_list* const list = &core->offers.wanted;
    while (r->offered < list->count &&
           (size_t)(at - r->tlvs) + offer_tlv_bytes(&list->each[r->offered]) <= sizeof r->tlvs) {
        at = write_offer(&list->each[r->offered++], at);
    }
    r->tlv_bytes = (size_t)(at - r->tlvs);
    ask(core, TYPE_REGISTER, now);
}

void registration_start(ph_core* core, uint64_t now) {
    struct registration* const r = &core->registration;
    uint8_t* at = r->tlvs;
    if (r->name != NULL && r->name[0] != 0) {
        const size_t length = strnlen(r->name, 255);
        *at++ = 32;
        *at++ = (uint8_t)length;
        memcpy(at, r->name, length);
        at += length;
    }
    if (r->lease_ms != 0) {
        *at++ = 33;
        *at++ = 4;
        at = write32(at, r->lease_ms);
    }
    if (core->offers.draining) {
        *at++ = TLV_STATE;
        *at++ = 1;
        *at++ = STATE_DRAINING;
    }
    if (r->epoch != 0) {
        *at++ = 41;
        *at++ = 5;
        at = write32(at, r->epoch);
        *at++ = 0;
    }
    r->offered = 0;
    ask_offers(core, at, now);
}

static void heartbeat(ph_core* core, uint64_t now) {
    ask(core, TYPE_HEARTBEAT, now);
}

void registration_check(ph_core* core, uint64_t now) {
    if (core->registration.state == PH_REGISTERED && core->registration.asked == 0) {
        heartbeat(core, now);
    }
}

void ph_core_end(ph_core* core, uint64_t now) {
    struct registration* const r = &core->registration;
    if (r->state >= PH_REFUSED) {
        changed(core, PH_ENDED, PH_OK);
        return;
    }
    if (r->asked == TYPE_DEREGISTER) {
        return;
    }
    packs_due(core, NEVER, now);
    reports_flush(core, now);
    if (r->moving && r->state == PH_REGISTERED) { /* the old router has the registration */
        r->router = r->joined;
        r->moving = false;
    }
    r->tlv_bytes = 0;
    ask(core, TYPE_DEREGISTER, now);
}

static void ask_next(ph_core* core, uint64_t now) {
    struct registration* const r = &core->registration;
    if (r->state == PH_REGISTERED || r->state == PH_LOST) {
        ++r->epoch; /* a session at another router outranks the one that may be left */
        r->moving = r->returning = true;
    }
    r->router = (r->router + 1) % r->routers;
    ++r->moves;
    registration_start(core, now);
}

static void next_router(ph_core* core, uint64_t now) {
    ++core->registration.silent;
    if (core->registration.state == PH_REGISTERED) {
        changed(core, PH_LOST, PH_NO_ANSWER);
    }
    ask_next(core, now);
}

/* The router shuts down. It forwards messages until another one has taken the agent. */
static void leave_router(ph_core* core, uint64_t now) {
    struct registration* const r = &core->registration;
    r->restarts_until = now + kRestart;
    if (r->routers > 1) {
        ask_next(core, now);
    } else {
        r->next_at = now + kRestartTry;
    }
}

uint64_t registration_due(ph_core* core, uint64_t now) {
    struct registration* const r = &core->registration;
    if (now < r->next_at) {
        return r->next_at;
    }
    if (r->asked == 0) {
        if (r->state == PH_REGISTERED) {
            heartbeat(core, now);
        } else {
            registration_start(core, now);
        }
    } else if (r->tries < tries_max(core)) {
        try_again(core, now);
    } else if (r->asked == TYPE_DEREGISTER) {
        changed(core, PH_ENDED, PH_OK);
    } else {
        next_router(core, now);
    }
    return r->next_at;
}

static bool begins(const uint8_t* text, size_t bytes, const char* with) {
    return text != NULL && bytes > strlen(with) && memcmp(text + 1, with, strlen(with)) == 0;
}

/* Gives the text of a router's error to the program. */
static void tell_reason(const ph_core* core, ph_error what, const struct frame* frame) {
    size_t bytes = 0;
    const uint8_t* const text = tlv_find(frame->data, frame->bytes, TLV_ERROR, &bytes);
    if (bytes > 1) {
        identity_notify(&core->identity, what, "%.*s", (int)bytes - 1, (const char*)text + 1);
    } else {
        identity_notify(&core->identity, what, "%s", ph_error_text(what));
    }
}

/* Another endpoint claims the id. A new heartbeat shows that this agent lives. */
void registration_conflict(ph_core* core, const struct frame* frame, uint64_t now) {
    struct registration* const r = &core->registration;
    if (r->state != PH_REGISTERED) {
        return;
    }
    if (now >= r->conflict_heartbeat_at && (r->asked == 0 || r->asked == TYPE_HEARTBEAT)) {
        r->conflict_heartbeat_at = now + kConflictHeartbeat;
        heartbeat(core, now);
    }
    if (now >= r->conflict_notice_at) {
        r->conflict_notice_at = now + kConflictNotice;
        tell_reason(core, PH_CONFLICT, frame);
    }
}

/* Repeats the request with the cookie. Only the first one restarts the wait, so a router that sends
 * nothing but cookies is left like a silent one. */
static void return_cookie(ph_core* core, const struct frame* frame, uint64_t now) {
    struct registration* const r = &core->registration;
    if (r->asked == TYPE_HEARTBEAT || r->cookies == COOKIES_MAX ||
        !identity_take_cookie(&core->identity, &core->id, frame)) {
        return;
    }
    encode_request(core, now);
    if (++r->cookies == 1) {
        r->tries = 0;
        try_again(core, now);
    } else {
        send_request(core);
    }
}

/* Routers without the flag EXTENDED say it only in their reason. */
static bool is_taken(const struct frame* frame) {
    size_t bytes = 0;
    const uint8_t* const text = tlv_find(frame->data, frame->bytes, TLV_ERROR, &bytes);
    if ((frame->flags & EXTENDED) != 0) {
        return (frame->flags & ID_TAKEN) != 0;
    }
    return begins(text, bytes, "another host has registered") ||
           begins(text, bytes, "registered at another router") || begins(text, bytes, "id in use");
}

static void refused(ph_core* core, const struct frame* frame, uint8_t asked, uint64_t now) {
    struct registration* const r = &core->registration;
    const ph_error code = frame->performative;
    if (asked == TYPE_DEREGISTER) {
        changed(core, PH_ENDED, PH_OK);
    } else if (code == SUPERSEDED || (asked == TYPE_HEARTBEAT && is_taken(frame))) {
        tell_reason(core, PH_CLOSED, frame);
        changed(core, PH_TAKEN, PH_CLOSED);
    } else if (code == RATE_LIMITED || code == DRAINING || code == OVERLOADED) { /* for a while */
        ++r->refusals;
        if (code == DRAINING && r->refusals % r->routers != 0) {
            ask_next(core, now); /* until all have refused: then a pause */
            return;
        }
        r->asked = asked; /* the same again */
        r->tries = r->cookies = 0;
        r->next_at = now + jitter(core, pause_of(core, kRefused, now));
    } else if (asked == TYPE_HEARTBEAT) {
        r->returning = true; /* the router has forgotten the agent */
        registration_start(core, now);
    } else {
        const ph_error error = is_taken(frame) ? PH_ID_IN_USE : code;
        tell_reason(core, error, frame);
        if (core->offers.changing) { /* the previous offers may still be welcome */
            offers_settled(core, error);
            registration_start(core, now);
        } else {
            changed(core, PH_REFUSED, error);
        }
    }
}

void registration_answer(ph_core* core, const struct frame* frame, uint64_t now) {
    struct registration* const r = &core->registration;
    if (frame->number != r->number || r->asked == 0) {
        return; /* to a request that was repeated */
    }
    r->silent = 0;
    if (r->asked_at <= now &&
        (frame->type == TYPE_COOKIE || !may_be_held(core) || r->last_round_trip == NEVER)) {
        r->round_trip = earlier(now - r->asked_at, r->last_round_trip);
        r->last_round_trip = now - r->asked_at;
    }
    r->asked_at = NEVER;
    if (frame->type == TYPE_COOKIE) {
        return_cookie(core, frame, now);
        return;
    }
    const uint8_t asked = r->asked;
    r->asked = 0;
    if (frame->type != TYPE_ACK) {
        refused(core, frame, asked, now);
        return;
    }
    if (asked == TYPE_DEREGISTER) {
        changed(core, PH_ENDED, PH_OK);
        return;
    }
    r->renewed_at = now - earlier(now, r->last_round_trip);
    size_t bytes = 0;
    const uint8_t* const state = tlv_find(frame->data, frame->bytes, TLV_STATE, &bytes);
    if (asked == TYPE_HEARTBEAT && bytes == 1 && state[0] == STATE_DRAINING) {
        leave_router(core, now);
        return;
    }
    if (asked == TYPE_REGISTER) {
        core->identity.session = core->identity.offered;
        r->joined = r->router;
        ++r->joins;
        r->moving = false;
        const uint8_t* const lease = tlv_find(frame->data, frame->bytes, 33, &bytes);
        if (lease != NULL && bytes == 4) {
            r->lease = read32(lease) * MS;
            const uint64_t third = r->lease / 3;
            r->interval = third != 0 && third < kHeartbeat ? third : kHeartbeat;
        }
        if (r->offered < core->offers.wanted.count) {
            r->tlvs[0] = TLV_ADDS;
            r->tlvs[1] = 0;
            ask_offers(core, r->tlvs + 2, now);
            return;
        }
        r->registered_at = now;
        r->joined_at = r->returning ? now : r->joined_at;
        r->returning = false;
        offers_settled(core, PH_OK);
    }
    r->next_at = now + (r->interval != 0 ? r->interval : kHeartbeat);
    changed(core, PH_REGISTERED, PH_OK);
}
