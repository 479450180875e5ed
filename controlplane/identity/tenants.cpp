// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/tenants.h"

#include <algorithm>

#include "routing/base/big_endian.h"

namespace posthaste::controlplane {

namespace {

std::uint64_t leading_number(routing::ByteView bytes) {
    return std::uint64_t{routing::read_u32(bytes)} << 32 | routing::read_u32(bytes, 4);
}

// A glob that begins with the fixed part of the rule matches only names that do. That is not so for
// regular expressions.
bool rule_allows(std::string_view rule, const routing::Offer& offer) {
    if (offer.kind == routing::OfferKind::regex) {
        return rule == "*";
    }
    return rule.ends_with('*') ? offer.text.starts_with(rule.substr(0, rule.size() - 1))
                               : offer.text == rule;
}

}  // namespace

Tenants::Tenants(const std::vector<TenantConfig>& tenants) {
    for (const TenantConfig& config : tenants) {
        Tenant tenant{
            config,
            leading_number(routing::fingerprint_of(routing::view_of_text(config.name)).bytes) | 1};
        for (std::string& id : tenant.config.ids) {
            id = id_beginning(id);
            reserved_.insert(id);
        }
        for (const std::string& text : config.secrets) {
            routing::Hmac mac(routing::view_of_text(text));
            const std::uint64_t id =
                leading_number(mac.of({routing::view_of_text("posthaste secret id")}));
            tenant.secrets.push_back({id, std::move(mac)});
            by_secret_.emplace(id, tenants_.size());
        }
        tenants_.push_back(std::move(tenant));
    }
}

bool Tenants::is_reserved(const routing::AgentId& agent) const {
    if (reserved_.empty()) {
        return false;
    }
    const std::string id = agent.to_text();
    const auto above = reserved_.upper_bound(id);
    return above != reserved_.begin() && id.starts_with(*std::prev(above));
}

// What the tenant may not use; empty: nothing.
std::string Tenants::outside_rules(const TenantConfig& tenant,
                                   const routing::Registration& wanted,
                                   const std::string& port) const {
    if (!tenant.ports.empty() && std::ranges::count(tenant.ports, port) == 0) {
        return "port " + port;
    }
    const std::string id = tenant.ids.empty() ? "" : wanted.agent.to_text();
    const auto begins_id = [&id](const std::string& beginning) {
        return id.starts_with(beginning);
    };
    if (tenant.ids.empty() ? is_reserved(wanted.agent)
                           : std::ranges::none_of(tenant.ids, begins_id)) {
        return "this id";
    }
    for (const routing::Offer& offer : wanted.offers) {
        const auto allows = [&offer](const std::string& rule) { return rule_allows(rule, offer); };
        if (!tenant.capabilities.empty() && std::ranges::none_of(tenant.capabilities, allows)) {
            return "capability " + offer.text;
        }
    }
    return {};
}

tl::expected<std::uint64_t, routing::RibError> Tenants::admit(const ControlRequest& request,
                                                              const routing::Registration& wanted,
                                                              const std::string& port,
                                                              const routing::Rib& rib) {
    if (request.token.empty()) {
        if (is_reserved(wanted.agent)) {
            return unauthorised("this id belongs to a tenant: register with its secret");
        }
        return 0;
    }
    const auto known = by_secret_.find(leading_number(request.token));
    if (known == by_secret_.end()) {
        return unauthorised("no tenant of this router has that secret");
    }
    Tenant& tenant = tenants_[known->second];
    Secret& secret = *std::ranges::find(tenant.secrets, known->first, &Secret::id);
    if (!routing::begins_with_tag(secret.mac.of({request.covered()}),
                                  request.token.subspan(sizeof secret.id))) {
        return unauthorised("the token is wrong");
    }
    ++secret.tokens;
    const TenantConfig& config = tenant.config;
    if (const std::string what = outside_rules(config, wanted, port); !what.empty()) {
        ++tenant.refused;
        return unauthorised("tenant " + config.name + " may not use " + what);
    }
    if (config.agents_max != 0 && rib.agents_of_tenant(tenant.number) >= config.agents_max) {
        const routing::AgentRecord* const held = rib.find_agent(wanted.agent);
        if (held == nullptr || held->registration.credentials.tenant != tenant.number) {
            ++tenant.refused;
            return tl::unexpected(routing::RibError{routing::ErrorCode::overloaded,
                                                    "tenant " + config.name + " has its " +
                                                        std::to_string(config.agents_max) +
                                                        " agents at this router"});
        }
    }
    return tenant.number;
}

}  // namespace posthaste::controlplane
