/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages from other agents: repetitions are left out, the order is restored, and what has arrived
 * is reported to the sender. */
#include <stdlib.h>

#include "protocol/arrival.h"
#include "protocol/internal.h"

static const uint64_t kLate = 50 * MS;      /* in the socket */
static const uint64_t kReportWait = 5 * MS; /* an answer within this time makes a report needless */

void arrivals_open(struct arrivals* all) {
    struct link* const lists[] = {&all->transfers_by_age,
                                  &all->orders_by_age,
                                  &all->holding,
                                  &all->jobs_by_age,
                                  &all->reporting,
                                  &all->urgent};
    for (size_t i = 0; i < sizeof lists / sizeof(void*); ++i) {
        list_clear(lists[i]);
    }
    all->check_at = all->report_at = NEVER;
}

static bool is_known(ph_core* core, const struct frame* frame, uint64_t hash) {
    return seen_before(core, hash) ||
           (frame->performative == REQUEST &&
            job_find(core, &frame->from, frame->conversation, frame->number) != NULL);
}

static void report_taken(ph_core* core,
                         const struct arrival* arrival,
                         uint64_t wait,
                         uint64_t now) {
    const struct frame* const frame = &arrival->frame;
    uint8_t run[RUN_BYTES];
    if (arrival->order != NULL) {
        write32(write32(run, (uint32_t)arrival->order->key.number), arrival->order->next);
        report(core, frame, TAKEN, run, sizeof run, wait, now);
    } else if ((frame->flags & (FRAGMENT | EXTENDED)) == FRAGMENT) {
        report_basic(core, frame, arrival->count, arrival->count, PH_OK, NULL, 0, wait, now);
    } else {
        report(core, frame, TAKEN, NULL, 0, wait, now);
    }
}

/* A basic sender gives up after any refusal, and tries again after silence. */
void arrival_refuse(ph_core* core, const struct frame* frame, ph_error code, uint64_t now) {
    const uint8_t detail = (uint8_t)code;
    if ((frame->flags & EXTENDED) != 0) {
        report(core, frame, REFUSED, &detail, 1, 0, now);
    } else if (code != OVERLOADED && code != DRAINING) {
        report_basic(core, frame, 0, 0, code, NULL, 0, 0, now);
    }
}

bool arrival_admit(ph_core* core, struct arrival* arrival, uint64_t now) {
    const struct frame* const frame = &arrival->frame;
    if ((frame->flags & REPEATED) != 0 ||
        ((frame->flags & EXTENDED) != 0 && !same_id(&frame->to, &core->id) &&
         seen_before(core, fence_of(arrival->hash)))) {
        uint8_t offered[4];
        write32(offered, (uint32_t)earlier(offered_time(core, now) / MS, UINT32_MAX));
        seen_add(core, fence_of(arrival->hash), now);
        report(core, frame, NOT_SEEN, offered, sizeof offered, 0, now);
        return false;
    }
    ph_error code = inbox_refusal(core, arrival);
    if (code == PH_OK && is_early(arrival) && !orders_have_room(core, now)) {
        code = OVERLOADED;
    }
    if (code != PH_OK) {
        arrival_refuse(core, frame, code, now);
    }
    return code == PH_OK;
}

/* --- whole messages --- */

/* False: no memory. */
static bool take_turn(ph_core* core, struct arrival* arrival, uint64_t now) {
    if (arrival->order != NULL && is_known(core, &arrival->frame, arrival->hash)) {
        ph_free(arrival->message); /* it has come in an earlier run */
    } else if (inbox_accept(core, arrival, now)) {
        seen_add(core, arrival->hash, now);
    } else {
        return false;
    }
    if (arrival->order != NULL) {
        ++arrival->order->next;
    }
    return true;
}

