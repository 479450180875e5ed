/* SPDX-License-Identifier: BSD-3-Clause */
/* What the errors of routers mean for the messages on their way. */
#include "protocol/deliveries/deliveries.h"
#include "protocol/feedback/feedback.h"
#include "protocol/registration/registration.h"
#include "protocol/transport/transport.h"

static const uint64_t kGrace = 150 * MS; /* for the news of a registration to reach all routers */
/* The request of a new process may be faster than that news. */
static const uint64_t kReplyGrace = 1000 * MS;
static const uint64_t kStale = 200 * MS; /* errors may come so late after their frames */
/* Of silence, until a stopped provider with requests counts as gone. A living one has pinged by
 * then. */
static const uint64_t kStopped = 800 * MS;

/* Longer than a new router is unsettled, and shorter than the default lease of a successor. */
static const uint64_t kClosed = 12000 * MS;

/* After a restart, most providers have registered again by then and need no query. */
static const uint64_t kReturn = 1000 * MS;
/* A frame that arrives so long after a deregistration is from a new process. */
static const uint64_t kLastFrame = 250 * MS;

enum { SILENT_TIMEOUTS = 2 }; /* an agent that deregisters reports until then */

/* Whether the provider may have a turn that must precede the others at the next provider. A turn
 * that is retried after silence goes ahead by itself. */
static bool may_hold_ordered(const struct path* provider, const struct sequence* sequence) {
    for (const struct link* at = sequence->open.next; at != &sequence->open; at = at->next) {
        if (may_have_arrived(CONTAINER_OF(at, struct delivery, place.link))) {
            return true;
        }
    }
    for (const struct link* at = sequence->accepted.next; at != &sequence->accepted;
         at = at->next) {
        const struct delivery* const each = CONTAINER_OF(at, struct delivery, place.link);
        if (each->path == provider && each->retry_policy == PH_IF_GONE && is_retryable(each)) {
            return true;
        }
    }
    return false;
}

static void fail_waiting(ph_core* core, struct sequence* sequence, ph_error code) {
    struct link failed;
    list_clear(&failed);
    for (struct link* at = sequence->waiting.next; at != &sequence->waiting; at = at->next) {
        struct delivery* const delivery = CONTAINER_OF(at, struct delivery, place.link);
        if (delivery->route.absence == FAIL_IF_ABSENT) {
            list_prepend(&failed, &delivery->picked); /* the latest first, so that none is sent */
        }
    }
    for (struct delivery* delivery; (delivery = take_picked(&failed)) != NULL;) {
        if (delivery->state == WAITING && !is_numbered(delivery)) {
            delivery_fail(core, delivery, code);
        }
    }
}

/* The destination does not exist. Not `sure`: it may only have lost its lease, or the router says
 * the same of one that it cannot reach. */
