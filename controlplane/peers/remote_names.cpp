// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/remote_names.h"

namespace posthaste::controlplane {

std::string RemoteNames::name_of(const routing::AgentId& agent,
                                 const std::string& router,
                                 std::uint64_t now_ms) {
    const auto known = entries_.find(agent);
    const bool is_new = known == entries_.end();
    const bool is_due =
        is_new ? entries_.size() < kNamesMax
               : now_ms >= known->second.asked_ms + (known->second.name ? kRefreshMs : kRetryMs);
    if (is_due && questions_.size() < kQuestionsMax) {
        Entry& entry = entries_[agent];
        entry.router = router;
        entry.asked_ms = now_ms;
        questions_.emplace_back(router, NameQuestion{agent});
    }
    return is_new ? std::string() : known->second.name.value_or("");
}

void RemoteNames::take(const std::string& router, const NameAnswer& answer) {
    const auto known = entries_.find(answer.agent);
    if (known != entries_.end() && known->second.router == router) {
        known->second.name = answer.name;
    }
}

void RemoteNames::forget_unused(std::uint64_t now_ms) {
    const std::uint64_t age_ms = entries_.size() < kNamesMax ? kForgetMs : 2 * kRefreshMs;
    std::erase_if(entries_, [now_ms, age_ms](const auto& entry) {
        return now_ms > entry.second.asked_ms + age_ms;
    });
}

}  // namespace posthaste::controlplane
