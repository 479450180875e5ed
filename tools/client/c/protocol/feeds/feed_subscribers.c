/* SPDX-License-Identifier: BSD-3-Clause */
/* The review, a periodic check of a feed's subscribers: decides which to poll, and which the feed
 * no longer waits for (LEFT_BEHIND). */
#include "protocol/common/common.h"
#include "protocol/feeds/feeds.h"

/* Limits on polls. ASKS_AT_ONCE: per run of subscribers_review(). ASKS_MAX: in total to a
 * subscriber that has sent no ACK and may be a basic client, which never responds to polls. */
enum { ASKS_AT_ONCE = 64, ASKS_MAX = 4 };

enum { SOCKET_FRAMES = 128 }; /* frames that a subscriber's socket holds at least */

/* Minimum interval between queries for the subscriber list while a subscriber makes no progress. */
static const uint64_t kCheckList = 100 * MS;
/* If the scheduled check of a feed's members (`review_at`) is overdue by more than this, the
 * publisher was stalled. The excess time does not count as delay caused by members. */
static const uint64_t kLateReview = 50 * MS;
/* Longest interval between polls, reached for members that the feed no longer waits for. */
static const uint64_t kAskLaggardMax = 2000 * MS;

struct review {
    uint64_t now;
    uint64_t elapsed; /* time since the previous review */
    bool others_wait; /* some subscribers' windows are open, while others are full */
    unsigned asks;
    uint64_t next;
    bool unsettled;
    struct awaited awaited;
};

/* Returns when to poll a member that lacks frames. Outside of bursts, the member first gets time to
 * send an ACK on its own. */
static uint64_t ask_time(const ph_core* core,
                         const struct feed* feed,
                         const struct member* member) {
    if (member->repair_at == NEVER && member->repaired == 0) {
        /* The subscriber's retransmissions wait for the pacer, so there is no hurry to poll it. */
        return max_u64(member->ask_at, member->heard_at + kAskLaggardMax);
    }
    if (member->must_respond || member->frame < feed->first_frame ||
        member->frame == feed->frames) {
        return member->ask_at;
    }
    const uint64_t timeout = response_time(core, feed, member);
    const struct sent* const frame = sent_frame(feed, member->frame);
    const uint64_t lazy = (LAZY_MS - QUIET_MS) * MS + timeout;
    uint64_t at = max_u64(frame->at, frame->shared_at) + lazy;
    if (is_congested(core)) {
        return max_u64(max_u64(at, member->moved_at + lazy),
                       max_u64(member->ask_at, member->next >= feed->furthest ? feed->poll_at : 0));
    }
    if (feed->hurried && feed->queued == 0 && !is_large_fan_out(feed)) {
        at = min_u64(at, feed->sent_at + MS);
    } else if (feed->run >= FEED_BURST || feed->queued != 0 || feed->hurried) {
        at = min_u64(at, max_u64(feed->sent_at, member->moved_at) + timeout);
    }
    return max_u64(at, member->ask_at);
}

/* Whether the member may still catch up: it has made progress lately, or it keeps asking for
 * retransmissions. With a long RTT, one lost retransmission can take longer than LEAVE_BEHIND_MS to
 * repair, through no fault of the member. */
static bool may_catch_up(const struct feed* feed, const struct member* member, uint64_t now) {
    return member->stuck < LEAVE_BEHIND_MS * MS ||
           (member->listed && member->gaps[0].until != 0 && member->receive_window != 0 &&
            now < member->heard_at + LEAVE_BEHIND_MS * MS &&
            now < max_u64(feed->sent_at, feed->progress_at) + CONFIRM_WAIT_MS * MS);
}

