/* SPDX-License-Identifier: BSD-3-Clause */
/* Retained replies: a reply is sent once, outside the congestion window, and kept in case the
 * caller asks again. The reply also serves as the request's ACK, so if it is lost, the caller
 * retransmits the request. The reply thus needs no RTO of its own, and the caller can delay its ACK
 * and combine it with many others. After a loss, replies use the window and RTO for a while. */
#include "protocol/common/common.h"
#include "protocol/transport/transport.h"

/* Limit on replies longer than DATAGRAM_MIN that bypass the congestion window between two ACK
 * frames from their caller. This is more than one ACK frame can acknowledge. */
enum { LONG_RETAINED_MAX = 64 };

/* A retained reply (one that was sent once, without an RTO) is retransmitted after this time
 * without an ACK, even if its caller has not asked again. */
static const uint64_t kKeep = ACK_LATE + 500 * MS;
/* For this long after a sign of loss, a re-registration or a flush, replies are not retained but
 * sent normally, with the congestion window and an RTO. */
static const uint64_t kAfterLoss = 1000 * MS;

/* Whether a reply may bypass the window. Short replies need no limit here: they are about as long
 * as requests, so the caller's window limits them. */
static bool has_room(const struct path* caller, bool is_long) {
    return list_is_empty(&caller->congestion.ready) &&
           (!is_long || (caller->congestion.in_flight < WINDOW_MIN &&
                         caller->long_retained < LONG_RETAINED_MAX));
}

static bool is_undisturbed(const ph_core* core, const struct path* caller) {
    const struct deliveries* const all = &core->deliveries;
    return !core->closing && !core->leaving && caller->retried == NULL &&
           caller->congestion.timeouts == 0 &&
           core->now >= max_u64(all->paused_until,
                                max_u64(all->retains_no_reply_until,
                                        caller->as_caller.retains_no_reply_until));
}

bool reply_send_and_keep(ph_core* core, struct delivery* reply) {
    const struct job* const job = reply->job;
    struct path* const caller = reply->path;
    const bool is_long = reply->fragments.payload_bytes > DATAGRAM_MIN;
    if (reply->role != ROLE_REPLY || job == NULL || !job->asks_again || !is_listed(&job->unacked) ||
        reply->sequence != NULL || !has_room(caller, is_long) || !is_undisturbed(core, caller) ||
        !frames_fit(core, reply)) {
        return false;
    }
    delivery_set_state(reply, RETAINED);
    send_frame(core, reply, 0);
    ack_withdraw(core, reply);
    list_append(&caller->as_caller.retained, &reply->route.ready);
    caller->long_retained += is_long ? 1 : 0;
    reply->retry.at = core->now + kKeep;
    delivery_set_timer(core, reply);
    return true;
}

void reply_asked_again(ph_core* core, const struct frame* request) {
    struct job* const job = job_find(core, &request->from, request->conversation, request->number);
    if (job == NULL) {
        return;
    }
    /* The request now gets its own ACK, so the caller will stop retransmitting it. */
    job->asks_again = false;
    struct delivery* at = NULL;
    while ((at = delivery_find(core, request->conversation, request->number, at)) != NULL) {
        if (at->job == job && at->state == RETAINED) {
            at->path->as_caller.retains_no_reply_until = core->now + kAfterLoss;
            delivery_resend(core, at, false);
        }
    }
}

void retained_reply_acked(const ph_core* core, const struct delivery* reply, uint64_t delay) {
    const uint64_t rtt = core->now - reply->copies.first_at;
    struct congestion* const flow = &reply->path->congestion;
    rtt_sample(&flow->rtt, (double)rtt, (double)delay, flow->in_flight, core->now);
}

void retained_replies_retransmit(ph_core* core, struct path* caller) {
    caller->as_caller.retains_no_reply_until = core->now + kAfterLoss;
    for (struct link* at; (at = list_take(&caller->as_caller.retained)) != NULL;) {
        delivery_resend(core, CONTAINER_OF(at, struct delivery, route.ready), false);
    }
}

void retained_replies_hurry(ph_core* core, uint64_t now) {
    const struct link* const callers = &core->callers.all;
    const bool may_have_some = now >= core->deliveries.retains_no_reply_until;
    core->now = now;
    core->deliveries.retains_no_reply_until = now + kAfterLoss;
    for (struct link* at = callers->next; may_have_some && at != callers; at = at->next) {
        retained_replies_retransmit(core, path_of(CONTAINER_OF(at, struct sender, calling)));
    }
}
