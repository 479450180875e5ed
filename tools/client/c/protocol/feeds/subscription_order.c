/* SPDX-License-Identifier: BSD-3-Clause */
/* The subscriber's reordering and reassembly: delivers the messages of a feed in order, and counts
 * those that will never arrive. */
#include <stdlib.h>

#include "protocol/common/common.h"
#include "protocol/feeds/feeds.h"
#include "protocol/transport/transport.h"

enum {
    HELD_MAX = FEED_WINDOW_MAX, /* buffered frames per feed */
    HELD_BYTES_MAX = 32 << 20,  /* buffered bytes of all feeds */
    LONG_BYTES_MAX = 64 << 20,  /* bytes of all messages in reassembly */
    EVENTS_MAX = 1024,          /* queued EVENT_MISSED events */
    EXAMINED_MAX = 64,          /* incomplete messages examined to select one to evict */
    STEPS = 16,                 /* reassembly progress is tracked in this many steps */
};

/* A message whose reassembly has not advanced by 1/STEPS of its size for this long can be evicted
 * for a message that waits for memory. */
static const uint64_t kTrickle = 1000 * MS;

/* Returns the number of messages in a batch, or 0 if it is malformed. */
static unsigned count_feed_records(const struct frame* frame) {
    unsigned count = 0;
    size_t at = 0;
    for (; at + 2 <= frame->bytes; at += 2 + (size_t)read16(frame->data + at)) {
        ++count;
    }
    return at == frame->bytes ? count : 0;
}

/* Checks a fragment's index and count against its byte offset, and sets `piece->each`, the fragment
 * size. False: they disagree. Such a fragment is refused, because a router's policies have scanned
 * it at the place that its index gives, not at that offset. */
static bool read_fragment_layout(struct piece* piece, size_t offset) {
    const struct frame* const frame = &piece->frame;
    const uint8_t* const value = header_tlv(frame, TLV_FRAGMENT, FRAGMENT_BYTES);
    if (value == NULL || (frame->flags & PACKED) != 0) {
        return false;
    }
    const size_t index = read16(value);
    const size_t each = piece->each = index != 0 ? max_u64(1, offset / index) : frame->bytes;
    return offset == index * each && frame->bytes == min_u64(each, piece->total - offset) &&
           read16(value + 2) == (piece->total + each - 1) / each;
}

/* Whether `a` and `b` are fragments of the same message that must not be joined: they are from
 * different fragmentations, or so far apart in time that a router's policies have not scanned them
 * together. */
static bool pieces_differ(const struct piece* a, const struct piece* b) {
    return a->total != 0 && b->total != 0 && number_at(a->start) == number_at(b->start) &&
           (a->total != b->total || a->each != b->each ||
            a->frame.conversation != b->frame.conversation ||
            max_u64(a->at, b->at) - min_u64(a->at, b->at) >= GIVE_UP_MS * MS);
}

bool piece_read(struct piece* piece, const struct frame* frame, uint64_t now) {
    const uint64_t start = position_of(frame->number);
    *piece =
        (struct piece){.start = start, .end = start + position_of(1), .at = now, .frame = *frame};
    if ((frame->flags & PROBE) != 0) {
        piece->frame.bytes = 0;
    } else if ((frame->flags & FRAGMENT) != 0) {
        const uint8_t* const value = header_tlv(frame, TLV_PIECE, PIECE_BYTES);
        if (value == NULL) {
            return false;
        }
        const uint64_t end = (uint64_t)read32(value) + frame->bytes;
        piece->total = read32(value + 4);
        if (frame->bytes == 0 || end > piece->total || piece->total > MESSAGE_MAX ||
            !read_fragment_layout(piece, read32(value))) {
            return false;
        }
        piece->start += read32(value);
        piece->end = end < piece->total ? start + end : piece->end;
    } else if ((frame->flags & PACKED) != 0) {
        piece->end = start + position_of(count_feed_records(frame));
    }
    return piece->end > piece->start;
}

/* --- delivery to the application --- */

/* Puts the block's messages into the inbox, numbered from `subscription->next` on. */
static void hand_over(ph_core* core, struct subscription* subscription, struct block* block) {
    const unsigned count = atomic_load_explicit(&block->messages, memory_order_relaxed);
    const uint64_t first =
        (uint64_t)subscription->id << NUMBER_BITS | number_at(subscription->next);
    block_name(block, subscription->to.capability);
    block->is_publication = true;
    block->missed = subscription->missed;
    subscription->missed = 0;
    for (unsigned i = 0; i < count; ++i) {
        block->stored[i].message.to = subscription->to.id;
        block->stored[i].message.number = first + i;
        block->stored[i].next = i + 1 < count ? &block->stored[i + 1] : NULL;
    }
    inbox_add(core,
              subscription->sender,
              &(struct stored_list){block->stored, block->stored + count - 1},
              count);
}

