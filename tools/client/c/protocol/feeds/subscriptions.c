/* SPDX-License-Identifier: BSD-3-Clause */
/* The subscriber's side of pub/sub: finds the position at which to start in each publisher's feed
 * of messages, and sends the ACKs. */
#include <stdlib.h>

#include "protocol/common/common.h"
#include "protocol/feeds/feeds.h"
#include "protocol/registration/registration.h"
#include "protocol/transport/transport.h"

enum { SUBSCRIPTIONS_MAX = 16384 };

/* Receive window in frames. ROOM_FRAMES: the total for all publishers if the socket's capacity is
 * unknown. ROOM_MAX: the largest total. ROOM_MIN: the minimum for one feed. */
enum { ROOM_FRAMES = 128, ROOM_MAX = 512, ROOM_MIN = 4 };

/* A reminder is an ACK that is sent again while messages are missing. The subscriber gives up on
 * those messages after REMINDERS_MAX reminders in a row if the publisher is silent. If the
 * publisher sends only on its other feeds, it may have closed this feed, and
 * REMINDERS_WHILE_ALIVE_MAX applies. */
enum { REMINDERS_MAX = 32, REMINDERS_WHILE_ALIVE_MAX = 192 };

/* While the path to the router is lossy, the ACK that reports missing messages is repeated this
 * many times before its interval rises to kReminderMax. This many suffice for ordinary packet
 * loss. */
enum { PROMPT_REMINDERS = 8 };

/* An ACK that is not urgent is delayed by a random time from kLazy to twice kLazy. */
static const uint64_t kLazy = 100 * MS;
/* Caps on the interval at which an ACK that reports missing messages is repeated: in microseconds
 * per subscriber of the feed, and overall. A random delay adds up to as much again. 1,000
 * subscribers then send about 1,500 such ACKs per second, and the interval stays below the 1 s
 * after which a publisher disregards a reported gap. */
static const uint64_t kReminderPerSubscriber = 450, kReminderMax = 450 * MS;
/* The path to the router counts as lossy for this long after a retransmission to it. */
static const uint64_t kLossyFor = 5000 * MS;
/* Longest random delay of an urgent ACK while the feed's subscriber count is unknown. The delay
 * keeps many subscribers from sending their ACKs at once. */
static const uint64_t kFirstSpread = 20 * MS;
static const uint64_t kReordering = MS; /* minimum delay from a new gap to its ACK */
/* Cap on the time for which a gap is taken for reordering rather than loss. Unicast allows the same
 * time for a late frame; see rtt_loss_delay(). */
static const uint64_t kReorderingMax = 10 * MS;
/* For this long after a publisher's frame has arrived out of order, gaps are reported with a delay
 * in case they are mere reordering. */
static const uint64_t kReorderingLasts = 30000 * MS;
/* Period in which active publishers and feeds are counted, to divide the receive window. */
static const uint64_t kPeriod = 100 * MS;
/* Interval between attempts to deliver a frame that has found no room in the application's inbox or
 * in reassembly memory (`subscription->full`). */
static const uint64_t kRoomCheckInterval = 5 * MS;
/* With SUBSCRIPTIONS_MAX subscriptions, a new one evicts the longest-idle one if that has been idle
 * for this long, and otherwise one of the publisher that has the most. */
static const uint64_t kIdleFeed = 10000 * MS;
/* A feed is forgotten after this idle time, if this agent was reachable throughout. */
static const uint64_t kRelease = 120000 * MS;

static bool is_offered(const ph_core* core, const char* name) {
    return !core->closing && !core->offers.draining && offers_cover(&core->offers.wanted, name);
}

/* Returns the time since this agent offered the capability, from which the publisher derives the
 * first message that it should get. Capped at the time since `released_at`, which is later than
 * the last frame of every subscription deleted as idle: if such a feed resumes, the messages
 * already received must not count as missed. */
static uint64_t subscription_age(const ph_core* core, const struct subscription* subscription) {
    return min_u64(offers_age(&core->offers, subscription->to.capability, core->now),
                   core->now - core->subscriptions.released_at);
}

/* --- reordering --- */

/* How long a missing frame of this publisher may still arrive. 0: none was late recently. */
static uint64_t reordering_window(const ph_core* core, const struct publisher* publisher) {
    return core->now < publisher->reordered_at + kReorderingLasts ? publisher->reordering : 0;
}

