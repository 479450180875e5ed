/* SPDX-License-Identifier: BSD-3-Clause */
/* Decides which fragments of a message are sent next, after a receiver or a router has responded.
 */
#include "protocol/transport/transport.h"

/* Lower limit on the fragment size in refragmentation. An ACK of fragments this small is still no
 * longer than one of them. */
enum { FRAGMENT_BYTES_MIN = 64 };

void fragments_withdraw(ph_core* core, struct delivery* delivery) {
    flight_discard(core, delivery);
    delivery->fragments.mode = SEND_ALL;
}

void fragments_reset(struct delivery* delivery) {
    delivery->fragments.first = FIRST_NOT_DUE;
    delivery_undivide(delivery);
    copies_restarted(&delivery->copies);
}

bool fragments_start_over(ph_core* core, struct delivery* delivery) {
    delivery_resend(core, delivery, true);
    if (delivery->fragments.count > 1 && !delivery_fragment(core, delivery)) {
        return false;
    }
    delivery->fragments.limit = (unsigned)min_u64(delivery->fragments.limit, FIRST_FRAGMENTS);
    delivery->fragments.sent = 0;
    delivery->fragments.mode = SEND_ALL;
    delivery->retry.wait = 0;
    copies_restarted(&delivery->copies);
    return true;
}

void fragments_cut_smaller(ph_core* core, struct delivery* delivery, bool sends_all) {
    struct fragments* const fragments = &delivery->fragments;
    const unsigned before = fragments->bytes;
    const unsigned each = (unsigned)((fragments->payload_bytes - 1) / fragments->count);
    if (each < FRAGMENT_BYTES_MIN) {
        delivery_back_off(core, delivery, BACKING_OFF);
        return;
    }
    fragments->resent = may_have_arrived(delivery);
    copies_renumbered(&delivery->copies);
    delivery_resend(core, delivery, true);
    fragments->bytes = each;
    if (!delivery_fragment(core, delivery)) {
        fragments->bytes = before;
    }
    fragments->mode = sends_all ? SEND_ALL : fragments->mode;
}

void fragments_incomplete(const ph_core* core, struct delivery* delivery) {
    if (is_wholly_sent(delivery) && delivery->fragments.sent < delivery->fragments.count) {
        copies_incomplete(&delivery->copies, core->now);
        delivery->fragments.resent = false;
    }
}

void fragments_continue(ph_core* core, struct delivery* delivery, const struct received* has) {
    const unsigned limit = has->received + fragments_ahead(delivery);
    delivery->fragments.limit =
        (unsigned)max_u64(delivery->fragments.limit, min_u64(limit, delivery->fragments.count));
    /* A message that was paused until its first fragment was ACKed goes to the front of the send
     * queue. If it went to the back, all messages would end up half sent at once. */
    const bool resumes = delivery->fragments.mode == SEND_FIRST_ONLY;
    if (resumes ||
        (delivery->fragments.in_flight == 0 && list_is_empty(&delivery->fragments.lost) &&
         delivery->fragments.first == FIRST_NOT_DUE &&
         delivery->fragments.sent >= delivery->fragments.limit)) {
        delivery->fragments.mode = SEND_ALL;
        const bool lacks_first = !is_received(has, 0) && delivery->fragments.each->path == NULL;
        delivery->fragments.first = lacks_first ? FIRST_DUE : FIRST_NOT_DUE;
        delivery->fragments.settled = 0;
        for (unsigned i = 1; i < delivery->fragments.sent; ++i) {
            if (!is_received(has, i) && delivery->fragments.each[i].path == NULL) {
                delivery->fragments.arrived[i / 8] &= (uint8_t) ~(1U << i % 8);
                list_append(&delivery->fragments.lost, &delivery->fragments.each[i].link);
            }
        }
    }
    delivery->retry.wait = 0;
    delivery_enqueue(core, delivery, resumes);
}

void fragments_answered(ph_core* core, struct delivery* request, struct path* peer) {
    request->path->congestion.rtt.basic = peer->features.basic;
    outage_note_ack(core, request, peer);
    fragments_arrived(core, request, NULL, (struct ack_timing){peer, 1, NEVER});
}

void path_resume(ph_core* core, struct path* peer) {
    peer->congestion.timeouts = 0;
    path_schedule(core, peer);
}
