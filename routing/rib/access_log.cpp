// SPDX-License-Identifier: BSD-3-Clause
#include "routing/rib/access_log.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdlib>

#include "routing/base/check.h"

namespace posthaste::routing {

namespace {

constexpr unsigned kComparedPerUse = 4;
constexpr std::uint32_t kAgedPerCall = 32;
constexpr std::uint32_t kUsesMax = (1U << 31) - 1;
constexpr std::uint32_t kOldMs = 1U << 30;  // 12 days; twice as much would look like the future

// A time slightly in the future counts as now, because lcores may read the clock after the control
// thread.
std::uint32_t since(std::uint32_t then_ms, std::uint32_t now_ms) noexcept {
    const std::uint32_t ago = now_ms - then_ms;
    return static_cast<std::int32_t>(ago) < 0 ? 0 : ago;
}

}  // namespace

void AccessLog::Free::operator()(Record* agent_slots) const noexcept {
    std::free(agent_slots);
}

// calloc() returns pages that use no memory until they are written.
AccessLog::AccessLog(std::uint32_t agent_slots)
    : slot_count_(agent_slots),
      records_(static_cast<Record*>(
          std::calloc(std::max<std::size_t>(agent_slots, 1), sizeof(Record)))) {
    CHECK(records_ != nullptr);
}

std::size_t AccessLog::planned_bytes(std::uint32_t agent_slots) noexcept {
    return std::size_t{agent_slots} * sizeof(Record) + kTopMax * sizeof(std::uint32_t);
}

void AccessLog::route_changed(std::uint32_t agent_slot,
                              std::uint32_t version,
                              std::uint32_t now_ms) noexcept {
    if (agent_slot < slot_count_) {
        records_[agent_slot].version = version;
        records_[agent_slot].changed_at_ms = now_ms;
    }
}

void AccessLog::route_gone(std::uint32_t agent_slot) noexcept {
    if (agent_slot < slot_count_) {
        // the candidate list still contains the agent slot
        const std::uint32_t candidate = records_[agent_slot].candidate;
        const std::uint32_t changed_at_ms = records_[agent_slot].changed_at_ms;
        records_[agent_slot] = Record{};
        records_[agent_slot].changed_at_ms = changed_at_ms;  // read when its offers are removed
        records_[agent_slot].candidate = candidate & 1U;
    }
}

void AccessLog::used(std::uint32_t agent_slot,
                     std::uint32_t version,
                     std::uint32_t at_ms,
                     std::uint32_t now_ms) noexcept {
    ++samples_;
    if (agent_slot >= slot_count_ || version == 0 || records_[agent_slot].version != version) {
        ++outdated_;
        return;
    }
    Record& of = records_[agent_slot];
    const auto age = static_cast<unsigned>(std::bit_width(since(of.changed_at_ms, at_ms)));
    ++ages_[std::min(age, kAgeBuckets - 1)];
    of.weight = static_cast<float>(weight_of(of, at_ms) + 1);
    if (of.uses == 0 || since(of.used_at_ms, at_ms) != 0) {
        of.used_at_ms = at_ms;
    }
    of.uses = of.uses == kUsesMax ? kUsesMax : (of.uses + 1U) & kUsesMax;
    if (of.candidate == 0) {
        nominate(agent_slot, now_ms);
    }
}

double AccessLog::weight_of(const Record& agent_slot, std::uint32_t now_ms) noexcept {
    if (agent_slot.uses == 0) {
        return 0;
    }
    const double half_lives = static_cast<double>(since(agent_slot.used_at_ms, now_ms)) /
                              static_cast<double>(kHalfLifeMs);
    return static_cast<double>(agent_slot.weight) * std::exp2(-half_lives);
}

// Adds the agent slot to the candidates. If the list is full, it replaces the lightest of the next
// few candidates, if that is lighter.
void AccessLog::nominate(std::uint32_t agent_slot, std::uint32_t now_ms) {
    if (candidates_.size() < kTopMax) {
        candidates_.push_back(agent_slot);
        records_[agent_slot].candidate = 1;
        return;
    }
    std::size_t lightest = hand_;
    for (unsigned i = 0; i < kComparedPerUse; ++i) {
        if (weight_of(records_[candidates_[hand_]], now_ms) <
            weight_of(records_[candidates_[lightest]], now_ms)) {
            lightest = hand_;
        }
        hand_ = (hand_ + 1) % kTopMax;
    }
    std::uint32_t& victim = candidates_[lightest];
    if (weight_of(records_[victim], now_ms) < weight_of(records_[agent_slot], now_ms)) {
        records_[victim].candidate = 0;
        records_[agent_slot].candidate = 1;
        victim = agent_slot;
    }
}

void AccessLog::age(std::uint32_t now_ms) noexcept {
    for (std::uint32_t i = 0; i < std::min(kAgedPerCall, slot_count_); ++i) {
        Record& agent_slot = records_[next_aged_];
        if (agent_slot.uses != 0 && since(agent_slot.used_at_ms, now_ms) >= kOldMs) {
            agent_slot.uses = 0;
        }
        if (agent_slot.version != 0 && since(agent_slot.changed_at_ms, now_ms) >= kOldMs) {
            agent_slot.changed_at_ms = now_ms - kOldMs;
        }
        next_aged_ = next_aged_ + 1 == slot_count_ ? 0 : next_aged_ + 1;
    }
}

AccessLog::Use AccessLog::describe(std::uint32_t agent_slot, std::uint32_t now_ms) const noexcept {
    const Record& of = records_[agent_slot];
    return {.agent_slot = agent_slot,
            .uses = of.uses,
            .weight = weight_of(of, now_ms),
            .used_ms = since(of.used_at_ms, now_ms),
            .changed_ms = since(of.changed_at_ms, now_ms)};
}

std::uint32_t AccessLog::changed_ms(std::uint32_t agent_slot, std::uint32_t now_ms) const noexcept {
    return agent_slot < slot_count_ ? since(records_[agent_slot].changed_at_ms, now_ms) : 0;
}

std::optional<AccessLog::Use> AccessLog::find(std::uint32_t agent_slot,
                                              std::uint32_t now_ms) const noexcept {
    if (agent_slot >= slot_count_ || records_[agent_slot].uses == 0) {
        return std::nullopt;
    }
    return describe(agent_slot, now_ms);
}

std::vector<AccessLog::Use> AccessLog::top(std::size_t count, std::uint32_t now_ms) const {
    std::vector<Use> all;
    for (const std::uint32_t agent_slot : candidates_) {
        if (records_[agent_slot].uses != 0) {
            all.push_back(describe(agent_slot, now_ms));
        }
    }
    const std::size_t given = std::min(count, all.size());
    std::ranges::partial_sort(
        all, all.begin() + static_cast<std::ptrdiff_t>(given), [](const Use& a, const Use& b) {
            return a.weight != b.weight ? a.weight > b.weight : a.agent_slot < b.agent_slot;
        });
    all.resize(given);
    return all;
}

}  // namespace posthaste::routing