/* Called for a first transmission. If a buffered later frame has overtaken `piece`, lengthens the
 * time for which this publisher's gaps are taken for reordering rather than loss. */
static void note_reordering(const ph_core* core,
                            const struct subscription* subscription,
                            const struct piece* piece) {
    struct publisher* const publisher = subscription->publisher;
    const struct link* const held = &subscription->held;
    uint64_t overtaken_at = NEVER;
    for (const struct link* at = held->previous;
         at != held && CONTAINER_OF(at, struct piece, link)->start > piece->start;
         at = at->previous) {
        overtaken_at = min_u64(overtaken_at, CONTAINER_OF(at, struct piece, link)->at);
    }
    if (overtaken_at != NEVER && piece->end > subscription->next) {
        const uint64_t late = min_u64((core->now - overtaken_at) * 5 / 4 + MS, kReorderingMax);
        publisher->reordering = max_u64(reordering_window(core, publisher), late);
        publisher->reordered_at = core->now;
    }
}

/* --- ACKs --- */

static void ack_within(struct subscription* subscription, uint64_t at) {
    subscription->ack_at = min_u64(subscription->ack_at, at);
}

/* Returns the interval at which an ACK that reports missing messages is repeated. It backs off with
 * many subscribers, whose ACKs would displace the retransmissions at a busy router. It also backs
 * off if heartbeats are being lost, since the router's link, not the publisher, may be at fault. */
static uint64_t reminder_interval(const ph_core* core, const struct subscription* subscription) {
    const uint64_t lost_at = core->registration.schedule.retransmitted_at;
    if (subscription->ignored_reminders >= PROMPT_REMINDERS && lost_at != 0 &&
        core->now < lost_at + kLossyFor) {
        return kReminderMax;
    }
    const uint64_t most = min_u64(subscription->subscribers * kReminderPerSubscriber, kReminderMax);
    return max_u64(kLazy, min_u64(kLazy * subscription->ignored_reminders, most));
}

static void ack_lazily(ph_core* core, struct subscription* subscription) {
    const uint64_t interval = reminder_interval(core, subscription);
    if (subscription->ack_at >
        core->now + max_u64(2 * interval, spread_of(subscription->subscribers))) {
        ack_within(subscription, core->now + interval + random_below(core, interval));
    }
}

/* Schedules a prompt ACK. With many subscribers it is delayed randomly, or the ACKs would overflow
 * the publisher's socket. */
static void ack_soon(ph_core* core, struct subscription* subscription, uint64_t at) {
    const uint64_t spread =
        subscription->subscribers != 0 ? spread_of(subscription->subscribers) : kFirstSpread;
    if (subscription->ack_at > at + spread) {
        ack_within(subscription, at + (spread != 0 ? random_below(core, spread) : 0));
    }
}

/* Advances `bursts`, a count of active publishers or feeds, to the current kPeriod. Returns the
 * larger count of this period and the previous one, and at least 1. */
static unsigned count_bursts(struct bursts* bursts, uint64_t now) {
    const uint64_t period = now / kPeriod + 1;
    if (period != bursts->period) {
        bursts->count[1] = period == bursts->period + 1 ? bursts->count[0] : 0;
        bursts->count[0] = 0;
        bursts->period = period;
    }
    return (unsigned)max_u64(1, max_u64(bursts->count[0], bursts->count[1]));
}

/* Counts the feed and its publisher as active in this kPeriod. The receive window is divided among
 * the active publishers, and each publisher's part among its active feeds. */
static void note_burst(ph_core* core, struct subscription* subscription) {
    struct bursts* const senders = &core->subscriptions.senders;
    struct bursts* const feeds = &subscription->publisher->feeds;
    count_bursts(senders, core->now);
    count_bursts(feeds, core->now);
    senders->count[0] += feeds->count[0] == 0;
    feeds->count[0] += subscription->period != feeds->period;
    subscription->period = feeds->period;
}

/* Returns the receive window for one feed, in frames. `burst_frames` is 0 if the application uses
 * its own sockets, whose capacity is unknown. */
