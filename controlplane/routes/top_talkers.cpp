// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/top_talkers.h"

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

void TopTalkers::add(const routing::AgentId& agent, std::uint32_t frames) {
    current_[agent] += frames;
    if (current_.size() <= kAgentsMax) {
        return;
    }
    std::vector<std::uint64_t> counts;
    counts.reserve(current_.size());
    for (const auto& entry : current_) {
        counts.push_back(entry.second);
    }
    const auto median = counts.begin() + kAgentsMax / 2;
    std::ranges::nth_element(counts, median);
    std::erase_if(current_, [&median](const auto& entry) { return entry.second <= *median; });
}

void TopTalkers::advance(std::uint64_t now_ms) {
    if (now_ms - current_ms_ >= kPeriodMs) {
        earlier_ = std::exchange(current_, {});
        earlier_ms_ = std::exchange(current_ms_, now_ms);
    }
}

std::vector<TopTalkers::Talker> TopTalkers::top(std::size_t count) const {
    Counts both = earlier_;
    for (const auto& [agent, frames] : current_) {
        both[agent] += frames;
    }
    std::vector<Talker> talkers;
    talkers.reserve(both.size());
    for (const auto& [agent, frames] : both) {
        talkers.push_back({agent, frames});
    }
    std::ranges::stable_sort(talkers, std::greater{}, &Talker::frames);
    talkers.resize(std::min(count, talkers.size()));
    return talkers;
}

}  // namespace posthaste::controlplane