/* Polls the member if the time `at` has come and the budgets allow it. Returns whether it did. */
static bool ask_when_due(
    ph_core* core, struct feed* feed, struct member* member, uint64_t at, struct review* review) {
    at = review->now < at ? at : budget_allows_at(core, FEED_STATUS);
    if (review->now < at || review->asks == ASKS_AT_ONCE ||
        !feed_admit_unicast(feed, ASKS_AT_ONCE, review->now)) {
        review->next = min_u64(review->next, max_u64(at, review->now + MS));
        return false;
    }
    const bool is_long_silent =
        member->wait >= POLL_MAX_MS * MS && review->now > member->heard_at + kAskLaggardMax;
    if (member->wait != 0 && !budget_take_poll(core, is_long_silent)) {
        status_plan(core, feed, member, STATUS_OVER_BUDGET);
        review->next = min_u64(review->next, member->ask_at);
        return false;
    }
    budget_take(core, FEED_STATUS);
    ++review->asks;
    feed->poll_at = review->now + response_time(core, feed, member);
    status_ask(core, feed, member, 0);
    const bool is_urgent = member->listed && is_unconfirmed(feed, member)
                               ? feed->unsettled
                               : may_catch_up(feed, member, review->now);
    const uint64_t most = is_urgent ? POLL_MAX_MS * MS : kAskLaggardMax;
    member->wait = max_u64(min_u64(2 * member->wait, most), timeout_for(feed, member));
    status_plan(core, feed, member, STATUS_RETRY);
    review->next = min_u64(review->next, member->ask_at);
    return true;
}

/* Whether a router's limit on the subscribers per frame (fan-out limit) may have excluded this
 * subscriber. Polling it would lead to retransmissions that evade the limit, and the application
 * has already been told of the loss. */
static bool may_be_left_out(const struct feed* feed, const struct member* member) {
    return member->state == UNCONFIRMED && feed->sent_at < feed->tells_at;
}

static void count_awaited(const struct feed* feed,
                          const struct member* member,
                          struct awaited* awaited) {
    if (is_unconfirmed(feed, member) && feed->covered_at < member->expected_until &&
        !may_be_left_out(feed, member)) {
        awaited->from = min_u64(awaited->from, member->next);
        awaited->overdue |= !member->listed || member->wait > timeout_for(feed, member) ||
                            member->wait >= POLL_MAX_MS * MS;
    }
}

/* Checks a subscriber that has sent no ACK, and polls it if due. One that is not listed as extended
 * may be a basic client, which may pass a poll to its application as if it were a message. It is
 * therefore polled only after a fragmented message, whose raw fragments that application has
 * received as well. */
static void review_unconfirmed(ph_core* core,
                               struct feed* feed,
                               struct member* member,
                               struct review* review) {
    const bool may_overflow = feed->frames > SOCKET_FRAMES;
    const uint64_t until =
        member->since + (uint64_t)(may_overflow ? LEAVE_BEHIND_MS : UNCONFIRMED_MS) * MS;
    const uint64_t ask_at = max_u64(member->ask_at, member->since + 2 * timeout_for(feed, member));
    feed->has_laggards = true;
    if (!member->listed) {
        return;
    }
    ++feed->unconfirmed_members;
    feed->basic += member->extended ? 0 : 1;
    feed->unconfirmed_listed_at = max_u64(feed->unconfirmed_listed_at, member->since);
    if (member->extended && !may_be_left_out(feed, member)) {
        ask_when_due(core, feed, member, ask_at, review);
        return;
    }
    if (review->now < until) {
        review->unsettled = true;
        review->next = min_u64(review->next, until);
    }
    if (feed->long_at != 0 && member->asks < ASKS_MAX &&
        review->now < feed->long_at + LEAVE_BEHIND_MS * MS) {
        member->asks += ask_when_due(core, feed, member, ask_at, review);
    }
}

/* Adds up how long a member has made no progress (`stuck`) and has delayed the others (`debt`).
 * When either reaches LEAVE_BEHIND_MS, the feed stops waiting for the member (LEFT_BEHIND). */
