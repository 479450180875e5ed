// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/long_messages.h"

#include <algorithm>
#include <bit>

#include "routing/base/mix.h"

namespace posthaste::routing {

namespace {

constexpr unsigned kEvictionsMax = 64;  // for one frame, and of expired messages in a millisecond
constexpr unsigned kComparedMax = 64;   // messages, for one eviction

}  // namespace

// An eighth of the memory is for streams, a quarter for evicted messages, 1/64 for the buckets.
LongMessages::LongMessages(RuleScanner& scanner, std::size_t bytes, unsigned ports)
    : secret_(KeyHash::random_key()),
      pool_(bytes / 64 * 39, ports),
      streams_(scanner, bytes / 8, ports),
      evicted_(bytes / 4, ports),
      buckets_(std::bit_floor(bytes / 64 / sizeof(ChunkId))),
      ports_(ports) {}

ChunkId& LongMessages::bucket_of(std::uint64_t hash) noexcept {
    return buckets_[hash & (buckets_.size() - 1)];
}

LongMessages::Found LongMessages::find(const MessageKey& key, std::uint16_t count) noexcept {
    const auto source = std::bit_cast<std::array<std::uint64_t, 2>>(key.source.bytes);
    const auto& secret = secret_.words;
    const std::uint64_t sender = folded_product(source[0] ^ secret[0], source[1] ^ secret[1]);
    const std::uint64_t ids = folded_product(key.conversation ^ secret[2], key.message ^ secret[3]);
    Found found{.hash = folded_product(sender ^ secret[4], (ids + key.egress) ^ secret[5]),
                .sender_hash = sender};
    for (ChunkId id = bucket_of(found.hash); id != 0 && found.message == nullptr;) {
        LongMessage& message = pool_.at<LongMessage>(id);
        id = message.next_in_bucket;
        if (message.hash != found.hash || message.key != key) {
            continue;
        }
        if (is_over(message)) {
            remove(message);
        } else if (message.count == count) {
            found.message = &message;
        } else {
            ++found.divisions;
            found.stopped = message.verdict == LongMessage::kNoVerdict ? found.stopped : &message;
        }
    }
    return found;
}

LongMessage* LongMessages::add(const MessageKey& key,
                               std::uint16_t count,
                               const Found& found,
                               std::uint16_t port,
                               std::uint16_t tenant) noexcept {
    constexpr std::size_t kChunks = 4;  // with the digest of a first fragment
    const Holder holder{port,
                        static_cast<std::uint16_t>(tenant % Holder::kTenants),
                        static_cast<std::uint16_t>(mix(found.sender_hash) % Holder::kSenders)};
    if (!evict_for_slot(holder) || !evict_for(holder, kChunks, nullptr, true)) {
        return nullptr;
    }
    const ChunkId id = pool_.make<LongMessage>(port);
    LongMessage& message = pool_.at<LongMessage>(id);
    message.key = key;
    message.hash = found.hash;
    message.id = id;
    message.next_in_bucket = std::exchange(bucket_of(found.hash), id);
    message.used_ms = message.pause_until_ms = now_ms_;
    message.slot = streams_.take(port);
    message.count = count;
    static_cast<Holder&>(message) = holder;
    held_slots_.change(holder, 0, 1);
    charge(message, 1);
    message.digests = FragmentArray(count);
    message.kept = message.waiting = KeptFrames(count);
    list_of(message).push_back(message);
    return &message;
}

void LongMessages::end_search(LongMessage& message) noexcept {
    message.is_searching = false;
    if (message.slot != Streams::kNoSlot) {
        streams_.give_back(message.port, std::exchange(message.slot, Streams::kNoSlot));
        held_slots_.change(message, 1, 0);
    }
}

void LongMessages::enqueue(LongMessage& message) noexcept {
    if (!std::exchange(message.is_queued, true)) {
        queue_.push_back(message);
    }
}

LongMessage* LongMessages::dequeue() noexcept {
    LongMessage* const message = queue_.first();
    if (message != nullptr) {
        queue_.remove(*message);
        message->is_queued = false;
    }
    return message;
}

void LongMessages::expire() noexcept {
    unsigned left = kEvictionsMax;
    for (PortLists& port : ports_) {
        for (AgeList* const list : {&port.open, &port.finished}) {
            for (; left > 0 && !list->empty() && is_over(*list->first()); --left) {
                remove(*list->first());
            }
        }
    }
    slots_used_.set(streams_.used());
    chunks_used_.set(pool_.used());
}

void LongMessages::add_to(LongMessageSums& sums) const noexcept {
    sums.open += slots_used_.read();
    sums.open_max += streams_.shares().places();
    sums.bytes += chunks_used_.read() * ChunkPool::kChunkBytes;
    sums.bytes_max += pool_.shares().places() * ChunkPool::kChunkBytes;
    sums.evicted += evictions_.read();
}

// The message of this kind of list that the port may evict, and that has been silent longest.
// `others`: the shares of the other ports; null: only its own messages.
LongMessage* LongMessages::oldest(AgeList PortLists::*list,
                                  std::uint16_t asking,
                                  const FairShares* others,
                                  const LongMessage* spared) noexcept {
    LongMessage* found = nullptr;
    for (std::size_t port = 0; port < ports_.size(); ++port) {
        LongMessage* first = (ports_[port].*list).first();
        first = first != nullptr && first == spared ? AgeList::after(*first) : first;
        const bool is_over_share = others != nullptr && others->taken_by(port) > others->part();
        if (first != nullptr && (port == asking || is_over_share) &&
            (found == nullptr || now_ms_ - first->used_ms > now_ms_ - found->used_ms)) {
            found = first;
        }
    }
    return found;
}

bool LongMessages::stands_still(const LongMessage* message) const noexcept {
    return message != nullptr && now_ms_ - message->used_ms >= kStandstillMs;
}

// Compares some open messages of the port; the next call goes on behind them. Null: none of their
// holders must yield.
LongMessage* LongMessages::of_largest_holder(const Holdings& held,
                                             Holder asking,
                                             std::size_t wanted) noexcept {
    PortLists& port = ports_[asking.port];
    LongMessage* found = nullptr;
    for (unsigned left = kComparedMax; left > 0 && !port.open.empty(); --left) {
        LongMessage& message =
            port.next_compared != nullptr ? *port.next_compared : *port.open.first();
        port.next_compared = AgeList::after(message);
        if (held.must_yield(message, asking, wanted) &&
            (found == nullptr || held.of(message) > held.of(*found))) {
            found = &message;
        }
    }
    return found;
}

bool LongMessages::evict_for(Holder asking,
                             std::size_t chunks,
                             const LongMessage* spared,
                             bool needed) noexcept {
    const std::uint16_t port = asking.port;
    const FairShares* others = &pool_.shares();
    for (unsigned left = kEvictionsMax; left > 0 && pool_.room_for(port) < chunks; --left) {
        LongMessage* victim = oldest(&PortLists::finished, port, others, spared);
        if (victim == nullptr) {
            victim = oldest(&PortLists::open, port, others, spared);
            if (!stands_still(victim)) {
                victim = needed ? of_largest_holder(held_chunks_, asking, chunks) : nullptr;
            }
        }
        if (victim == nullptr) {
            return false;
        }
        others = evict(*victim, asking) ? others : nullptr;
    }
    return pool_.room_for(port) >= chunks;
}

bool LongMessages::evict_for_slot(Holder asking) noexcept {
    const FairShares* others = &streams_.shares();
    for (unsigned left = kEvictionsMax; left > 0 && !streams_.has_room(asking.port); --left) {
        LongMessage* victim = oldest(&PortLists::open, asking.port, others, nullptr);
        if (!stands_still(victim)) {
            victim = of_largest_holder(held_slots_, asking, 1);
        }
        if (victim == nullptr) {
            return false;
        }
        others = evict(*victim, asking) ? others : nullptr;
    }
    return streams_.has_room(asking.port);
}

// False: it stays, at the end of its list, since there is no room to remember it as evicted.
bool LongMessages::evict(LongMessage& message, Holder asking) noexcept {
    const bool is_early = !is_over(message);
    if (is_early && message.is_enforced &&
        !evicted_.add(message.hash + message.count,
                      message.port,
                      asking,
                      message.used_ms + kLongMessageMs,
                      now_ms_)) {
        unlist(message);
        list_of(message).push_back(message);
        return false;
    }
    evictions_.add(is_early ? 1 : 0);
    remove(message);
    return true;
}

void LongMessages::remove(LongMessage& message) noexcept {
    ChunkId* link = &bucket_of(message.hash);
    while (*link != message.id) {
        link = &pool_.at<LongMessage>(*link).next_in_bucket;
    }
    *link = message.next_in_bucket;
    unlist(message);
    charge(message, 0);
    if (message.is_queued) {
        queue_.remove(message);
    }
    end_search(message);
    message.digests.clear(pool_, message.port, [](std::uint32_t /*digest*/) {});
    message.kept.clear(pool_, message.port);
    message.waiting.clear(pool_, message.port);
    pool_.give_back(message.port, message.id);
}

}  // namespace posthaste::routing
