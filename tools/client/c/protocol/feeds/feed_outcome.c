/* SPDX-License-Identifier: BSD-3-Clause */
/* Tracks whether every live subscriber has received a feed's messages or knows that it missed them.
 * Decides how long flush and close wait for that, and reports a failure to the application. */
#include "protocol/common/common.h"
#include "protocol/feeds/feeds.h"
#include "protocol/transport/transport.h"

/* A closing publisher repeats its subscriber query for this long if the router says that its tables
 * may not have converged. Convergence usually takes 2.5 s. */
static const uint64_t kConverge = 3500 * MS;
/* A closing publisher waits this long for a fresh subscriber list from the router. */
static const uint64_t kLastList = 1000 * MS;
/* Intervals between subscriber queries. kUrgentList applies while the publisher needs a list to
 * close, or a subscriber's ACK is overdue. Otherwise the interval is an eighth of the feed's idle
 * time, clamped to the range from kIdleList to kIdleListMax. */
static const uint64_t kUrgentList = 250 * MS, kIdleList = 1000 * MS, kIdleListMax = 30000 * MS;

bool outcome_may_lack_subscribers(const struct feed* feed, uint64_t now) {
    return now < feed->watch_until ||
           (feed->verified_frames < feed->frames && now < feed->sent_at + IDLE_TIMEOUT_MS * MS);
}

/* Returns until when a closing publisher waits for subscriber lists; 0: no wait. An open publisher
 * finds returning subscribers with later queries, but a closing publisher must query now. */
static uint64_t closing_waits_until(const ph_core* core, const struct feed* feed) {
    if (!core->feeds.closing || !outcome_may_lack_subscribers(feed, core->now)) {
        return 0;
    }
    return max_u64(
        feed->verified_frames < feed->frames ? feed->unverified_at + kConverge : 0,
        feed->covered_at < core->feeds.closing_at ? core->feeds.closing_at + kLastList : 0);
}

static uint64_t next_list_at(const ph_core* core, const struct feed* feed, bool is_urgent) {
    const bool is_stale = feed->listing_position < feed->flush_until ||
                          (is_urgent && feed->listing_at < core->feeds.closing_at);
    if (is_stale && feed->unsent.position >= feed->flush_until) {
        return core->now;
    }
    if (is_urgent) {
        return feed->listing_at + subscribers_relist_wait(core, feed, kUrgentList);
    }
    if (!feed->unconfirmed && !outcome_may_lack_subscribers(feed, core->now)) {
        return NEVER;
    }
    const uint64_t idle =
        feed->cause != 0 ? 0 : feed->listing_at - min_u64(feed->listing_at, feed->sent_at);
    const uint64_t interval =
        max_u64(max_u64(kIdleList, subscribers_refresh(feed)), min_u64(idle / 8, kIdleListMax));
    return max_u64(feed->sent_at + LAZY_MS * MS,
                   feed->listed_frames != 0 ? feed->listing_at + interval : 0);
}

bool outcome_review(ph_core* core, struct feed* feed, struct awaited awaited, uint64_t* next) {
    const bool lacks_list = feed->covered < feed->unsent.position;
    /* Any page of any subscriber list counts as progress: the feed's query may have many pages, or
     * wait behind other queries. */
    const bool is_paging = lacks_list && feed->listing && feed->cause == 0;
    const uint64_t progress_at =
        max_u64(max_u64(feed->sent_at, feed->progress_at), is_paging ? core->feeds.page_at : 0);
    feed->unconfirmed = lacks_list || awaited.from != NEVER;
    feed->confirmed = min_u64(feed->covered, awaited.from);
    const uint64_t closing_until = closing_waits_until(core, feed);
    const uint64_t until =
        max_u64(feed->unconfirmed ? progress_at + CONFIRM_WAIT_MS * MS : 0, closing_until);
    const bool waits = core->now < until;
    const uint64_t list_at = next_list_at(
        core, feed, (waits && (awaited.overdue || feed->cause != 0)) || core->now < closing_until);
    if (core->now >= list_at) {
        subscribers_list(core, feed, 0);
    }
    *next = min_u64(*next, feed->listing ? NEVER : max_u64(list_at, core->now + MS));
    *next = min_u64(*next, waits ? until : NEVER);
    return waits;
}

bool feeds_are_flushing(const ph_core* core) {
    const struct link* const all = &core->feeds.by_age;
    for (struct link* at = all->next; at != all; at = at->next) {
        const struct feed* const feed = CONTAINER_OF(at, struct feed, by_age);
        if (feed->hurried) {
            return true;
        }
    }
    return false;
}

/* Whether a failure is to be reported: a live subscriber may lack frames without knowing it, and
 * the feed has sent frames since the last report. If so, records the failure as reported. */
static bool take_failure(struct feed* feed) {
    const bool fails = feed->unconfirmed && feed->failed_frames < feed->frames;
    feed->failed_frames = fails ? feed->frames : feed->failed_frames;
    return fails;
}

ph_error feeds_take_failure(ph_core* core) {
    const struct link* const all = &core->feeds.by_age;
    ph_error failure = core->feeds.failure;
    core->feeds.failure = PH_OK;
    for (struct link* at = all->next; at != all; at = at->next) {
        struct feed* const feed = CONTAINER_OF(at, struct feed, by_age);
        failure = !feed->unsettled && take_failure(feed) ? PH_NO_ANSWER : failure;
    }
    return failure;
}

void outcome_close(ph_core* core, struct feed* feed) {
    /* If unsent messages remain, history_close() reports each of them as lost instead. */
    if (feed->queued != 0 || !take_failure(feed)) {
        return;
    }
    deliveries_lost(core, 1, PH_NO_ANSWER);
    if (core->for_binding) {
        losses_tell_binding(core, feed, PH_NO_ANSWER);
    }
}
