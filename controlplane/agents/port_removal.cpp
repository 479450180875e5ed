// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/port_removal.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "controlplane/command/sliced_reply.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kAgentsPerTurn = 256;

}  // namespace

std::optional<StreamingReply::Answer> PortRemoval::next() {
    const bool late = parts_.clock.now_ms() >= until_ms_;
    // While the store has too many changes to write, it refuses more.
    const bool may_change = parts_.store.refusal().empty();
    if (!looked_at_all_ && !late) {
        if (may_change) {
            remove_some();
        }
        return std::nullopt;
    }
    const bool settled = parts_.store.is_settled(ticket_);
    if (!settled && !late) {
        return std::nullopt;
    }
    return answer(looked_at_all_ && settled);
}

void PortRemoval::remove_some() {
    const routing::Rib::Agents& agents = parts_.rib.agents();
    if (std::exchange(buckets_, agents.bucket_count()) != agents.bucket_count()) {
        bucket_ = 0;  // new agents have made the table larger
    }
    std::vector<routing::AgentId> found;
    const std::size_t end = std::min(buckets_, bucket_ + kBucketsPerSlice);
    for (; bucket_ < end && found.size() < kAgentsPerTurn; ++bucket_) {
        for (auto at = agents.begin(bucket_); at != agents.end(bucket_); ++at) {
            const routing::Registration& agent = at->second.registration;
            if (agent.endpoint.port == port_ && agent.origin != routing::Origin::configured) {
                found.push_back(agent.agent);
            }
        }
    }
    looked_at_all_ = bucket_ == buckets_;
    const std::uint64_t now_ms = parts_.clock.now_ms();
    for (const routing::AgentId& agent : found) {
        removed_ += parts_.router_table.remove_agent(agent, now_ms).has_value() ? 1 : 0;
        parts_.patterns.supersede(agent, nullptr, PatternValidator::kAll);
    }
    if (found.empty()) {
        return;
    }
    parts_.publisher.publish(now_ms);
    ticket_ = std::max(ticket_, parts_.store.ticket_of(found.back()));
}

StreamingReply::Answer PortRemoval::answer(bool finished) const {
    const std::string& port = parts_.config.ports[port_].name;
    log_notice("port " + port + ": " + std::to_string(removed_) + " agents removed by an operator");
    return {Json{{"agent", nullptr},
                 {"port", port},
                 {"removed", removed_},
                 {"left", parts_.rib.agents_on_port(port_)},
                 {"outcome", finished ? "removed" : "unfinished"}}};
}

}  // namespace posthaste::controlplane