static unsigned room_for_one(ph_core* core, struct publisher* publisher) {
    const unsigned socket = core->deliveries.burst_frames;
    const uint64_t all = socket != 0 ? min_u64(socket / 3 * 2, ROOM_MAX) : ROOM_FRAMES;
    return (unsigned)max_u64(ROOM_MIN,
                             all / count_bursts(&core->subscriptions.senders, core->now) /
                                 count_bursts(&publisher->feeds, core->now));
}

static void send_ack(ph_core* core, struct subscription* subscription) {
    const struct piece* const first = first_held(subscription);
    const unsigned room = room_for_one(core, subscription->publisher);
    uint8_t tlvs[TLVS_MAX] = {TLV_PROGRESS};
    const bool placed = subscription->placed && subscription->guessed_start == 0;
    const uint64_t age = subscription_age(core, subscription);
    tlvs[2] = (uint8_t)((placed ? 0 : UNPLACED) | (subscription->left ? LEAVES : 0));
    const uint64_t earliest = first != NULL ? first->start : NEVER;
    uint8_t* at = write64(tlvs + 3, subscription->placed ? subscription->next : earliest);
    at = write16(at, subscription->full ? 0 : (uint16_t)room);
    at = write32(at, (uint32_t)min_u64(age / MS + 1, UINT32_MAX));
    at = write16(write32(at, subscription->stamp), (uint16_t)subscription->longest);
    const uint64_t window = reordering_window(core, subscription->publisher);
    at = placed ? subscription_gaps(subscription, core->now - window, at) : at;
    tlvs[1] = (uint8_t)(at - tlvs - 2);
    output_frame(core,
                 &(struct frame){.to = subscription->publisher->id,
                                 .conversation = core->incarnation,
                                 .number = (uint64_t)subscription->id << NUMBER_BITS,
                                 .flags = EXTENDED | PART | REPORT,
                                 .type = TYPE_MESSAGE,
                                 .priority = subscription->priority,
                                 .tlvs = tlvs,
                                 .tlv_bytes = (size_t)(at - tlvs)});
    subscription->ack_at = NEVER;
    subscription->stamp = subscription->longest = 0;
}

/* --- the table --- */

static void place(struct subscription* subscription, uint64_t position) {
    subscription->placed = true;
    subscription->next = max_u64(subscription->next, next_message_at(position));
}

/* Stops waiting for the messages that are missing before `position`, and counts them as missed. */
static void give_up_before(ph_core* core, struct subscription* subscription, uint64_t position) {
    if (!subscription->placed) {
        const struct piece* const first = first_held(subscription);
        const bool is_new = subscription->next == 0;
        place(subscription, first != NULL ? first->start : subscription->top);
        subscription->guessed_start = is_new ? subscription->next : 0;
    }
    subscription->floor = max_u64(subscription->floor, position);
    subscription_release(core, subscription);
}

static void delete_subscription(ph_core* core, struct subscription* subscription) {
    subscription_drop_held(core, subscription);
    subscription_drop_partial(core, subscription);
    publisher_leave(core, subscription);
    table_remove(&core->subscriptions.table, &subscription->entry);
    list_remove(&subscription->by_age);
    timer_close(&core->subscriptions.timers, &subscription->timer);
    free(subscription);
}

static struct subscription* new_subscription(ph_core* core,
                                             const struct frame* frame,
                                             const char* name,
                                             size_t length) {
    struct subscriptions* const all = &core->subscriptions;
    char text[NAME_MAX_BYTES + 1] = "";
    memcpy(text, name, length);
    const ph_address to = ph_to_all(text);
    /* Accept a frame addressed to the named capability. Accept one addressed to this agent's id
     * only if the agent offers or has offered that capability, because routers do not check the
     * name in such a frame. */
    if (!same_id(&frame->to, &to.id) &&
        !(same_id(&frame->to, &core->id) && (offers_cover(&core->offers.wanted, text) ||
                                             offers_cover(&core->offers.withdrawn, text)))) {
        return NULL;
    }
    if (all->table.count >= SUBSCRIPTIONS_MAX) {
        struct subscription* loser = CONTAINER_OF(all->by_age.next, struct subscription, by_age);
        if (core->now < loser->heard_at + kIdleFeed) {
            loser = stock_loser(core, FEED_PLACES, 0);
        }
        give_up_before(core, loser, next_message_at(loser->top));
        delete_subscription(core, loser);
    }
    struct subscription* const subscription = calloc(1, sizeof *subscription);
    if (subscription == NULL || !timer_open(&all->timers, &subscription->timer)) {
        free(subscription);
        return NULL;
    }
    if (!publisher_join(core, subscription, &frame->from)) {
        timer_close(&all->timers, &subscription->timer);
        free(subscription);
        return NULL;
    }
    subscription->to = to;
    subscription->id = (uint32_t)(frame->number >> NUMBER_BITS);
    subscription->ack_at = NEVER;
    list_clear(&subscription->held);
    return subscription;
}

