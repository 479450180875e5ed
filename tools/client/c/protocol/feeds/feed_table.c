/* SPDX-License-Identifier: BSD-3-Clause */
/* Looks up a publisher's feeds, schedules subscribers_review() for them, and counts the feeds that
 * await ACKs. */
#include "protocol/feeds/feeds.h"

struct feed* feed_to(const ph_core* core, const ph_id* capability) {
    const uint64_t hash = hash_id(capability, core->seed);
    for (struct entry* at = NULL;
         (at = table_find(&core->feeds.by_capability, hash, at)) != NULL;) {
        struct feed* const feed = CONTAINER_OF(at, struct feed, by_capability);
        if (same_id(&feed->to.id, capability)) {
            return feed;
        }
    }
    return NULL;
}

struct feed* feed_of(const ph_core* core, uint64_t message_id) {
    const uint64_t id = message_id >> NUMBER_BITS, hash = hash_add(core->seed, id);
    for (struct entry* at = NULL; (at = table_find(&core->feeds.by_id, hash, at)) != NULL;) {
        struct feed* const feed = CONTAINER_OF(at, struct feed, by_id);
        if (feed->id == id) {
            return feed;
        }
    }
    return NULL;
}

void feed_set_unsettled(ph_core* core, struct feed* feed, bool unsettled) {
    core->feeds.unsettled = core->feeds.unsettled - feed->unsettled + unsettled;
    feed->unsettled = unsettled;
}

void feed_review_at(ph_core* core, struct feed* feed, uint64_t at) {
    feed->review_at = min_u64(feed->review_at, at);
    timer_set(&core->feeds.timers, &feed->timer, at);
}