static void end_partial(ph_core* core, struct subscription* subscription) {
    quota_return(core, subscription->sender, FEED_LONG_BYTES, subscription->partial->bytes);
    list_remove(&subscription->by_step);
    subscription->partial = NULL;
}

void subscription_drop_partial(ph_core* core, struct subscription* subscription) {
    ph_message* const partial = subscription->partial;
    if (partial != NULL) {
        end_partial(core, subscription);
        ph_free(partial);
    }
}

static void begin_anew(ph_core* core, struct subscription* subscription) {
    subscription_drop_partial(core, subscription);
    subscription->next = position_of(number_at(subscription->next));
}

/* Among the EXAMINED_MAX slowest incomplete messages, finds the one whose publisher holds the most
 * reassembly memory. */
static struct subscription* heaviest_of(const struct link* by_step) {
    struct subscription* heaviest = CONTAINER_OF(by_step->next, struct subscription, by_step);
    struct link* at = by_step->next;
    for (unsigned i = 0; at != by_step && i < EXAMINED_MAX; ++i, at = at->next) {
        struct subscription* const each = CONTAINER_OF(at, struct subscription, by_step);
        heaviest =
            quota_exceeds(each->sender, heaviest->sender, FEED_LONG_BYTES, 1) ? each : heaviest;
    }
    return heaviest;
}

/* Makes room for `bytes` in reassembly memory. Evicts incomplete messages of a publisher that holds
 * more memory than this subscription's publisher, or else messages that arrive slowly. If this
 * subscription's message was itself evicted as slow, it evicts no slow message, or slow messages
 * would displace each other indefinitely. False: there is no room. */
static bool find_long_room(ph_core* core, const struct subscription* subscription, size_t bytes) {
    struct subscriptions* const all = &core->subscriptions;
    while (core->quotas.sums.held[FEED_LONG_BYTES] + bytes > LONG_BYTES_MAX) {
        struct subscription* loser = heaviest_of(&all->by_step);
        core->quotas.contended = true;
        if (!quota_exceeds(loser->sender, subscription->sender, FEED_LONG_BYTES, bytes + 1)) {
            loser = CONTAINER_OF(all->by_step.next, struct subscription, by_step);
            if (subscription->was_slow || core->now < loser->step_at + kTrickle) {
                return false;
            }
            loser->was_slow = true;
        }
        begin_anew(core, loser);
    }
    return true;
}

void subscription_tell(ph_core* core, struct subscription* subscription) {
    struct subscriptions* const all = &core->subscriptions;
    all->events = core->events.first != NULL ? all->events : 0;
    if (subscription->untold != 0 && all->events < EVENTS_MAX) {
        const ph_event event = {.kind = EVENT_MISSED,
                                .ticket = subscription->untold,
                                .message = message_of_text(subscription->to.capability, NULL, 0)};
        core_event_with(
            core, &event, &(struct event_detail){.key.from = subscription->publisher->id});
        subscription->untold = 0;
        ++all->events;
    }
}

void subscription_count_missed(ph_core* core, struct subscription* subscription, uint64_t count) {
    subscription->missed += count;
    core->subscriptions.missed += count;
    subscription->untold += core->for_binding ? count : 0;
    subscription_tell(core, subscription);
}

static void miss_until(ph_core* core, struct subscription* subscription, uint64_t position) {
    const uint64_t next = next_message_at(position);
    subscription_drop_partial(core, subscription);
    subscription_count_missed(core, subscription, number_at(next) - number_at(subscription->next));
    subscription->next = next;
}

/* take_messages(), take_fragment() and take_piece() deliver or reassemble a received frame
 * (`piece`) that is in order. It may overlap data before `subscription->next`, which was already
 * received. They return false if there is no room. */
static bool take_messages(ph_core* core,
                          struct subscription* subscription,
                          const struct piece* piece) {
    const struct frame* const frame = &piece->frame;
    const bool batched = (frame->flags & PACKED) != 0;
    const unsigned count = (unsigned)(number_at(piece->end) - number_at(subscription->next));
    struct block* const block = block_new(count, frame->bytes);
    if (block == NULL) {
        return false;
    }
    subscription_drop_partial(core, subscription);
    const uint8_t* at = memcpy(block_data(block), frame->data, frame->bytes);
    for (uint64_t had = number_at(piece->start); had < number_at(subscription->next); ++had) {
        at += 2 + read16(at);
    }
    for (unsigned i = 0; i < count; ++i) {
        const size_t bytes = batched ? read16(at) : frame->bytes;
        at += batched ? 2 : 0;
        message_in(block, i, frame, at, bytes);
        at += bytes;
    }
    hand_over(core, subscription, block);
    subscription->next = piece->end;
    return true;
}