/* Finds or creates the frame's subscription. NULL: the frame must be dropped. */
static struct subscription* subscription_for(ph_core* core,
                                             const struct frame* frame,
                                             const char* name,
                                             size_t length) {
    struct subscriptions* const all = &core->subscriptions;
    const uint64_t id = frame->number >> NUMBER_BITS;
    const uint64_t hash = hash_add(hash_id(&frame->from, core->seed), id);
    for (struct entry* at = NULL; (at = table_find(&all->table, hash, at)) != NULL;) {
        struct subscription* const known = CONTAINER_OF(at, struct subscription, entry);
        if (known->id == id && same_id(&known->publisher->id, &frame->from)) {
            /* Drop a frame that names another capability than its feed's. The router selects
             * policies by that name, so the frame could evade those of the feed's capability. */
            const bool same = length == strlen(known->to.capability) &&
                              memcmp(name, known->to.capability, length) == 0;
            return same ? known : NULL;
        }
    }
    /* A deregistering agent creates no subscription: it has deleted the old ones, so it could not
     * tell whether the frame is a duplicate. */
    const bool is_open = !core->ended && core->registration.leave_by == 0;
    struct subscription* const subscription =
        is_name(name, length) && is_open ? new_subscription(core, frame, name, length) : NULL;
    if (subscription != NULL) {
        table_add(&all->table, &subscription->entry, hash);
    }
    return subscription;
}

/* --- frames --- */

static void take_status(ph_core* core, struct subscription* subscription, const uint8_t* status) {
    const uint64_t last = position_of(NEVER), begin = read64(status);
    if (!subscription->placed && begin <= last) {
        place(subscription, begin);
    } else if (begin < subscription->guessed_start && !subscription->left) {
        subscription_count_missed(
            core, subscription, number_at(subscription->guessed_start) - number_at(begin));
    }
    subscription->guessed_start = begin <= last ? 0 : subscription->guessed_start;
    if (!subscription->left) {
        subscription->floor = max_u64(subscription->floor, min_u64(read64(status + 8), last));
        subscription->top = max_u64(subscription->top, min_u64(read64(status + 16), last));
    }
    subscription->stamp = read32(status + 24);
    subscription->longest = (unsigned)max_u64(subscription->longest, read16(status + 28));
    subscription->ignored_reminders = 0;
    if (subscription->stamp != 0) { /* stamp 0 marks the feed's last status, which needs no ACK */
        const bool has_gap = subscription->placed && subscription->next < subscription->top;
        ack_within(subscription,
                   core->now + (has_gap ? reordering_window(core, subscription->publisher) : 0));
    }
}

static void take_frame(ph_core* core,
                       struct subscription* subscription,
                       const struct piece* piece,
                       const uint8_t* pacing) {
    const uint64_t now = core->now;
    const struct frame* const frame = &piece->frame;
    if (!subscription->placed) {
        /* Start at this frame if nothing was published between this agent's offer of the capability
         * and this frame. */
        if (piece->start == 0 ||
            (pacing != NULL && read32(pacing) * MS > subscription_age(core, subscription))) {
            place(subscription, piece->start);
        }
        ack_soon(core, subscription, now);
    } else if (piece->start > max_u64(subscription->top, subscription->next)) {
        note_frame_loss(core);
        ack_soon(core,
                 subscription,
                 now + max_u64(kReordering, reordering_window(core, subscription->publisher)));
        /* Only a first transmission has TLV_PACING. */
    } else if (pacing != NULL && piece->start < subscription->top) {
        note_reordering(core, subscription, piece);
    }
    if ((frame->flags & ATTEMPT_BITS) == WANTS_ACK) {
        note_burst(core, subscription);
        ack_soon(core, subscription, now);
    }
    const uint64_t next = subscription->next;
    subscription->top = max_u64(subscription->top, piece->end);
    if (subscription->left) {
        place(subscription, subscription->placed ? 0 : piece->start);
        subscription->floor = max_u64(subscription->floor, piece->start);
    }
    subscription_take(core, subscription, piece);
    subscription->ignored_reminders =
        subscription->next != next ? 0 : subscription->ignored_reminders;
    ack_lazily(core, subscription);
}

