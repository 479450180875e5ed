/* SPDX-License-Identifier: BSD-3-Clause */
/* Answers that are sent once and kept. A caller repeats a request of which it has heard nothing, so
 * an answer in the place of the report needs no timeout of its own. Its report can then wait for
 * many others. After a loss, answers use the window and its timers again for a while. */
#include "protocol/common/common.h"
#include "protocol/transport/transport.h"

enum { LONG_KEPT_MAX = 64 }; /* between two reports; more than one frame of reports names */

static const uint64_t kKeep = REPORT_LATE + 500 * MS; /* then it is repeated unasked */
static const uint64_t kAfterLoss = 1000 * MS;

/* The caller's window limits short answers, as they are about as long as requests. */
static bool has_room(const struct path* caller, bool is_long) {
    return list_is_empty(&caller->ready) &&
           (!is_long || (caller->in_flight < WINDOW_MIN && caller->long_kept < LONG_KEPT_MAX));
}

static bool is_undisturbed(const ph_core* core, const struct path* caller) {
    const struct deliveries* const all = &core->deliveries;
    return !core->closing && !core->leaving && caller->retried == NULL && caller->timeouts == 0 &&
           core->now >= max_u64(all->paused_until,
                                max_u64(all->repeats_answers_until, caller->repeats_answers_until));
}

bool answer_send_and_keep(ph_core* core, struct delivery* answer) {
    const struct job* const job = answer->job;
    struct path* const caller = answer->path;
    const bool is_long = answer->fragments.payload_bytes > DATAGRAM_MIN;
    if (answer->role != AN_ANSWER || job == NULL || !job->asks_again ||
        !is_listed(&job->unreported) || answer->sequence != NULL || !has_room(caller, is_long) ||
        !is_undisturbed(core, caller) || !frames_fit(core, answer)) {
        return false;
    }
    delivery_set_state(answer, KEPT);
    send_frame(core, answer, 0);
    report_withdraw(core, answer);
    list_append(&caller->kept, &answer->route.ready);
    caller->long_kept += is_long ? 1 : 0;
    answer->retry.at = core->now + kKeep;
    delivery_set_timer(core, answer);
    return true;
}

void answer_asked_again(ph_core* core, const struct frame* request) {
    struct job* const job = job_find(core, &request->from, request->conversation, request->number);
    if (job == NULL) {
        return;
    }
    job->asks_again = false; /* it gets a report now */
    struct delivery* at = NULL;
    while ((at = delivery_find(core, request->conversation, request->number, at)) != NULL) {
        if (at->job == job && at->state == KEPT) {
            at->path->repeats_answers_until = core->now + kAfterLoss;
            delivery_resend(core, at, false);
        }
    }
}

void kept_answers_repeat(ph_core* core, struct path* caller) {
    caller->repeats_answers_until = core->now + kAfterLoss;
    for (struct link* at; (at = list_take(&caller->kept)) != NULL;) {
        delivery_resend(core, CONTAINER_OF(at, struct delivery, route.ready), false);
    }
}

void kept_answers_hurry(ph_core* core, uint64_t now) {
    const struct link* const callers = &core->callers.all;
    const bool may_have_some = now >= core->deliveries.repeats_answers_until;
    core->now = now;
    core->deliveries.repeats_answers_until = now + kAfterLoss;
    for (struct link* at = callers->next; may_have_some && at != callers; at = at->next) {
        kept_answers_repeat(core, path_of(CONTAINER_OF(at, struct sender, calling)));
    }
}
