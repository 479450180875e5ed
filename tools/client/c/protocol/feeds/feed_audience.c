/* SPDX-License-Identifier: BSD-3-Clause */
/* The providers that get a feed: who they are, when they are asked, and who is left behind. */
#include <stdlib.h>

#include "protocol/feeds/feeds.h"
#include "protocol/registration/registration.h"

enum { MEMBERS_MAX = 16384, ALL_MEMBERS_MAX = 1 << 18 }; /* of one feed, and of all */

enum { PAGE_PROVIDERS = 39, ASKS_AT_ONCE = 64, ASKS_MAX = 4 };

enum { WITH_PATTERNS = 8 }; /* a flag of queries */

enum { SOCKET_FRAMES = 128 }; /* what the socket of a provider holds at least */

static const uint64_t kRefresh = 20 * MS;    /* for each page of the list */
static const uint64_t kCheckList = 100 * MS; /* while a member is silent */
static const uint64_t kForget = 10000 * MS;  /* a member that queries lack */
static const uint64_t kLateReview = 50 * MS; /* beyond that, the sender has stood still itself */
static const uint64_t kAskMax = 250 * MS, kAskLaggardMax = 2000 * MS;

/* Where the member is, or belongs. */
static size_t place_of(const struct feed* feed, const ph_id* id) {
    size_t low = 0, high = feed->member_count;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (memcmp(&feed->members[middle].id, id, sizeof *id) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct member* audience_get(ph_core* core, struct feed* feed, const ph_id* id, bool listed) {
    const size_t place = place_of(feed, id);
    if (place < feed->member_count && same_id(&feed->members[place].id, id)) {
        return &feed->members[place];
    }
    const size_t part = listed ? 1 : 2; /* reports alone cannot take the room of providers */
    if (feed->member_count >= MEMBERS_MAX / part || core->feeds.members >= ALL_MEMBERS_MAX / part) {
        return NULL;
    }
    if (feed->member_count == feed->member_size) {
        struct member* const grown =
            realloc(feed->members, (2 * feed->member_size + 2) * sizeof *grown);
        if (grown == NULL) {
            return NULL;
        }
        feed->members = grown;
        feed->member_size = 2 * feed->member_size + 2;
    }
    struct member* const member = &feed->members[place];
    memmove(member + 1, member, (feed->member_count++ - place) * sizeof *member);
    ++core->feeds.members;
    *member = (struct member){.id = *id, .since = core->now, .absent_at = NEVER};
    return member;
}

/* --- the list of providers --- */

uint64_t audience_refresh(const struct feed* feed) {
    return kRefresh * (1 + feed->member_count / PAGE_PROVIDERS);
}

void audience_list(ph_core* core, struct feed* feed, uint64_t age) {
    if (!feed->listing && (feed->listed_frames == 0 || core->now >= feed->listing_at + age)) {
        struct query* const query =
            query_new(core, FOR_FEED, &feed->to, core->now + LEAVE_BEHIND_MS * MS);
        if (query != NULL) {
            query->flags = WITH_PATTERNS;
        }
        feed->listing = query != NULL;
        feed->listing_at = core->now;
        feed->listed_frames = feed->frames;
        feed->dense = 0;
    }
}

static void forget_absent(ph_core* core, struct feed* feed) {
    size_t kept = 0;
    for (size_t i = 0; i < feed->member_count; ++i) {
        struct member* const member = &feed->members[i];
        if (!member->listed && member->since < feed->listing_at) {
            member->absent_at = earlier(member->absent_at, core->now);
        }
        const bool follows = member->standing == KEEPS_UP || member->standing == LEFT_BEHIND;
        if (member->listed || (follows && core->now < later(member->absent_at, kForget))) {
            feed->members[kept++] = *member;
        }
    }
    core->feeds.members -= feed->member_count - kept;
    feed->member_count = kept;
}

void audience_listed(ph_core* core, const ph_id* capability, const struct listing* listing) {
    struct feed* const feed = feed_to(core, capability);
    const uint64_t now = core->now;
    if (feed == NULL) {
        return;
    }
    feed->listing = false;
    feed_review_at(core, feed, now);
    if (listing->failed) {
        return;
    }
    for (size_t i = 0; i < feed->member_count; ++i) {
        feed->members[i].listed = false;
    }
    bool complete = true;
    for (size_t i = 0; i < listing->count; ++i) {
        if (same_id(&listing->providers[i].id, &core->id)) {
            continue;
        }
        struct member* const member = audience_get(core, feed, &listing->providers[i].id, true);
        complete &= member != NULL;
        if (member != NULL) {
            member->ask_at = may_listen(feed, member) ? member->ask_at : now;
            member->listed = member->was_listed = true;
            member->absent_at = NEVER;
        }
    }
    forget_absent(core, feed);
    feed->tokens_at = feed->has_list ? feed->tokens_at : now;
    feed->has_list = true;
    feed->listed_count = listing->count;
    feed->listed_at = complete ? now : feed->listed_at; /* else nothing is packed */
}

/* --- the review --- */

struct review {
    uint64_t now;
    uint64_t elapsed; /* since the last one */
    bool others_wait; /* for the members that hold the feed back */
    unsigned asks;
    uint64_t next;
    bool unsettled;
};

static uint64_t timeout_for(const struct feed* feed, const struct member* member) {
    return (QUIET_MS + (is_crowd(feed) ? 2 * CROWD_ROUND_MS : 0)) * MS + 2 * member->round_trip +
           spread_of(feed->member_count);
}

/* When a member that lacks frames is asked. Outside of bursts it has time to report unasked. */
static uint64_t ask_time(const struct feed* feed, const struct member* member) {
    if (member->must_answer || member->frame < feed->first_frame || member->frame == feed->frames) {
        return member->ask_at;
    }
    const uint64_t timeout = timeout_for(feed, member);
    uint64_t at = sent_frame(feed, member->frame)->at + (LAZY_MS - QUIET_MS) * MS + timeout;
    if (feed->hurried && feed->queued == 0 && !is_crowd(feed)) {
        at = earlier(at, feed->sent_at + MS);
    } else if (feed->run >= FEED_BURST || feed->queued != 0 || feed->hurried) {
        at = earlier(at, feed->sent_at + timeout);
    }
    return latest(at, member->ask_at);
}

/* False: it is not the time yet. */
static bool ask_when_due(
    ph_core* core, struct feed* feed, struct member* member, uint64_t at, struct review* review) {
    if (review->now < at || review->asks == ASKS_AT_ONCE ||
        !feed_take_turn(feed, ASKS_AT_ONCE, review->now)) {
        review->next = earlier(review->next, latest(at, review->now + MS));
        return false;
    }
    ++review->asks;
    status_ask(core, feed, member, 0);
    const uint64_t most = member->stuck < LEAVE_BEHIND_MS * MS ? kAskMax : kAskLaggardMax;
    member->wait = latest(earlier(2 * member->wait, most), timeout_for(feed, member));
    member->ask_at = review->now + member->wait;
    review->next = earlier(review->next, member->ask_at);
    return true;
}

/* An earlier client may give any frame to its program. So an unheard member is asked only after a
 * long message, whose fragments that program has got as well. */
static void review_unheard(ph_core* core,
                           struct feed* feed,
                           struct member* member,
                           struct review* review) {
    const bool may_overflow = feed->frames > SOCKET_FRAMES;
    const uint64_t until =
        member->since + (uint64_t)(may_overflow ? LEAVE_BEHIND_MS : UNHEARD_MS) * MS;
    ++feed->unheard;
    feed->unheard_at = latest(feed->unheard_at, member->since);
    feed->has_laggards = true;
    if (review->now < until) {
        review->unsettled = true;
        review->next = earlier(review->next, until);
    }
    if (feed->long_at != 0 && member->asks < ASKS_MAX &&
        review->now < feed->long_at + LEAVE_BEHIND_MS * MS) {
        const uint64_t at = latest(member->ask_at, member->since + 2 * timeout_for(feed, member));
        member->asks += ask_when_due(core, feed, member, at, review);
    }
}

/* Counts the time for which a member is silent or holds the others back. */
static void count_delays(const struct feed* feed,
                         struct member* member,
                         bool behind,
                         const struct review* review) {
    const bool holds_back = feed->queued != 0 && later(member->frame + window_for(feed, member),
                                                       member->lead) <= feed->frames;
    const uint64_t tolerated = (TOLERATED_MS - QUIET_MS) * MS + timeout_for(feed, member);
    member->stuck = behind && member->was_behind ? member->stuck + review->elapsed : 0;
    member->was_behind = behind;
    if (member->standing == KEEPS_UP && holds_back && review->others_wait &&
        review->now > feed->sent_at + tolerated) {
        member->debt += earlier(review->elapsed, review->now - feed->sent_at - tolerated);
        member->standing = member->debt < LEAVE_BEHIND_MS * MS ? KEEPS_UP : LEFT_BEHIND;
    } else {
        member->debt -= earlier(member->debt, review->elapsed / 10);
    }
    if (member->stuck >= LEAVE_BEHIND_MS * MS || member->absent_at != NEVER) {
        member->standing = LEFT_BEHIND;
    }
}

static void review_member(ph_core* core,
                          struct feed* feed,
                          struct member* member,
                          struct review* review) {
    const bool lacks = member->next < feed->unsent.position;
    const bool behind = lacks || (feed->queued != 0 && member->room == 0);
    member->frame = lacks ? member->frame : feed->frames;
    count_delays(feed, member, behind, review);
    feed->debt = latest(feed->debt, earlier(member->debt, LEAVE_BEHIND_MS * MS));
    feed->has_laggards |= lacks && (member->standing != KEEPS_UP || !may_listen(feed, member));
    if ((behind || member->must_answer) && member->stuck < PATIENCE_MS * MS) {
        const bool expected = member->stuck < LEAVE_BEHIND_MS * MS && member->absent_at == NEVER;
        review->unsettled |= expected && lacks;
        if (ask_when_due(core, feed, member, ask_time(feed, member), review) && expected &&
            member->stuck >= QUIET_MS * MS) {
            audience_list(core, feed, latest(kCheckList, audience_refresh(feed)));
        }
    }
}

void audience_review(ph_core* core, struct feed* feed) {
    /* A router may still say that a single message has not reached all. */
    const uint64_t errors_until = feed->sent_at + UNHEARD_MS * MS;
    const bool is_unconfirmed =
        feed->frames != 0 && feed->listed_frames == 0 && core->now < errors_until;
    if (is_unconfirmed && feed->hurried) {
        audience_list(core, feed, 0);
    }
    struct review review = {
        .now = core->now,
        .elapsed = earlier(core->now, later(feed->review_at, kLateReview)) - feed->reviewed_at,
        .others_wait = feed->holding_back < feed->pacing,
        .next = is_unconfirmed ? errors_until : NEVER,
        .unsettled = is_unconfirmed || (feed->listing && !feed->has_list)};
    feed->debt -= earlier(feed->debt, review.elapsed / 10);
    feed->unheard = 0;
    feed->has_laggards = !feed->has_list;
    for (size_t i = 0; i < feed->member_count; ++i) {
        struct member* const member = &feed->members[i];
        if (member->standing == UNHEARD) {
            review_unheard(core, feed, member, &review);
        } else if (member->standing != HAS_LEFT) {
            review_member(core, feed, member, &review);
        }
    }
    feed->review_at = earlier(review.next, feed_review_pace(core, feed));
    feed->reviewed_at = core->now;
    feed->hurried &= review.unsettled || feed->queued != 0;
    feed_set_unsettled(core, feed, review.unsettled);
}
