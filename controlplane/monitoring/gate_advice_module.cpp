// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/gate_advice_module.h"

#include <algorithm>
#include <set>

#include "controlplane/config/access_defaults.h"
#include "controlplane/store/session_stream.h"
#include "routing/access/access_rules.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kGateScanBuckets = 2'048;

std::pair<std::uint16_t, std::uint64_t> port_and_tenant_of(const routing::AgentRecord& agent) {
    return {agent.registration.endpoint.port, agent.registration.credentials.tenant};
}

}  // namespace

bool GateAdviceModule::poll(Phase /*phase*/, std::uint64_t /*now_ms*/) {
    scan_slice();
    return false;
}

void GateAdviceModule::scan_slice() {
    std::erase_if(samples_,
                  [this](const auto& sample) { return !parts_.rib.find_agent(sample.second); });
    const std::size_t count = parts_.rib.agents().bucket_count();
    bucket_ = bucket_ < count ? bucket_ : 0;
    for (const std::size_t end = std::min(count, bucket_ + kGateScanBuckets); bucket_ < end;) {
        bucket_ = walk_sessions(parts_.rib, bucket_, [this](const routing::AgentRecord& agent) {
            if (agent.registration.has_gate) {
                samples_[port_and_tenant_of(agent)] = agent.registration.agent;
            }
        });
    }
}

// The advice is collected after this, so it is current at a router that one slice covers.
void GateAdviceModule::report(Json& /*snapshot*/) {
    scan_slice();
}

void GateAdviceModule::advise(std::vector<Advice>& advice) const {
    const auto is_default = [](const TenantConfig& each) { return each.name == kDefaultTenant; };
    if (std::ranges::all_of(parts_.config.tenants, is_default)) {
        return;
    }
    std::set<std::pair<std::string, std::string>> fixes;  // with the name of their section
    std::set<std::uint64_t> tenants;
    for (const auto& [group, id] : samples_) {
        const routing::AgentRecord* const agent = parts_.rib.find_agent(id);
        if (agent == nullptr || !agent->registration.has_gate ||
            port_and_tenant_of(*agent) != group) {
            continue;
        }
        tenants.insert(group.second);
        // Where a token is optional, an agent escapes its tenant's rules by omitting it.
        if (const PortConfig& port = parts_.config.ports[group.first];
            port.identity != IdentityMode::token) {
            fixes.emplace("set identity = token in [port " + port.name +
                              "], and restrict the capabilities of their tenant",
                          port.name);
        }
    }
    for (const TenantConfig& tenant : parts_.config.tenants) {
        const auto& rules = tenant.capabilities;
        if (!tenants.empty() && tenants.contains(routing::tenant_number(tenant.name)) &&
            (rules.empty() || std::count(rules.begin(), rules.end(), "*") != 0)) {
            fixes.emplace("restrict capabilities in [tenant " + tenant.name + "]", tenant.name);
        }
    }
    for (const auto& [fix, section] : fixes) {
        advice.push_back(
            {AdviceKind::gate_agents_unrestricted,
             section,
             "agents behind a gate may offer any name that is not exclusive, and so receive "
             "other agents' requests; " +
                 fix});
    }
}

}  // namespace posthaste::controlplane