static void destination_missing(ph_core* core, struct path* path, ph_error code, bool sure) {
    struct link failed, moved;
    list_clear(&failed);
    list_clear(&moved);
    path_set_gone(path, sure, core->now);
    const bool keeps_replies = !core->closing && (core->now < path->denied_at + kReplyGrace ||
                                                  caller_outlives_errors(core, path));
    for (struct link* at = path->deliveries.next; at != &path->deliveries; at = at->next) {
        struct delivery* const delivery = CONTAINER_OF(at, struct delivery, route.in_path);
        if (keeps_replies && (delivery->role == ROLE_REPLY || delivery->role == ROLE_REPLY_PART)) {
            continue;
        }
        const bool uncertain = may_have_arrived(delivery) && !is_probe(delivery);
        const bool chosen = is_direct(delivery) && is_for_any(delivery);
        const bool is_reply_or_probe =
            delivery->role >= ROLE_REPLY && (path->lapsed || core->registration.tells_departures ||
                                             delivery->role != ROLE_STATUS_PROBE);
        if (!chosen && !uncertain && delivery->route.absence == WAIT_IF_ABSENT) {
            continue;
        }
        if (!chosen && delivery->state == SENDING && delivery->copies.open != 0 &&
            core->now < delivery->copies.first_at + path_timeout(core, path)) {
            continue; /* its own error will tell that it was not delivered */
        }
        if (!is_direct(delivery) && uncertain) {
            if (delivery->search.running == NULL && delivery->retry_policy != PH_NEVER) {
                search_start(core, delivery, NULL, 0);
            }
        } else if (sure || !is_direct(delivery) ||
                   !(uncertain || (is_reply_or_probe && !core->closing))) {
            /* A sequence moves as a whole. */
            if (!chosen) {
                list_prepend(&failed, &delivery->picked);
            } else if (sure || delivery->sequence == NULL ||
                       !may_hold_ordered(path, delivery->sequence)) {
                list_append(&moved, &delivery->picked);
            }
        }
    }
    deliveries_move(core, &moved, path, code, false);
    for (struct delivery* delivery; (delivery = take_picked(&failed)) != NULL;) {
        if (delivery->sequence != NULL) {
            fail_waiting(core, delivery->sequence, code);
        }
        delivery_fail(core, delivery, code);
    }
}

/* A sender that has stood still cannot tell. It assumes so if a second provider could otherwise get
 * a message. */
static bool was_silent(const ph_core* core, const struct path* path) {
    bool silent = path->timeouts >= SILENT_TIMEOUTS;
    for (const struct link* at = path->deliveries.next;
         !silent && at != &path->deliveries && has_stalled(core);
         at = at->next) {
        const struct delivery* const each = CONTAINER_OF(at, struct delivery, route.in_path);
        silent = each->role == ROLE_STATUS_PROBE ||
                 (is_for_any(each) && may_have_arrived(each) && is_retryable(each));
    }
    return silent;
}

/* Routers stop an agent after "port unreachable", which a firewall or a lost NAT entry may cause.
 * Returns from when on the caller believes them. */
static uint64_t believed_stopped_at(const struct path* peer) {
    if (peer->accepted == 0 || peer->basic) {
        return 0;
    }
    const uint64_t frame_at = peer->sender.frame_at;
    return frame_at + (frame_at > peer->denied_at ? STOPPED_BUT_HEARD_MS * MS : kStopped);
}

/* A message could reach a new process of that agent before those that the old one has in hand. */
static void retry_with_ping(ph_core* core, struct path* peer) {
    if (peer->ping == NULL) {
        peer->pinged_at = 0;
        provider_ping(core, peer);
    }
    struct delivery* const previous = peer->retried; /* NULL: the new ping has displaced it */
    if (peer->ping != NULL && peer->ping != previous) {
        peer->retried = peer->ping;
        delivery_back_off(core, peer->ping, RETRANSMITTING);
        if (previous != NULL && previous->state != ACCEPTED) {
            delivery_resend(core, previous, true);
        }
    }
}

/* Routers of earlier releases do not say why an agent is unknown, so its last frames must tell. */
static bool has_deregistered(const ph_core* core, const struct path* path) {
    if (path->closed_at != 0 && core->now < path->closed_at + kClosed) {
        return true;
    }
    const enum departure_verdict verdict =
        departure_matters(core, path) ? departure_of(core, path) : PEER_UNEXPLAINED;
    if (verdict == PEER_BEHIND_STATIC_ROUTE) { /* one that leaves requests unanswered says so */
        return !path->lapsed && (path->accepted == 0 || path->basic);
    }
    return verdict == PEER_UNEXPLAINED ? !path->lapsed : verdict == PEER_GONE;
}

/* The agent is unreachable, or the router is unsettled. Even if the agent is gone, messages to its
 * id go on waiting, since the router may not know of a new process. */
