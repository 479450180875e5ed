// SPDX-License-Identifier: BSD-3-Clause
// Operations: commands about tenants and the owners of ids.
#include <algorithm>

#include "controlplane/cluster/cluster_text.h"
#include "controlplane/operations.h"

namespace posthaste::controlplane {

namespace {

Json fingerprint_json(const routing::Fingerprint& key) {
    std::string digits = routing::AgentId{key.bytes}.to_text();
    std::erase(digits, '-');
    return key.is_none() ? Json() : Json(digits);
}

tl::unexpected<OperationError> no_holder(const routing::AgentId& agent) {
    return refuse(code::not_found, "no agent holds the id " + agent.to_text());
}

}  // namespace

Outcome Operations::show_tenants() {
    Json tenants = Json::array();
    Json secrets = Json::array();
    for (const Tenants::Tenant& tenant : router_.authenticator->tenants().all()) {
        const TenantConfig& config = router_.config.tenants[tenants.size()];
        tenants.push_back(
            {{"tenant", config.name},
             {"agents", router_.rib.agents_of_tenant(tenant.number)},
             {"agents_max", config.agents_max == 0 ? Json() : Json(config.agents_max)},
             {"refused", tenant.refused},
             {"ports", config.ports},
             {"ids", config.ids},
             {"capabilities", config.capabilities}});
        for (std::size_t i = 0; i < tenant.secrets.size(); ++i) {
            secrets.push_back({{"tenant", config.name},
                               {"secret", i + 1},
                               {"id", hex_text(tenant.secrets[i].id)},
                               {"tokens", tenant.secrets[i].tokens}});
        }
    }
    return Json{{"tenants", std::move(tenants)}, {"secrets", std::move(secrets)}};
}

Outcome Operations::show_owner(const routing::AgentId& agent) {
    const IdHolders holders = router_.ownership->holders_of(agent);
    Json rows = Json::array();
    if (holders.here != nullptr) {
        const routing::Registration& held = holders.here->registration;
        const auto& tenants = router_.authenticator->tenants().all();
        const auto tenant =
            std::ranges::find(tenants, held.credentials.tenant, &Tenants::Tenant::number);
        rows.push_back({{"router", cluster_node(router_.config)},
                        {"router_down", false},
                        {"key", fingerprint_json(held.credentials.owner)},
                        {"tenant", tenant == tenants.end() ? Json() : Json(tenant->config.name)},
                        {"port", router_.config.ports[held.endpoint.port].name},
                        {"endpoint", socket_text(held.endpoint)}});
    }
    for (const RemoteHolder& holder : holders.elsewhere) {
        rows.push_back({{"router", router_.cluster_routes->router_name(holder.router)},
                        {"router_down", holder.down_since_ms.has_value()},
                        {"key", fingerprint_json(holder.owner)},
                        {"tenant", nullptr},
                        {"port", nullptr},
                        {"endpoint", nullptr}});
    }
    if (rows.empty()) {
        return no_holder(agent);
    }
    const IdConflict* const conflict = router_.ownership->last_conflict(agent);
    return Json{{"agent", agent.to_text()},
                {"key_id", routing::is_key_id(agent)},
                {"released", router_.ownership->is_released(holders, agent)},
                {"conflict", conflict == nullptr ? Json() : Json(conflict->text)},
                {"conflict_ago_ms",
                 conflict == nullptr ? Json() : Json(router_.now_ms() - conflict->at_ms)},
                {"holders", std::move(rows)}};
}

Outcome Operations::release_id(const routing::AgentId& agent) {
    const IdHolders holders = router_.ownership->holders_of(agent);
    if (routing::is_key_id(agent)) {
        return refuse(code::conflict, "the id follows from a key, and can have no other owner");
    }
    if (holders.here == nullptr && holders.elsewhere.empty()) {
        return no_holder(agent);
    }
    if (holders.here != nullptr &&
        holders.here->registration.origin != routing::Origin::registered) {
        return refuse(code::conflict,
                      "the agent is static; use agent remove, or change the configuration file");
    }
    if (holders.here == nullptr && !holders.elsewhere.front().down_since_ms) {
        return refuse(code::conflict,
                      "release the id at router " +
                          router_.cluster_routes->router_name(holders.elsewhere.front().router) +
                          ", which holds it");
    }
    router_.ownership->release(agent, router_.now_ms());
    return Json{
        {"agent", agent.to_text()}, {"for_ms", Ownership::kReleaseMs}, {"outcome", "released"}};
}

}  // namespace posthaste::controlplane