/* Hands over the early messages whose turn it is, even if the program is full by now. */
static void release(ph_core* core, struct order* order, uint64_t now) {
    struct arrival arrival, last = {.order = NULL};
    while (order_take(core, order, &arrival)) {
        const ph_error code = inbox_refusal(core, &arrival);
        if (code != PH_OK && code != OVERLOADED) {
            ph_free(arrival.message);
            order_drop(core, order);
        } else if (take_turn(core, &arrival, now)) {
            last = arrival;
        }
    }
    if (last.order != NULL) {
        last.frame.flags &= (uint16_t)~ATTEMPT_BITS;
        report_taken(core, &last, 0, now);
    }
}

void arrival_complete(ph_core* core, struct arrival* arrival, uint64_t now) {
    const struct frame* const frame = &arrival->frame;
    if (is_early(arrival)) {
        if (arrival_keep(arrival) && order_hold(core, arrival)) {
            core->arrivals.check_at = earlier(core->arrivals.check_at, now + GIVE_UP_MS * MS);
            report(core, frame, HELD, NULL, 0, 0, now);
        }
        return;
    }
    bool soon = (frame->performative == REQUEST || is_answer(frame->performative)) &&
                (frame->flags & (FRAGMENT | PART)) == 0;
    if (!take_turn(core, arrival, now)) {
        return;
    }
    if (arrival->order != NULL && !list_is_empty(&arrival->order->early)) {
        soon = false;
        release(core, arrival->order, now);
    }
    report_taken(core, arrival, soon ? kReportWait : 0, now);
}

/* --- probes --- */

static void probe(ph_core* core, struct arrival* arrival, uint64_t now) {
    const struct frame* const frame = &arrival->frame;
    if (frame->bytes < PROBE_BYTES) {
        /* The sender looks for a provider, or wants to know whether this agent lives. */
        if (core->closing && !same_id(&frame->to, &core->id)) {
            arrival_refuse(core, frame, DRAINING, now);
            return;
        }
    } else if (frame->data[0] == ASK || frame->data[0] == CANCEL) {
        const struct frame about = {.from = frame->from,
                                    .conversation = frame->conversation,
                                    .number = read64(frame->data + 1),
                                    .flags = EXTENDED,
                                    .performative = REQUEST};
        const uint64_t hash = hash_key(core, &about.from, about.conversation, about.number);
        if (frame->data[0] == ASK && is_known(core, &about, hash)) {
            report(core, &about, TAKEN, NULL, 0, 0, now);
            return;
        }
        seen_add(core, frame->data[0] == ASK ? fence_of(hash) : hash, now);
        transfer_end(core, transfer_find(core, &about, hash));
        job_abandon(core, job_find(core, &about.from, about.conversation, about.number), now);
    }
    report(core, frame, TAKEN, NULL, 0, 0, now);
}

/* --- frames --- */

/* False: the fragment is malformed, or empty. */
static bool read_position(struct arrival* arrival) {
    const struct frame* const frame = &arrival->frame;
    size_t bytes = 0;
    const uint8_t* const value = tlv_find(frame->tlvs, frame->tlv_bytes, TLV_FRAGMENT, &bytes);
    if (value != NULL && bytes == FRAGMENT_BYTES) {
        arrival->index = read16(value);
        arrival->count = read16(value + 2);
    }
    return arrival->index < arrival->count && frame->bytes != 0;
}

/* Reads the TLVs of an extended sender. False: the frame needs nothing more. */
static bool find_turn(ph_core* core, struct arrival* arrival, uint64_t now) {
    const struct frame* const frame = &arrival->frame;
    size_t bytes = 0;
    const uint8_t* value = tlv_find(frame->tlvs, frame->tlv_bytes, TLV_PART, &bytes);
    if (value != NULL && bytes == PART_BYTES) {
        arrival->is_part = true;
        arrival->request = read64(value);
        arrival->incarnation = read32(value + 8);
    }
    value = tlv_find(frame->tlvs, frame->tlv_bytes, TLV_ORDER, &bytes);
    if (value == NULL || bytes != ORDER_BYTES) {
        return true;
    }
    struct order* const order = order_get(core, frame, read32(value), read32(value + 8), now);
    if (order == NULL) {
        return false;
    }
    arrival->order = order;
    arrival->turn = read32(value + 4);
    if (!list_is_empty(&order->early)) {
        release(core, order, now);
    }
    if (precedes(arrival->turn, order->next)) {
        report_taken(core, arrival, 0, now);
        return false;
    }
    if (order_holds(core, order, arrival->turn)) {
        report(core, frame, HELD, NULL, 0, 0, now);
        return false;
    }
    return true;
}