static void leave_if_gone(ph_core* core, struct path* peer) {
    if (departure_of(core, peer) != PEER_GONE ||
        peer->sender.frame_at > peer->departure.gone_at + kLastFrame) {
        return;
    }
    path_set_gone(peer, true, core->now);
    struct link moved;
    list_clear(&moved);
    for (struct link* at = peer->deliveries.next; at != &peer->deliveries; at = at->next) {
        struct delivery* const each = CONTAINER_OF(at, struct delivery, route.in_path);
        if (is_for_any(each)) {
            list_append(&moved, &each->picked);
        }
    }
    deliveries_move(core, &moved, peer, peer->code, false);
    status_probes_fail(core, peer);
}

/* Routers hold a frame for an unreachable agent before they refuse it, so this does not wait for
 * the next error. */
void errors_departure(ph_core* core, const ph_id* agent, const struct frame* reply) {
    struct path* const peer = path_find(core, agent);
    if (peer != NULL && peer->code != PH_OK) {
        departure_told(core, peer, reply);
        if (peer->unreachable) {
            leave_if_gone(core, peer);
        }
    }
}

/* The router does not find the destination. One message tries again for all. */
static void absent(ph_core* core, struct delivery* delivery, const struct frame* frame) {
    struct path* const path = delivery->path;
    const ph_error code = frame->performative;
    const bool extended = (frame->flags & EXTENDED) != 0;
    if (code == PH_UNKNOWN_CAPABILITY && !is_direct(delivery) && !delivery->copies.named) {
        path->named = true;
        delivery_resend(core, delivery, true);
        return;
    }
    if (path->retried == NULL) {
        path->retried = delivery;
        path->denied_at = NEVER;
        path->retry_wait = 0;
    }
    if (path->retried == delivery) {
        delivery->retry.wait = path->retry_wait;
        delivery_back_off(core, delivery, RETRANSMITTING);
        path->retry_wait = delivery->retry.wait;
    } else if (delivery->state != OUT_OF_ORDER) {
        delivery_resend(core, delivery, true);
    }
    if (path->code == PH_OK) {
        path->lapsed = is_direct(delivery) && was_silent(core, path);
    }
    if (path->code == PH_OK || core->now > path->code_at + UNREACHABLE_MS * MS / 2) {
        path->absent_at = core->now;
        path->departure.told_at = path->departure.ask_at = 0;
    }
    path->code = code;
    path->code_at = core->now;
    path->unreachable = (frame->flags & UNREACHABLE) != 0;
    if (may_lack_agents(core, frame)) {
        path->lapsed |= is_direct(delivery) && code == PH_UNKNOWN_AGENT;
        path->denied_at = NEVER;
        path->troubled_at = core->now;
        if (path->retried == delivery && is_direct(delivery)) {
            if (path->unreachable || core->now >= path->absent_at + kReturn) {
                departure_ask(core, path);
            }
            leave_if_gone(core, path);
            unreachable_leave(core, path);
        }
        return;
    }
    path->denied_at = min_u64(path->denied_at, core->now);
    const bool stopped = code == PH_NO_PROVIDER && is_direct(delivery);
    if (!stopped && path->retried == delivery && is_direct(delivery)) {
        departure_ask(core, path);
    }
    if (stopped && core->now < believed_stopped_at(path)) {
        retry_with_ping(core, path);
        path->retried->retry.at = min_u64(path->retried->retry.at, believed_stopped_at(path));
        delivery_set_timer(core, path->retried);
        return;
    }
    if (stopped || (!extended && delivery->fragments.count == 1) ||
        (path->retried == delivery &&
         delivery->retry.at + core->registration.schedule.rtt > path->denied_at + kGrace)) {
        destination_missing(
            core, path, code, stopped || (extended && has_deregistered(core, path)));
    }
}

