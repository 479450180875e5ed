/* SPDX-License-Identifier: BSD-3-Clause */
/* Decides whether a retransmission goes to one subscriber or is shared: addressed to the
 * capability, so that routers copy it to all. A frame that was lost before a router copied it must
 * cost the publisher one retransmission, however many subscribers it has. */
#include "protocol/common/common.h"
#include "protocol/feeds/feeds.h"

/* At most this many subscribers are sampled to decide whether to retransmit a frame to all. */
enum { SAMPLE_MAX = 64 };

/* The wait before a frame is retransmitted to all subscribers again grows exponentially. This caps
 * the exponent, `shared_rounds`. */
enum { BACKOFF_STEPS = 5 };

/* After this many failed retransmissions of a frame to all subscribers at once, each subscriber
 * gets its own: a policy, a route or the frame's size is then a likelier cause than random loss. */
enum { FAILED_ROUNDS_MAX = 3 };

/* How long a retransmission waits for other subscribers to report the same gap. */
static const uint64_t kGather = 3 * MS;
/* kBehind: a poll sent within this time after a retransmission to all subscribers is assumed to
 * have met the same congestion. kListWait: longest time that a retransmission waits for the
 * subscriber list. kHoldMax: longest time that new frames wait for retransmissions. */
static const uint64_t kBehind = 8 * MS, kListWait = 2000 * MS, kHoldMax = 15000 * MS;
/* A reported gap is considered current for this long after the member's last ACK. A member with a
 * gap sends ACKs more often than that. */
static const uint64_t kRecent = 1000 * MS;

/* Counts of sampled members for one position in the feed: `sampled` in total, `have` that have
 * acknowledged the position, and `miss` that have reported it missing. */
struct survey {
    size_t sampled, have, miss;
};

static bool has_gap(const struct member* member, uint64_t now) {
    return member->next < member->gaps[0].until && now < member->heard_at + kRecent;
}

static struct survey survey_members(const struct feed* feed, uint64_t position, uint64_t now) {
    struct survey survey = {0};
    for (size_t i = 0; i < feed->member_count; i += (feed->member_count - 1) / SAMPLE_MAX + 1) {
        const struct member* const each = &feed->members[i];
        if (each->listed && (each->state == KEEPS_UP || each->state == LEFT_BEHIND)) {
            ++survey.sampled;
            survey.have += each->next > position;
            survey.miss +=
                each->next <= position && position < each->gaps[0].until && has_gap(each, now);
        }
    }
    return survey;
}

/* Returns the sent frame that contains `position`, or the oldest retained frame if `position`
 * precedes the history. NULL: the history has no such frame. */
static struct sent* frame_with(const struct feed* feed, uint64_t position) {
    const uint64_t number = history_frame_at(feed, position);
    return number < feed->frames ? sent_frame(feed, number) : NULL;
}

bool sharing_covers(const ph_core* core,
                    const struct feed* feed,
                    const struct member* member,
                    uint64_t position) {
    const struct sent* const frame = frame_with(feed, position);
    /* If the subscriber has responded to a poll sent after the retransmission to all (`shared_at`)
     * and still lacks the frame, that retransmission did not reach it. */
    if (frame == NULL || frame->is_unshareable || frame->shared_at <= member->responded_at) {
        return false;
    }
    const uint64_t backoff = (QUIET_MS * MS << frame->shared_rounds) / 2 - QUIET_MS * MS / 2;
    return core->now < max_u64(frame->shared_at, member->moved_at) +
                           response_time(core, feed, member) + backoff;
}

bool sharing_holds_back(const ph_core* core, const struct feed* feed) {
    if (feed->basic == 0 || !is_congested(core) ||
        core->now >= min_u64(feed->progress_at + LEAVE_BEHIND_MS * MS, feed->sent_at + kHoldMax)) {
        return false;
    }
    size_t waiting = 0;
    for (size_t i = 0; i < feed->member_count; ++i) {
        const struct member* const each = &feed->members[i];
        waiting += each->listed && each->receive_window != 0 && has_gap(each, core->now);
    }
    return waiting > 1 + feed->listed_count / 8;
}