/* A feed repeats a message that a policy redirects, since its providers lack it. */
static void take_unacknowledged(ph_core* core, struct arrival* arrival, uint64_t now) {
    const struct frame* const frame = &arrival->frame;
    const bool of_feed = (frame->flags & PART) != 0;
    const uint64_t hash =
        of_feed ? hash_key(core, &frame->from, frame->conversation, frame->number) : 0;
    if (!(of_feed && seen_before(core, hash)) && inbox_refusal(core, arrival) == PH_OK &&
        inbox_accept(core, arrival, now) && of_feed) {
        seen_add(core, hash, now);
    }
}

void arrivals_frame(ph_core* core, const struct frame* frame, uint64_t came_at, uint64_t now) {
    struct arrival arrival = {.frame = *frame, .came_at = came_at, .name = ""};
    if ((frame->flags & EXTENDED) == 0) {
        arrival.frame.flags %= EXTENDED; /* the higher flags need that one */
    }
    if ((frame->flags & (FRAGMENT | ACKNOWLEDGE)) == 0) {
        take_unacknowledged(core, &arrival, now);
        return;
    }
    if ((now > came_at + kLate || !same_id(&frame->to, &core->id)) &&
        (frame->flags & EXTENDED) != 0 && !is_answer(frame->performative) && !frame->follows &&
        pace_may_have_lapsed(&core->registration.pace, now)) {
        /* Its sender may take this agent for gone, and give it to another one. One that follows a
         * redirect could not send it to this agent's id. */
        arrival.frame.flags |= REPEATED;
    }
    arrival.hash = hash_key(core, &frame->from, frame->conversation, frame->number);
    if ((arrival.frame.flags & PROBE) != 0) {
        probe(core, &arrival, now);
        return;
    }
    if ((frame->flags & FRAGMENT) != 0 && !read_position(&arrival)) {
        return;
    }
    if (frame->tlv_bytes != 0 && (frame->flags & EXTENDED) != 0 &&
        !find_turn(core, &arrival, now)) {
        return;
    }
    if (!is_known(core, frame, arrival.hash)) {
        if ((frame->flags & FRAGMENT) != 0) {
            transfer_fragment(core, &arrival, now);
        } else if (arrival_admit(core, &arrival, now)) {
            if (core->arrivals.transfers.count != 0) { /* a failure takes the place of an answer */
                transfer_end(core, transfer_find(core, frame, arrival.hash));
            }
            arrival_complete(core, &arrival, now);
        }
    } else if (arrival.order != NULL) { /* in a new run; it only takes its turn */
        arrival.frame.bytes = 0;
        arrival_complete(core, &arrival, now);
    } else {
        report_taken(core, &arrival, 0, now);
    }
}

uint64_t arrivals_due(ph_core* core, uint64_t now) {
    struct arrivals* const all = &core->arrivals;
    if (now >= all->check_at) {
        orders_drop_silent(core, GIVE_UP_MS * MS, now);
        all->check_at = earlier(transfers_due(core, now),
                                list_is_empty(&all->holding) ? NEVER : now + GIVE_UP_MS * MS);
    }
    return earlier(all->check_at, reports_due(core, now));
}

void arrivals_close(ph_core* core) {
    struct arrivals* const all = &core->arrivals;
    while (!list_is_empty(&all->transfers_by_age)) {
        transfer_end(core, OWNER(all->transfers_by_age.next, struct transfer, by_age));
    }
    while (!list_is_empty(&all->jobs_by_age)) {
        job_forget(core, OWNER(all->jobs_by_age.next, struct job, by_age));
    }
    orders_close(core);
    free(all->transfers.buckets);
    free(all->jobs.buckets);
    free(all->seen[0].hash);
    free(all->seen[1].hash);
}