static void too_large(ph_core* core, struct delivery* delivery, unsigned limit) {
    struct path* const path = delivery->path;
    jumbo_fall_back(core, delivery);
    size_lower(core, path, limit);
    /* A message that was divided for an earlier provider may have gone to this one whole. */
    const bool fits = frames_fit(core, delivery) && delivery->fragments.bytes != 0 &&
                      delivery->fragments.bytes <= fragment_bytes_of(core, delivery);
    if (fits && core->now <= delivery->fragments.fragmented_at + kStale) {
        if (delivery->state != BACKING_OFF) {
            delivery_back_off(core, delivery, BACKING_OFF);
        }
    } else if (fits && size_of(core, path) <= DATAGRAM_MIN) {
        delivery_fail(core, delivery, PH_TOO_LARGE);
    } else {
        if (fits) { /* the router has not told the limit, or does not know it */
            size_lower(core, path, size_of(core, path) > DATAGRAM_SMALL ? DATAGRAM_SMALL : 0);
        }
        delivery_resend(core, delivery, true);
        delivery_fragment(core, delivery);
    }
}

/* Whether the error concerns the provider that this caller has chosen, and its only copy. */
static bool refuses_chosen_slot(const struct delivery* delivery, const struct frame* error) {
    return delivery->role == ROLE_REQUEST && delivery->route.has_slot_mark &&
           !is_redirected(delivery) && attempt_of(error) != 0 &&
           delivery->copies.open == 1U << attempt_of(error) &&
           (error->performative <= PH_NO_PROVIDER || error->performative == PH_FORBIDDEN);
}

void errors_frame(ph_core* core, const struct frame* frame) {
    if (frame->performative == RATE_LIMITED) {
        throttle_pause(core, frame);
    }
    struct delivery* const delivery = delivery_find(core, frame->conversation, frame->number, NULL);
    if (delivery == NULL && frame->performative == PH_TOO_LARGE) {
        size_refused(core, frame, error_limit(frame));
    }
    /* An error does not name the destination, so it could be about any with these ids. */
    if (delivery == NULL || delivery->state == WAITING || delivery->state == ACCEPTED ||
        delivery_find(core, frame->conversation, frame->number, delivery) != NULL) {
        return;
    }
    const unsigned attempt = attempt_of(frame);
    const ph_error code = frame->performative;
    if (refuses_chosen_slot(delivery, frame)) {
        struct path* const provider = delivery->path;
        struct link picked;
        list_clear(&picked);
        list_append(&picked, &delivery->picked);
        provider->free_slots.count = delivery->copies.open = 0;
        deliveries_move(core, &picked, provider, code, false);
        return;
    }
    if (verdicts_error(core, delivery, frame)) {
        return;
    }
    if (delivery->batching.state != UNBATCHED && code == MALFORMED) {
        if (is_capability_batch(delivery)) { /* else it is about the pack in which it was */
            close_attempt(delivery, attempt);
            batch_send_singly(core, delivery, frame);
        }
        return;
    }
    /* Without an attempt, it may be about a later fragment that was sent again. */
    if ((attempt != 0 || !delivery->fragments.resent) && !close_attempt(delivery, attempt)) {
        return;
    }
    if (attempt == 0 && delivery->fragments.resent && !is_direct(delivery) &&
        (frame->flags & EXTENDED) != 0) {
        return; /* about a fragment to a provider that it has left */
    }
    if (code <= PH_NO_PROVIDER) {
        absent(core, delivery, frame);
    } else if (code == PH_TOO_LARGE) {
        too_large(core, delivery, error_limit(frame));
    } else if (!is_transient(code)) {
        delivery_fail(core, delivery, code);
    } else if (delivery->state == SENDING || delivery->state == RETAINED) {
        delivery->retry.refusal = (uint8_t)code;
        if (code == OVERLOADED || code == RATE_LIMITED) {
            count_loss(delivery);
        }
        if (code == RATE_LIMITED) {
            throttle_retry(core, delivery);
        } else {
            delivery_back_off(core, delivery, BACKING_OFF);
        }
    }
}