/* Updates the subscription when this agent starts or stops offering the capability. Messages
 * published while it is not offered do not count as missed. */
static void follow_offers(ph_core* core, struct subscription* subscription) {
    const bool offered = is_offered(core, subscription->to.capability);
    if (offered && subscription->left) {
        subscription->placed = false;
        subscription->guessed_start = 0;
        subscription_drop_partial(core, subscription);
        subscription->next = next_message_at(subscription->next);
    } else if (!offered && !subscription->left && subscription->top != 0) {
        give_up_before(core, subscription, subscription->top);
    }
    subscription->left = !offered;
}

static void set_timer(ph_core* core, struct subscription* subscription) {
    const uint64_t check_at = subscription->full          ? core->now + kRoomCheckInterval
                              : subscription->untold != 0 ? core->now + kLazy
                                                          : NEVER;
    timer_set(
        &core->subscriptions.timers, &subscription->timer, min_u64(subscription->ack_at, check_at));
}

bool subscriptions_frame(ph_core* core, const struct frame* frame) {
    size_t length = 0, bytes = 0;
    const char* const name =
        (const char*)tlv_find(frame->tlvs, frame->tlv_bytes, TLV_NAME, &length);
    const bool is_probe_frame = (frame->flags & PROBE) != 0;
    if (name == NULL || frame->performative != (is_probe_frame ? INFORM : 0) ||
        (frame->addressing & 15) == TO_ANY) {
        return false; /* not for a subscription, e.g. because a policy has redirected the frame */
    }
    const uint8_t* const status =
        is_probe_frame ? tlv_find(frame->tlvs, frame->tlv_bytes, TLV_STATUS, &bytes) : NULL;
    struct piece piece;
    const bool valid =
        status != NULL ? bytes >= STATUS_BYTES
                       : piece_read(&piece, frame, core->now) &&
                             (!is_probe_frame ||
                              tlv_find(frame->tlvs, frame->tlv_bytes, TLV_VOID, &bytes) != NULL);
    struct subscription* const subscription =
        valid ? subscription_for(core, frame, name, length) : NULL;
    /* Drop the frame unless it is addressed to this agent or to the feed's capability. The router
     * selects policies by the destination, so another destination could evade them. */
    if (subscription == NULL ||
        (!same_id(&frame->to, &core->id) && !same_id(&frame->to, &subscription->to.id))) {
        return true;
    }
    list_append(&core->subscriptions.by_age, &subscription->by_age);
    /* The amount stays 1. The call moves the subscription to the most recently active end of its
     * publisher's list. */
    stock_use(core, subscription, FEED_PLACES, 1);
    subscription->is_retained = false;
    subscription->heard_at = core->now;
    subscription->priority = higher_priority(
        frame->priority, subscription->ack_at != NEVER ? subscription->priority : 0);
    const uint8_t* const pacing = header_tlv(frame, TLV_PACING, PACING_BYTES);
    subscription->subscribers = pacing != NULL ? read16(pacing + 4) : subscription->subscribers;
    follow_offers(core, subscription);
    if (status != NULL) {
        take_status(core, subscription, status);
        subscription_release(core, subscription);
    } else {
        take_frame(core, subscription, &piece, pacing);
    }
    set_timer(core, subscription);
    return true;
}

/* --- time --- */

static bool is_waiting(const struct subscription* subscription) {
    return subscription->placed
               ? subscription->next < subscription->top || subscription->partial != NULL
               : !subscription->left;
}

/* Whether no other feed of the publisher has had a frame since `since`. The publisher's list of
 * subscriptions is ordered by their last frames. */