/* Counts a retransmission to all subscribers as failed if this subscriber still lacks the frame but
 * got the poll sent right after it. Congestion would probably have dropped both. */
static void count_failed_round(struct sent* frame, const struct member* member) {
    if (frame->shared_at != 0 && member->responded_at >= frame->shared_at &&
        member->responded_at < frame->shared_at + kBehind) {
        frame->shared_at = 0;
        frame->is_unshareable |= ++frame->failed_rounds >= FAILED_ROUNDS_MAX;
    }
}

/* Requests a subscriber list before a frame is retransmitted to all. Only a list newer than the
 * frame shows that it reached no basic client, which would deliver the retransmission as a
 * duplicate. Returns when to check again, or 0 if the router does not respond. */
static uint64_t await_list(ph_core* core, struct feed* feed, const struct member* member) {
    subscribers_list(core, feed, 0);
    if (pacer_covers(core, &feed->paced)) {
        subscribers_retry_list(core, feed, response_time(core, feed, member));
    }
    if (core->now >= max_u64(feed->listing_at, core->feeds.page_at) + kListWait) {
        return 0;
    }
    return core->now + MS + min_u64((core->now - feed->listing_at) / 8, QUIET_MS * MS);
}

uint64_t sharing_decide(ph_core* core, struct feed* feed, struct member* member) {
    struct sent* const frame = frame_with(feed, member->next);
    member->shares_repairs = false;
    if (feed->basic != 0 || frame == NULL) {
        return 0;
    }
    count_failed_round(frame, member);
    /* Retransmitting this frame to all subscribers has failed. The pacer allows only a few frames
     * per attempt, so switch to per-subscriber retransmissions for a whole window from this frame
     * on. */
    if (frame->is_unshareable && frame->failed_rounds != 0 && pacer_covers(core, &feed->paced) &&
        !is_congested(core)) {
        feed->unshared_until = member->frame + window_for(feed, member);
    }
    if (frame->is_unshareable || member->frame < feed->unshared_until) {
        return 0;
    }
    const struct survey survey = survey_members(feed, member->next, core->now);
    const bool is_paced = pacer_covers(core, &feed->paced);
    const bool congested = is_congested(core) || is_paced;
    /* Under congestion only one member is polled. If the frame is older than LAZY_MS, any other
     * member that has it would have sent an ACK without a poll. */
    const bool nobody_has_it =
        survey.have == 0 && survey.sampled > 1 && core->now >= frame->at + LAZY_MS * MS;
    const size_t quorum = !congested ? 3 + survey.sampled / 8 : nobody_has_it ? 1 : 2;
    /* Without congestion, do not retransmit to all for a slow subscriber that is far behind, if at
     * least as many subscribers have the frame as lack it: the duplicates would burden the fast
     * ones. */
    const bool is_laggard = (member->lead != 0 || member->state != KEEPS_UP) && !congested &&
                            survey.have >= survey.miss &&
                            feed->frames - member->frame > FEED_WINDOW_MAX / 4;
    /* Some subscriber has the frame, so it was lost after the router copied it, perhaps on a
     * downlink that subscribers share. A retransmission to all would send every copy over that link
     * again. */
    if (is_paced && survey.have != 0 && !is_congested(core)) {
        return 0;
    }
    if (survey.miss >= quorum && !is_laggard) {
        if (feed->covered <= member->next) {
            return feed->cause == 0 ? await_list(core, feed, member) : 0;
        }
        member->shares_repairs = true;
        frame->shared_rounds += frame->shared_rounds < BACKOFF_STEPS ? 1 : 0;
    } else if (survey.sampled - survey.have >= quorum && member->next >= member->gathered &&
               (feed->queued == 0 || congested)) {
        member->gathered = feed->unsent.position;
        return core->now + kGather + spread_of(subscriber_count(feed));
    }
    return 0;
}

bool sharing_is_retry(const struct feed* feed, const struct member* member) {
    const struct sent* const frame = frame_with(feed, member->next);
    return frame != NULL && frame->shared_rounds > 1;
}
