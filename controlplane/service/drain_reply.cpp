// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/service/drain_reply.h"

#include <ranges>
#include <utility>

#include "controlplane/config/endpoint_text.h"

namespace posthaste::controlplane {

std::optional<StreamingReply::Answer> DrainReply::next() {
    const std::uint64_t now_ms = parts_.clock.now_ms();
    const Maintenance::Stage stage = parts_.maintenance.stage(now_ms);
    if (stage == Maintenance::Stage::asking) {
        return std::nullopt;
    }
    if (stage == Maintenance::Stage::serving && has_begun_) {
        return Answer{refuse(code::conflict, "undrain has ended the drain")};
    }
    if (!parts_.maintenance.sends_agents_away(now_ms)) {
        return Answer{refuse(code::refused,
                             "no other router is ready to take the agents, so this one keeps "
                             "serving; see cluster check")};
    }
    has_begun_ = true;
    const auto& agents = parts_.rib.agents();
    if (!agents.empty() && now_ms < until_ms_) {
        return std::nullopt;
    }
    Json stayed = Json::array();
    for (const auto& [id, record] : agents | std::views::take(kListedMax)) {
        const routing::Registration& agent = record.registration;
        stayed.push_back({{"agent", id.to_text()},
                          {"name", agent.name.empty() ? Json(nullptr) : Json(agent.name)},
                          {"port", parts_.config.ports[agent.endpoint.port].name},
                          {"address", text_of(agent.endpoint.ip, agent.endpoint.udp_port)}});
    }
    return Answer{Json{{"result", agents.empty() ? "drained" : "incomplete"},
                       {"agents", agents.size()},
                       {"stayed", std::move(stayed)}}};
}

}  // namespace posthaste::controlplane