static bool is_publisher_silent(const struct subscription* subscription, uint64_t since) {
    const struct link* const last =
        subscription->publisher->has[FEED_PLACES].subscriptions.previous;
    const struct subscription* const newest =
        CONTAINER_OF(last, struct subscription, uses[FEED_PLACES].link);
    return newest == subscription || newest->heard_at < since;
}

/* Counts a repeated ACK (reminder), and gives up on the missing messages after too many. The limit
 * is a count rather than a time, since this process may have been stalled. */
static void count_reminder(ph_core* core, struct subscription* subscription) {
    const bool is_silent = is_publisher_silent(subscription, subscription->reminded_at);
    subscription->silent_reminders = is_silent ? subscription->silent_reminders + 1 : 0;
    subscription->reminded_at = core->now;
    if (++subscription->ignored_reminders > REMINDERS_WHILE_ALIVE_MAX ||
        min_u64(subscription->ignored_reminders, subscription->silent_reminders) > REMINDERS_MAX) {
        subscription->ignored_reminders = 0;
        give_up_before(core, subscription, next_message_at(subscription->top));
    }
}

static void serve_subscription(ph_core* core, struct subscription* subscription) {
    const uint64_t now = core->now;
    subscription_tell(core, subscription);
    if (subscription->full) {
        subscription_release(core, subscription);
        ack_within(subscription, subscription->full ? NEVER : now);
    }
    if (now >= subscription->ack_at) {
        if (now >= subscription->reminded_at + reminder_interval(core, subscription) &&
            !subscription->full && is_waiting(subscription)) {
            count_reminder(core, subscription);
        }
        send_ack(core, subscription);
        if (!subscription->full && is_waiting(subscription)) {
            ack_lazily(core, subscription);
            ack_within(subscription,
                       subscription_next_gap_at(
                           subscription, now, reordering_window(core, subscription->publisher)));
        }
    }
    set_timer(core, subscription);
}

/* Deletes the subscriptions that have been idle for kRelease. Returns when to call it next, or
 * NEVER. */
static uint64_t release_idle(ph_core* core) {
    struct link* const all = &core->subscriptions.by_age;
    if (core->registration.state != PH_REGISTERED || core->registration.reachability.is_cut_off ||
        core->registration.reachability.notify_at != 0) {
        core->subscriptions.isolated_at = core->now;
    }
    while (!list_is_empty(all)) {
        struct subscription* const idlest = CONTAINER_OF(all->next, struct subscription, by_age);
        const ph_id publisher = idlest->publisher->id;
        const uint64_t release_at = idlest->heard_at + kRelease;
        if (core->now < release_at) {
            return release_at + kIdleFeed; /* the slack lets one call delete many */
        }
        idlest->is_retained |= idlest->heard_at <= core->subscriptions.isolated_at;
        if (idlest->is_retained || idlest->missed != 0 || idlest->timer.at != NEVER) {
            idlest->heard_at = core->now;
            list_append(all, &idlest->by_age);
        } else {
            core->subscriptions.released_at = idlest->heard_at + kIdleFeed;
            delete_subscription(core, idlest);
            path_release(core, &publisher);
        }
    }
    return NEVER;
}

uint64_t subscriptions_due(ph_core* core) {
    struct timers* const timers = &core->subscriptions.timers;
    for (struct timer* timer; (timer = timers_take(timers, core->now)) != NULL;) {
        serve_subscription(core, CONTAINER_OF(timer, struct subscription, timer));
    }
    const uint64_t release_at = release_idle(core);
    return min_u64(release_at, timers_first_at(timers));
}

void subscriptions_end(ph_core* core) {
    struct subscriptions* const all = &core->subscriptions;
    while (!list_is_empty(&all->by_age)) {
        struct subscription* const subscription =
            CONTAINER_OF(all->by_age.next, struct subscription, by_age);
        give_up_before(core, subscription, next_message_at(subscription->top));
        if (core->now < subscription->heard_at + LEAVE_BEHIND_MS * MS) {
            subscription->left = true;
            send_ack(core, subscription);
        }
        delete_subscription(core, subscription);
    }
    assert(all->stocks[FEED_HELD].used == 0 && core->quotas.sums.held[FEED_LONG_BYTES] == 0);
    free(all->publishers.buckets);
    free(all->table.buckets);
    free(all->timers.heap);
    all->table = all->publishers = (struct table){0};
    all->timers = (struct timers){.heap = NULL};
}
