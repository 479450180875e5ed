// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/name_check.h"

#include <cstring>
#include <string_view>

#include "routing/base/mix.h"
#include "routing/base/prefetch.h"

namespace posthaste::dataplane {

NameCheck::NameCheck(std::uint64_t seed)
    : lines_(std::make_unique<Line[]>(kLines)),
      tags_(std::make_unique<Tags[]>(kSets)),
      seed_(seed) {}

NameCheck::Place NameCheck::place_of(const routing::AgentId& id) const noexcept {
    std::uint64_t half;
    std::memcpy(&half, id.bytes.data(), sizeof half);
    const std::uint64_t hash = routing::mix(half ^ seed_);
    return {hash % kSets, static_cast<std::uint16_t>(hash >> 48)};
}

void NameCheck::prefetch(const routing::AgentId& id) const noexcept {
    const auto [set, tag] = place_of(id);
    std::size_t found = 0;
    for (std::size_t way = 1; way < kWays; ++way) {
        found = tags_[set].of[way] == tag ? way : found;
    }
    routing::prefetch_line(&lines_[set * kWays + found]);
}

bool NameCheck::knows(const routing::AgentId& id,
                      std::span<const std::uint8_t> name) const noexcept {
    if (name.empty()) {
        return false;
    }
    const auto [set, tag] = place_of(id);
    for (std::size_t way = 0; way < kWays; ++way) {
        const Line& line = lines_[set * kWays + way];
        if (tags_[set].of[way] == tag && line.bytes == name.size() && line.id == id &&
            std::memcmp(line.name.data(), name.data(), name.size()) == 0) {
            return true;
        }
    }
    return false;
}

bool NameCheck::holds(const routing::AgentId& id, std::span<const std::uint8_t> name) noexcept {
    if (name.empty() || name.size() > routing::kCapabilityNameMax) {
        return false;
    }
    if (knows(id, name)) {
        return true;
    }
    ++hashed_;
    const std::string_view text(reinterpret_cast<const char*>(name.data()), name.size());
    if (!routing::is_capability_name(text) || routing::capability_id(text, sha1_) != id) {
        return false;
    }
    const auto [set, tag] = place_of(id);
    const std::size_t way = tags_[set].next++ % kWays;
    Line& line = lines_[set * kWays + way];
    tags_[set].of[way] = tag;
    line.id = id;
    line.bytes = static_cast<std::uint8_t>(name.size());
    std::memcpy(line.name.data(), name.data(), name.size());
    return true;
}

}  // namespace posthaste::dataplane
