// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/neighbours/gateway_watch.h"

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

std::vector<NeighbourKey> GatewayWatch::tick(std::span<const NeighbourKey> gateways) {
    std::map<NeighbourKey, Gateway> before = std::exchange(gateways_, {});
    for (const NeighbourKey& key : gateways) {
        gateways_.emplace(key, before[key]);
    }
    std::vector<NeighbourKey> due;
    for (auto& [key, gateway] : gateways_) {
        if (gateway.pause_s > 0) {
            --gateway.pause_s;
        } else {
            gateway.unanswered = std::min(gateway.unanswered, kUnansweredMax) + 1;
            due.push_back(key);
        }
    }
    return due;
}

void GatewayWatch::note_answer(const NeighbourKey& host) {
    if (const auto known = gateways_.find(host); known != gateways_.end()) {
        known->second = {.pause_s = kIntervalSeconds - 1};
    }
}

// The latest request does not count, since its answer may still come.
bool GatewayWatch::is_silent(const NeighbourKey& gateway) const {
    const auto known = gateways_.find(gateway);
    return known != gateways_.end() && known->second.unanswered > kUnansweredMax;
}

}  // namespace posthaste::controlplane