static bool take_fragment(ph_core* core,
                          struct subscription* subscription,
                          const struct piece* piece) {
    const size_t offset = offset_at(piece->start);
    if (subscription->partial == NULL) {
        const bool fits = find_long_room(core, subscription, piece->total);
        subscription->partial = fits ? message_new(&piece->frame, "", piece->total) : NULL;
        if (subscription->partial == NULL) {
            return false;
        }
        quota_take(core, subscription->sender, FEED_LONG_BYTES, piece->total);
    }
    if (!is_listed(&subscription->by_step) ||
        offset * STEPS / piece->total != (offset + piece->frame.bytes) * STEPS / piece->total) {
        subscription->step_at = core->now;
        list_append(&core->subscriptions.by_step, &subscription->by_step);
    }
    struct block* const block = block_of(subscription->partial);
    assert(offset + piece->frame.bytes <= subscription->partial->bytes);
    memcpy(block_data(block) + offset, piece->frame.data, piece->frame.bytes);
    subscription->last = *piece;
    if (offset_at(piece->end) == 0) {
        end_partial(core, subscription);
        subscription->was_slow = false;
        hand_over(core, subscription, block);
    }
    subscription->next = piece->end;
    return true;
}

static bool take_piece(ph_core* core,
                       struct subscription* subscription,
                       const struct piece* piece) {
    if ((piece->frame.flags & PROBE) != 0) {
        miss_until(core, subscription, piece->end);
        return true;
    }
    if (core->closing) {
        subscription_drop_partial(core, subscription);
        subscription->next = next_message_at(piece->end);
        return true;
    }
    struct path* const peer = path_get(core, &subscription->publisher->id);
    if (peer == NULL ||
        (subscription->partial == NULL &&
         !inbox_admits(core, &peer->sender, subscription->to.capability, piece->total))) {
        return false;
    }
    subscription->sender = &peer->sender;
    return (piece->total != 0 ? take_fragment : take_messages)(core, subscription, piece);
}

/* --- held pieces --- */

static size_t size_of_piece(const struct piece* piece) {
    return sizeof *piece + piece->frame.tlv_bytes + piece->frame.bytes;
}

static struct piece* last_held(const struct subscription* subscription) {
    return CONTAINER_OF(subscription->held.previous, struct piece, link);
}

static void drop_piece(ph_core* core, struct subscription* subscription, struct piece* piece) {
    const size_t held = subscription->uses[FEED_HELD].amount;
    assert(subscription->held_count != 0 && held >= size_of_piece(piece));
    list_remove(&piece->link);
    --subscription->held_count;
    stock_use(core, subscription, FEED_HELD, held - size_of_piece(piece));
    free(piece);
}

/* Makes room for `bytes` in the reorder buffers by dropping the highest-numbered frames of a
 * publisher that has more bytes buffered than this subscription's publisher. False: there is no
 * such publisher. */
static bool find_held_room(ph_core* core, const struct subscription* subscription, size_t bytes) {
    while (core->subscriptions.stocks[FEED_HELD].used + bytes > HELD_BYTES_MAX) {
        struct subscription* const loser =
            stock_loser(core, FEED_HELD, subscription->publisher->has[FEED_HELD].amount + bytes);
        if (loser == NULL) {
            return false;
        }
        drop_piece(core, loser, last_held(loser));
    }
    return true;
}

/* Puts a copy of a received frame into the reorder buffer. Without room the frame is dropped, and
 * retransmitted later. If the buffer has HELD_MAX frames, a frame with a lower position, such as a
 * retransmission, displaces the highest one. */
static void hold(ph_core* core, struct subscription* subscription, const struct piece* piece) {
    const struct frame* const frame = &piece->frame;
    if ((subscription->held_count >= HELD_MAX && last_held(subscription)->start <= piece->start) ||
        !find_held_room(core, subscription, size_of_piece(piece))) {
        return;
    }
    struct link* before = subscription->held.previous;
    while (before != &subscription->held &&
           CONTAINER_OF(before, struct piece, link)->start > piece->start) {
        before = before->previous;
    }
    if (before != &subscription->held &&
        CONTAINER_OF(before, struct piece, link)->end >= piece->end) {
        return;
    }
    struct piece* const held = malloc(size_of_piece(piece));
    if (held != NULL) {
        uint8_t* const bytes = (uint8_t*)(held + 1);
        *held = *piece;
        held->frame.tlvs = memcpy(bytes, frame->tlvs, frame->tlv_bytes);
        held->frame.data = memcpy(bytes + frame->tlv_bytes, frame->data, frame->bytes);
        list_prepend(before, &held->link);
        ++subscription->held_count;
        stock_use(core,
                  subscription,
                  FEED_HELD,
                  subscription->uses[FEED_HELD].amount + size_of_piece(piece));
    }
    if (subscription->held_count > HELD_MAX) {
        drop_piece(core, subscription, last_held(subscription));
    }
}

