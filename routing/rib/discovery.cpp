// SPDX-License-Identifier: BSD-3-Clause
#include "routing/rib/discovery.h"

#include <algorithm>

#include "routing/frame/message.h"

namespace posthaste::routing {

Discovery::Discovery(const DiscoveryOptions& options, const KeyHash::Key& key)
    : options_(options),
      waiting_(options.in_flight_max, key),
      nowhere_(options.in_flight_max, key) {
    share(options.sharing);
}

void Discovery::share(const ShareLimits& sharing) {
    options_.sharing = sharing;
    rate_ = SharedRate({.places = options_.requests_per_second,
                        .users = sharing.users,
                        .reserve_percent = sharing.reserve_percent});
}

bool Discovery::take_share(std::size_t user, const ShareUser& sender) {
    if (user >= senders_.size()) {
        senders_.resize(user + 1, FairRate(0, KeyHash::random_key().words[0]));
    }
    ShareLimits limits = options_.sharing;
    limits.places = options_.requests_per_second;
    senders_[user].set_rate(static_cast<std::uint32_t>(FairShares(limits).room_for(user, 0)));
    return senders_[user].take(sender, static_cast<std::uint32_t>(now_ms_));
}

bool Discovery::want(const AgentId& agent,
                     std::uint64_t now_ms,
                     std::size_t user,
                     const ShareUser* sender) {
    advance(now_ms);
    ++counts_.wanted;
    if (agent.is_nil() || agent == kRouterId || options_.in_flight_max == 0) {
        ++counts_.refused;
        return false;
    }
    if (waiting_.contains(agent) || nowhere_.contains(agent)) {
        ++counts_.suppressed;
        return false;
    }
    if ((sender != nullptr && !take_share(user, *sender)) ||
        !rate_.take(user, static_cast<std::uint32_t>(now_ms_))) {
        ++counts_.rate_limited;
        return false;
    }
    const Asked request{.at_ns = options_.now_ns != nullptr ? options_.now_ns() : 0};
    counts_.displaced += waiting_.put(agent, request, now_ms_) ? 0 : 1;
    ++counts_.requested;
    return true;
}

bool Discovery::end(const AgentId& agent, bool is_found) {
    const Asked* const request = waiting_.find(agent);
    if (request == nullptr) {
        return false;
    }
    if (options_.now_ns != nullptr) {
        answer_times_.add(options_.now_ns() - request->at_ns);
    }
    ++counts_.answered;
    counts_.found += is_found ? 1 : 0;
    return waiting_.erase(agent);
}

void Discovery::asked(const AgentId& agent, std::size_t routers) {
    Asked* const asked = waiting_.find(agent);
    if (asked == nullptr) {
        return;
    }
    asked->routers = routers;
    if (routers == 0) {
        waiting_.erase(agent);
        ++counts_.unanswered;
        nowhere_.put(agent, {}, now_ms_);
    }
}

void Discovery::answered(const AgentId& agent) {
    if (!end(agent, true)) {
        ++counts_.late;
    }
}

bool Discovery::denied(const AgentId& agent) {
    Asked* const asked = waiting_.find(agent);
    if (asked == nullptr || asked->routers == 0 || --asked->routers > 0) {
        return false;
    }
    nowhere_.put(agent, {}, now_ms_);
    return end(agent, false);
}

void Discovery::known(const AgentId& agent) {
    if (!waiting_.empty()) {
        static_cast<void>(end(agent, true));
    }
    if (!nowhere_.empty()) {
        nowhere_.erase(agent);
    }
}

void Discovery::advance(std::uint64_t now_ms) {
    now_ms_ = std::max(now_ms_, now_ms);
    counts_.unanswered += waiting_.expire(options_.timeout_ms, now_ms_);
    nowhere_.expire(options_.timeout_ms, now_ms_);
}

std::vector<AgentId> Discovery::take_requests() {
    std::vector<AgentId> requests;
    auto& waiting = waiting_.items();
    for (auto at = waiting.rbegin(); at != waiting.rend() && !at->value.taken; ++at) {
        at->value.taken = true;
        requests.push_back(at->id);
    }
    std::ranges::reverse(requests);
    return requests;
}

}  // namespace posthaste::routing
