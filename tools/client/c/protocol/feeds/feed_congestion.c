/* SPDX-License-Identifier: BSD-3-Clause */
/* Tells the pacer (the congestion control for all flows of this agent) which pub/sub frames have
 * arrived and which were lost, according to the subscribers' ACKs. */
#include "protocol/common/common.h"
#include "protocol/feeds/feeds.h"

static unsigned frames_between(const struct feed* feed, uint64_t from, uint64_t until) {
    from = max_u64(from, floor_of(feed));
    until = min_u64(until, feed->unsent.position);
    return from < until
               ? (unsigned)(history_frame_at(feed, until - 1) + 1 - history_frame_at(feed, from))
               : 0;
}

/* Whether the feed's losses are reported to the pacer as congestion. A feed of short frames is
 * exempt, as short unicast messages are; once it has a backlog, batching makes its frames long.
 * Under a router's rate limit, feed_budget.c limits the rate instead. */
static bool loss_counts(const ph_core* core, const struct feed* feed) {
    return feed->payload_bytes > DATAGRAM_MIN / 2 && !is_rate_limited(core);
}

void congestion_count_round(ph_core* core,
                            struct feed* feed,
                            const struct member* member,
                            const struct gap* gaps,
                            size_t count) {
    unsigned lost = 0;
    for (size_t i = 0; i < count; ++i) {
        lost += frames_between(feed, gaps[i].from, min_u64(gaps[i].until, member->repaired));
    }
    lost = (unsigned)min_u64(lost, member->retransmits);
    pacer_arrived(core, &feed->paced, member->retransmits - lost, member->retransmits - lost);
    if (lost != 0 && !is_flooded(core, feed, member) && loss_counts(core, feed)) {
        pacer_lost(core, &feed->paced, lost, lost, member->repaired_at);
    }
}

/* Advances `member->counted` to the position `until`, and returns the number of frames in between.
 * Returns 0 if the publisher does not respect this subscriber's window, because its losses then do
 * not indicate congestion. */
static unsigned count_until(const struct feed* feed, struct member* member, uint64_t until) {
    const uint64_t from = member->counted;
    member->counted = max_u64(from, min_u64(until, feed->unsent.position));
    return member->listed && member->state == KEEPS_UP && member->lead == 0
               ? frames_between(feed, from, member->counted)
               : 0;
}

static void count_arrived(ph_core* core, struct feed* feed, struct member* member, uint64_t until) {
    const uint64_t from = member->counted;
    const unsigned copies = count_until(feed, member, until);
    if (copies == 0) {
        return;
    }
    if (from <= feed->lost_from && feed->lost_from < member->counted &&
        frames_between(feed, feed->lost_from, NEVER) != 0 &&
        sent_frame(feed, history_frame_at(feed, feed->lost_from))->shared_at == 0) {
        /* This subscriber has the first transmission of the frame that another one lost, so the
         * loss occurred after the router had copied the frame to the subscribers. */
        feed->paces_new_frames = false;
    }
    const unsigned frames = frames_between(feed, max_u64(from, feed->arrived_until), until);
    feed->arrived_until = max_u64(feed->arrived_until, member->counted);
    pacer_arrived(core, &feed->paced, frames, copies);
}

static void count_lost(ph_core* core, struct feed* feed, struct member* member, uint64_t until) {
    const uint64_t from = member->counted;
    const unsigned copies = count_until(feed, member, until);
    if (copies == 0 || !loss_counts(core, feed)) {
        return;
    }
    feed->paces_new_frames = from >= feed->arrived_until;
    /* If the bottleneck is the publisher's own link, one retransmission serves all subscribers, so
     * the pacer must not treat them as many separate receivers. */
    feed->paced.has_many_receivers = feed->listed_count > 2 && !is_congested(core);
    feed->lost_from = from;
    const unsigned frames = frames_between(feed, max_u64(from, feed->lost_until), member->counted);
    feed->lost_until = max_u64(feed->lost_until, member->counted);
    const struct sent* const last = sent_frame(feed, history_frame_at(feed, member->counted - 1));
    pacer_lost(core, &feed->paced, frames, copies, last->at);
}

void congestion_count_first_copies(
    ph_core* core, struct feed* feed, struct member* member, const struct gap* gaps, size_t count) {
    count_arrived(core, feed, member, member->next);
    for (size_t i = 0; i < count; ++i) {
        count_arrived(core, feed, member, gaps[i].from);
        count_lost(core, feed, member, gaps[i].until);
    }
}