static void drop_first(ph_core* core, struct subscription* subscription) {
    drop_piece(
        core, subscription, CONTAINER_OF(list_take(&subscription->held), struct piece, link));
}

static void drop_other_divisions(ph_core* core,
                                 struct subscription* subscription,
                                 const struct piece* piece) {
    for (struct link *at = subscription->held.next, *next; at != &subscription->held; at = next) {
        next = at->next;
        if (pieces_differ(CONTAINER_OF(at, struct piece, link), piece)) {
            drop_piece(core, subscription, CONTAINER_OF(at, struct piece, link));
        }
    }
}

/* Restarts reassembly if the publisher has refragmented the message. `piece` may be NULL. */
static void follow_fragment_layout(ph_core* core,
                                   struct subscription* subscription,
                                   const struct piece* piece) {
    if (subscription->partial != NULL && piece != NULL &&
        pieces_differ(piece, &subscription->last)) {
        begin_anew(core, subscription);
        drop_other_divisions(core, subscription, piece);
    }
}

void subscription_drop_held(ph_core* core, struct subscription* subscription) {
    while (!list_is_empty(&subscription->held)) {
        drop_first(core, subscription);
    }
}

void subscription_release(ph_core* core, struct subscription* subscription) {
    while (subscription->placed) {
        follow_fragment_layout(core, subscription, first_held(subscription));
        const struct piece* const piece = first_held(subscription);
        if (piece != NULL && piece->start <= subscription->next) {
            if (piece->end > subscription->next && !take_piece(core, subscription, piece)) {
                subscription->full = true;
                return;
            }
            drop_first(core, subscription);
        } else if (subscription->next < subscription->floor) {
            miss_until(core,
                       subscription,
                       min_u64(subscription->floor, piece != NULL ? piece->start : NEVER));
        } else {
            break;
        }
    }
    subscription->full = false;
}

void subscription_take(ph_core* core,
                       struct subscription* subscription,
                       const struct piece* piece) {
    follow_fragment_layout(core, subscription, piece);
    if (piece->end <= subscription->next) {
        return;
    }
    const bool is_in_order = subscription->placed && piece->start <= subscription->next;
    if (is_in_order && piece->total != 0 && subscription->partial == NULL) {
        /* Drop buffered fragments from an earlier fragmentation of this message. A small path MTU
         * may have let its short last fragment through, and none of the others. */
        drop_other_divisions(core, subscription, piece);
    }
    const bool taken = is_in_order && take_piece(core, subscription, piece);
    if (!taken) {
        hold(core, subscription, piece);
    }
    subscription_release(core, subscription);
    subscription->full |= is_in_order && !taken;
}

uint8_t* subscription_gaps(const struct subscription* subscription,
                           uint64_t known_by,
                           uint8_t* at) {
    const struct link* const held = &subscription->held;
    const uint8_t* const end = at + (size_t)FEED_GAPS_MAX * GAP_BYTES;
    uint64_t covered = subscription->next;
    for (const struct link* each = held->next; each != held && at < end; each = each->next) {
        const struct piece* const piece = CONTAINER_OF(each, struct piece, link);
        if (piece->start > covered && piece->at > known_by) {
            /* The gap may be mere reordering. Later gaps wait too: the publisher repairs in
             * order. */
            return at;
        }
        if (piece->start > covered) {
            at = write64(write64(at, covered), piece->start);
        }
        covered = max_u64(covered, piece->end);
    }
    return at < end && covered < subscription->top
               ? write64(write64(at, covered), subscription->top)
               : at;
}

uint64_t subscription_next_gap_at(const struct subscription* subscription,
                                  uint64_t now,
                                  uint64_t window) {
    const struct link* const held = &subscription->held;
    uint64_t covered = subscription->next;
    for (const struct link* each = held->next; each != held && window != 0; each = each->next) {
        const struct piece* const piece = CONTAINER_OF(each, struct piece, link);
        if (piece->start > covered && piece->at + window > now) {
            return piece->at + window;
        }
        covered = max_u64(covered, piece->end);
    }
    return NEVER;
}

uint64_t ph_missed(const ph_message* message) {
    const struct block* const block = block_of(message);
    return message == &block->stored[0].message ? block->missed : 0;
}

uint64_t ph_core_missed(const ph_core* core) {
    return core->subscriptions.missed;
}
