// SPDX-License-Identifier: BSD-3-Clause
// The writer's part of RouteTable. The readers' part is in route_table_probe.cpp.
#include "routing/lookup/route_table.h"

#include <rte_malloc.h>

#include <algorithm>
#include <atomic>
#include <cmath>
#include <cstring>

#include "routing/base/check.h"

namespace posthaste::routing {

namespace {

// Ids per slot. At this load one id in 40 lies outside its home line, which costs its batch about
// 20 ns. Compared to 0.30, a route needs 22 more bytes and hits take 5 % less time. 0.20 is slower
// from 1 M routes on.
constexpr double kLoad = 0.25;

std::uint32_t lines_for(std::uint32_t capacity) {
    constexpr std::uint32_t kGroup = RouteTable::kGroup;
    const double groups = static_cast<double>(capacity) / (RouteTable::kSlots * kLoad * kGroup);
    return (static_cast<std::uint32_t>(groups) + 1) * kGroup;
}

void store_id(AgentId& where, const AgentId& id) noexcept {
    std::uint64_t half[2];
    std::memcpy(half, id.bytes.data(), sizeof half);
    auto* const words = reinterpret_cast<std::uint64_t*>(where.bytes.data());
    std::atomic_ref<std::uint64_t>(words[0]).store(half[0], std::memory_order_relaxed);
    std::atomic_ref<std::uint64_t>(words[1]).store(half[1], std::memory_order_relaxed);
}

// The first line of the group.
std::uint32_t group_of(std::uint32_t line) noexcept {
    return line / RouteTable::kGroup * RouteTable::kGroup;
}

void store(std::uint32_t& where, std::uint32_t value) noexcept {
    std::atomic_ref<std::uint32_t>(where).store(value, std::memory_order_release);
}

// Probability that a Poisson variable is at least `least`, for a mean below it.
double poisson_tail(double mean, unsigned least) {
    if (mean <= 0) {
        return 0;
    }
    double term = std::exp(least * std::log(mean) - mean - std::lgamma(least + 1.0));
    double tail = 0;
    for (unsigned k = least; term > 1e-30 && k < least + 200; ++k) {
        tail += term;
        term *= mean / (k + 1);
    }
    return tail;
}

}  // namespace

// An id overflows when its group is full.
double RouteTable::spilled_by_chance(std::uint32_t lines, std::size_t ids) noexcept {
    constexpr unsigned kRoom = kSlots * kGroup;
    const double groups = static_cast<double>(lines) / kGroup;
    const double per_group = static_cast<double>(ids) / groups;
    if (per_group >= kRoom) {
        return static_cast<double>(ids);
    }
    // The expected excess of a Poisson variable over kRoom is the sum of its tail probabilities.
    constexpr unsigned kTailMax = 64;
    double above = 0;
    for (unsigned least = kRoom + 1; least <= kRoom + kTailMax; ++least) {
        above += poisson_tail(per_group, least);
    }
    return above * groups;
}

RouteTable::RouteTable(std::uint32_t lines, const KeyHash* hash, QsbrDomain& qsbr, int socket)
    : hash_(hash),
      qsbr_(qsbr),
      lines_count_(lines),
      isa_(has_avx2() ? Isa::avx2 : Isa::scalar),
      lines_(static_cast<Line*>(
          rte_zmalloc_socket("route_table", sizeof(Line) * lines, kAlignment, socket))),
      taken_(lines_count_) {}

std::unique_ptr<RouteTable> RouteTable::create(std::uint32_t capacity,
                                               const KeyHash& hash,
                                               QsbrDomain& qsbr,
                                               int socket) {
    CHECK(capacity > 0);
    std::unique_ptr<RouteTable> table(new RouteTable(lines_for(capacity), &hash, qsbr, socket));
    return table->lines_ != nullptr ? std::move(table) : nullptr;
}

std::unique_ptr<RouteTable> RouteTable::create_partial(std::uint32_t lines,
                                                       QsbrDomain& qsbr,
                                                       int socket) {
    CHECK(lines > 0);
    std::unique_ptr<RouteTable> table(new RouteTable(lines, nullptr, qsbr, socket));
    return table->lines_ != nullptr ? std::move(table) : nullptr;
}

RouteTable::~RouteTable() {
    rte_free(lines_);
}

std::size_t RouteTable::planned_heap_bytes(std::uint32_t capacity) noexcept {
    return std::size_t{lines_for(capacity)} * sizeof(Line);
}

std::size_t RouteTable::heap_bytes() const noexcept {
    return std::size_t{lines_count_} * sizeof(Line);
}

bool RouteTable::find(const AgentId& id, std::uint64_t hash, Place& place) const noexcept {
    const std::uint32_t home = home_of(hash);
    const std::uint32_t lines = hash_ != nullptr ? kGroup : 1;
    for (std::uint32_t step = 0; step < lines; ++step) {
        const Line& line = lines_[home ^ step];
        for (unsigned slot = 0; slot < kSlots; ++slot) {
            if (line.number(slot) != kNone && line.id[slot] == id) {
                place = {home ^ step, slot};
                return true;
            }
        }
    }
    return false;
}

bool RouteTable::find_free(std::uint32_t home, Place& place) const noexcept {
    for (std::uint32_t step = 0; step < kGroup; ++step) {
        const std::uint32_t at = home ^ step;
        if (has_room(at)) {
            place = {at, static_cast<unsigned>(std::countr_one(taken_[at]))};
            return true;
        }
    }
    return false;
}

// The id must be in the slot already. A reader that copies a part of the new next hop will find
// that the slot's number has changed.
void RouteTable::write(Place place, std::uint32_t number, const NextHop& hop) noexcept {
    Line& line = lines_[place.line];
    Word& word = line.word[place.slot];
    const Word away = word & kAway;
    if ((word & kNumberMax) != kNone) {
        store(word, away | number | NextHop::kElsewhere << kWhereShift);
    }
    for (unsigned i = 0; i < NextHop::kWords; ++i) {
        store(line.hop[place.slot][i], hop.words()[i]);
    }
    store(word, away | number | hop.where() << kWhereShift);
}

void RouteTable::set_away(std::uint32_t home, unsigned slot, bool away) noexcept {
    Word& word = lines_[home].word[slot];
    store(word, away ? word | kAway : word & ~kAway);
}

void RouteTable::occupy(Place place,
                        const AgentId& id,
                        std::uint32_t number,
                        const NextHop& hop) noexcept {
    taken_[place.line] |= static_cast<std::uint8_t>(1U << place.slot);
    store_id(lines_[place.line].id[place.slot], id);
    write(place, number, hop);
}

void RouteTable::admit(const AgentId& id,
                       std::uint64_t hash,
                       std::uint32_t number,
                       const NextHop& hop) noexcept {
    const std::uint32_t home = home_of(hash);
    DCHECK(has_room(home));
    occupy({home, static_cast<unsigned>(std::countr_one(taken_[home]))}, id, number, hop);
    ++count_;
}

void RouteTable::evict(Place place) {
    Word& word = lines_[place.line].word[place.slot];
    store(word, word & kAway);
    retired_.push_back({qsbr_.start(), place});
    --count_;
}

bool RouteTable::put(
    const AgentId& id, std::uint64_t hash, std::uint32_t number, const NextHop& hop, bool known) {
    DCHECK(number != kNone && number <= kNumberMax);
    Place place{};
    if (known) {
        if (find(id, hash, place)) {
            write(place, number, hop);
            return true;
        }
        forget_spilled(hash);
        --count_;
    }
    ++count_;
    const std::uint32_t home = home_of(hash);
    if (!find_free(home, place)) {
        spilled_.emplace(group_of(home), hash);
        set_away(home, Line::away_slot(hash), true);
        return false;
    }
    occupy(place, id, number, hop);
    if (place.line != home) {
        set_away(home, Line::away_slot(hash), true);
    }
    return true;
}

void RouteTable::remove(const AgentId& id, std::uint64_t hash) {
    Place place{};
    const std::uint32_t home = home_of(hash);
    const bool here = find(id, hash, place);
    if (here) {
        evict(place);
    } else {
        forget_spilled(hash);
        --count_;
    }
    if (!here || place.line != home) {
        summarise(home);
    }
}

std::vector<std::uint64_t> RouteTable::spilled_near(std::uint32_t home) const {
    std::vector<std::uint64_t> hashes;
    const auto [first, last] = spilled_.equal_range(group_of(home));
    std::for_each(first, last, [&](const auto& one) { hashes.push_back(one.second); });
    return hashes;
}

void RouteTable::forget_spilled(std::uint64_t hash) {
    const auto [first, last] = spilled_.equal_range(group_of(home_of(hash)));
    const auto found =
        std::find_if(first, last, [&](const auto& one) { return one.second == hash; });
    CHECK(found != last);
    spilled_.erase(found);
}

// Sets the overflow bits of this home line according to the present contents.
void RouteTable::summarise(std::uint32_t home) {
    std::array<bool, kSlots> away{};
    for (std::uint32_t step = 1; step < kGroup; ++step) {
        const Line& line = lines_[home ^ step];
        for (unsigned slot = 0; slot < kSlots; ++slot) {
            if (line.number(slot) == kNone) {
                continue;
            }
            const std::uint64_t hash = hash_->hash(line.id[slot]);
            away[Line::away_slot(hash)] = away[Line::away_slot(hash)] || home_of(hash) == home;
        }
    }
    for (const std::uint64_t hash : spilled_near(home)) {
        away[Line::away_slot(hash)] = away[Line::away_slot(hash)] || home_of(hash) == home;
    }
    for (unsigned slot = 0; slot < kSlots; ++slot) {
        set_away(home, slot, away[slot]);
    }
}

void RouteTable::reclaim() {
    while (!retired_.empty() && qsbr_.elapsed(retired_.front().token)) {
        const Place place = retired_.front().place;
        // The id may return in the other slot, and find_here() fails if both slots match.
        store_id(lines_[place.line].id[place.slot], AgentId{});
        taken_[place.line] &= static_cast<std::uint8_t>(~(1U << place.slot));
        retired_.pop_front();
    }
}

}  // namespace posthaste::routing