static void count_delays(const struct feed* feed,
                         struct member* member,
                         bool behind,
                         const struct review* review) {
    const bool holds_back =
        feed->queued != 0 &&
        add_saturating(member->frame + window_for(feed, member), member->lead) <= feed->frames;
    const uint64_t tolerated = (TOLERATED_MS - QUIET_MS) * MS + timeout_for(feed, member);
    member->stuck = behind && member->was_behind ? member->stuck + review->elapsed : 0;
    member->was_behind = behind;
    if (member->state == KEEPS_UP && holds_back && review->others_wait &&
        review->now > feed->sent_at + tolerated) {
        member->debt += min_u64(review->elapsed, review->now - feed->sent_at - tolerated);
        member->state = member->debt < LEAVE_BEHIND_MS * MS ? KEEPS_UP : LEFT_BEHIND;
    } else {
        member->debt -= min_u64(member->debt, review->elapsed / 10);
    }
    if (member->stuck >= LEAVE_BEHIND_MS * MS || member->absent_at != NEVER) {
        member->state = LEFT_BEHIND;
    }
}

static void review_member(ph_core* core,
                          struct feed* feed,
                          struct member* member,
                          struct review* review) {
    const bool lacks = member->next < feed->unsent.position;
    const bool behind = lacks || (feed->queued != 0 && member->receive_window == 0);
    member->frame = lacks ? member->frame : feed->frames;
    count_delays(feed, member, behind, review);
    feed->debt = max_u64(feed->debt, min_u64(member->debt, LEAVE_BEHIND_MS * MS));
    feed->has_laggards |= lacks && (member->state != KEEPS_UP || !may_listen(feed, member));
    const bool is_live =
        member->listed || (member->was_listed && review->now < member->heard_at + kAskLaggardMax);
    feed->is_repairing |= lacks && is_live && member->receive_window != 0;
    if ((behind || member->must_respond) && (member->stuck < IDLE_TIMEOUT_MS * MS ||
                                             (member->listed && is_unconfirmed(feed, member)))) {
        const bool expected = may_catch_up(feed, member, review->now) && member->absent_at == NEVER;
        review->unsettled |= expected && lacks;
        if (ask_when_due(core, feed, member, ask_time(core, feed, member), review) &&
            (expected || !may_listen(feed, member)) && member->stuck >= QUIET_MS * MS) {
            subscribers_list(core, feed, subscribers_relist_wait(core, feed, kCheckList));
        }
    }
}

void subscribers_review(ph_core* core, struct feed* feed) {
    struct review review = {
        .now = core->now,
        .elapsed =
            min_u64(core->now, add_saturating(feed->review_at, kLateReview)) - feed->reviewed_at,
        .others_wait = feed->holding_back < feed->pacing,
        .next = NEVER,
        .awaited.from = NEVER};
    feed->debt -= min_u64(feed->debt, review.elapsed / 10);
    feed->unconfirmed_members = feed->basic = 0;
    feed->has_laggards = !feed->has_list || feed->cause != 0;
    feed->is_repairing = false;
    for (size_t i = 0; i < feed->member_count; ++i) {
        struct member* const member = &feed->members[i];
        if (member->state == UNCONFIRMED) {
            review_unconfirmed(core, feed, member, &review);
        } else if (member->state != HAS_LEFT) {
            review_member(core, feed, member, &review);
        }
        count_awaited(feed, member, &review.awaited);
    }
    for (size_t i = 0; i < feed->member_count; ++i) {
        review.next = min_u64(review.next, repairs_due(core, feed, &feed->members[i]));
    }
    review.unsettled |= outcome_review(core, feed, review.awaited, &review.next);
    feed->review_at = min_u64(review.next, feed_review_pacing(core, feed));
    feed->reviewed_at = core->now;
    feed->hurried &= review.unsettled || feed->queued != 0;
    feed->hurried &=
        feed->confirmed < feed->flush_until || feed->flush_until == position_of(feed->messages);
    feed_set_unsettled(core, feed, review.unsettled);
}
