// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/tenants.h"

#include <algorithm>

#include "controlplane/config/endpoint_text.h"
#include "controlplane/config/tenant_rules.h"
#include "routing/access/access_rules.h"
#include "routing/base/big_endian.h"

namespace posthaste::controlplane {

using routing::RefusalCause;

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

bool rules_allow(const TenantConfig& tenant, const routing::Offer& offer) {
    const auto allows = [&offer](const std::string& rule) { return rule_allows(rule, offer); };
    return tenant.capabilities.empty() || std::ranges::any_of(tenant.capabilities, allows);
}

// A tenant that lists key ids admits only those keys.
bool lists_key_ids(const TenantConfig& tenant) {
    return std::ranges::any_of(tenant.ids, covers_key_ids);
}

// What helps an agent whose id the tenant does not list.
std::string id_advice(const TenantConfig& tenant) {
    if (tenant.ids.empty()) {
        return ": it belongs to another tenant";
    }
    return lists_key_ids(tenant) ? ": it is not in the tenant's ids"
                                 : ": give the client a key file and no id, or an id that begins "
                                   "with " +
                                       tenant.ids.front();
}

}  // namespace

std::uint64_t secret_id(const std::string& secret) {
    routing::Hmac mac(routing::view_of_text(secret));
    return leading_number(mac.of({routing::view_of_text("posthaste secret id")}));
}

Tenants::Tenants(const std::vector<TenantConfig>& tenants, const Tenants& before)
    : exclusive_(exclusive_names_of(tenants, true)),
      removed_(before.removed_),
      revoked_(before.revoked_) {
    for (const TenantConfig& config : tenants) {
        Tenant tenant{config, routing::tenant_number(config.name)};
        for (std::string& id : tenant.config.ids) {
            id = id_beginning(id);
            (covers_key_ids(id) ? reserved_keys_ : reserved_others_).insert(id);
        }
        for (const std::string& text : config.secrets) {
            const std::uint64_t id = secret_id(text);
            tenant.secrets.push_back({id, routing::Hmac(routing::view_of_text(text))});
            by_secret_.emplace(id, tenants_.size());
        }
        by_number_.emplace(tenant.number, tenants_.size());
        tenants_.push_back(std::move(tenant));
    }
    for (const auto& [id, tenant] : before.by_secret_) {
        note_removed(id);
    }
}

void Tenants::note_removed(std::uint64_t secret) {
    if (secret != 0 && !by_secret_.contains(secret) &&
        std::ranges::find(removed_, secret) == removed_.end()) {
        removed_.push_front(secret);
        removed_.resize(std::min(removed_.size(), kRemovedKept));
    }
}

const std::string* Tenants::reservation_of(const routing::AgentId& agent) const {
    if (reserved_keys_.empty() && reserved_others_.empty()) {
        return nullptr;
    }
    const auto find_in = [id = agent.to_text()](const std::set<std::string>& items) {
        auto at = items.upper_bound(id);
        return at != items.begin() && id.starts_with(*--at) ? &*at : nullptr;
    };
    const std::string* const of_keys = find_in(reserved_keys_);
    return of_keys != nullptr || routing::is_key_id(agent) ? of_keys : find_in(reserved_others_);
}

// Only the owner of its key can have a key id, so it takes nothing from others.
bool Tenants::may_use_id(const TenantConfig& tenant, const routing::AgentId& agent) const {
    if (const std::string* const item = reservation_of(agent)) {
        return std::ranges::find(tenant.ids, *item) != tenant.ids.end();
    }
    return tenant.ids.empty() || (routing::is_key_id(agent) && !lists_key_ids(tenant));
}

Tenants::Checked Tenants::check_rules(const Tenant& tenant,
                                      const routing::Registration& wanted,
                                      const std::string& port,
                                      const routing::Rib& rib) const {
    const TenantConfig& config = tenant.config;
    const auto may_not_use = [&config](RefusalCause cause, const std::string& what) {
        return unauthorised(cause, "tenant " + config.name + " may not use " + what);
    };
    if (!may_use_port(config, port)) {
        return may_not_use(RefusalCause::tenant_port, "port " + port);
    }
    if (!may_use_id(config, wanted.agent)) {
        return may_not_use(RefusalCause::tenant_id, "this id" + id_advice(config));
    }
    for (const routing::Offer& offer : wanted.offers) {
        if (!rules_allow(config, offer)) {
            return may_not_use(RefusalCause::tenant_capability, "capability " + offer.text);
        }
    }
    if (config.agents_max != 0 && rib.tokens().of_tenant(tenant.number) >= config.agents_max) {
        const routing::AgentRecord* const held = rib.find_agent(wanted.agent);
        if (held == nullptr || held->registration.credentials.tenant != tenant.number) {
            return std::unexpected(routing::RibError{
                .code = routing::ErrorCode::overloaded,
                .detail = "tenant " + config.name + " has its " +
                          std::to_string(config.agents_max) + " agents at this router",
                .cause = RefusalCause::tenant_full});
        }
    }
    return {};
}

bool Tenants::may_offer(std::uint64_t tenant, const routing::Offer& offer) const {
    const Tenant* const known = of_number(tenant);
    return (known == nullptr || rules_allow(known->config, offer)) &&
           exclusive_.against(offer.kind, offer.text, tenant) == nullptr;
}

Tenants::Checked Tenants::check_exclusive(const routing::Registration& wanted) const {
    const std::string why = exclusive_refusal(exclusive_, wanted.offers, wanted.credentials.tenant);
    return why.empty() ? Checked() : unauthorised(RefusalCause::exclusive_capability, why);
}

const Tenants::Tenant* Tenants::of_secret(std::uint64_t id) const {
    const auto known = by_secret_.find(id);
    return known == by_secret_.end() ? nullptr : &tenants_[known->second];
}

const Tenants::Tenant* Tenants::of_number(std::uint64_t number) const {
    const auto known = by_number_.find(number);
    return known == by_number_.end() ? nullptr : &tenants_[known->second];
}

Standing Tenants::standing_of(const routing::AgentRecord& agent,
                              const PortConfig& port,
                              const routing::Rib& rib) const {
    const routing::Credentials& shown = agent.registration.credentials;
    const auto is_foreign = [&](const routing::HeldOffer& offer) {
        const routing::OfferNames::Name& name = rib.names().at(offer.number);
        return exclusive_.against(name.kind, name.text, shown.tenant) != nullptr;
    };
    // Such offers get no messages, so their agent may stay.
    const bool offers_foreign =
        !exclusive_.empty() && std::ranges::any_of(agent.offers, is_foreign);
    if (shown.tenant == 0) {
        // Stores up to release 1.5.0 may have agents whose secret no tenant had.
        if (shown.secret != 0 || is_reserved(agent.registration.agent)) {
            return Standing::refused;
        }
        return offers_foreign ? Standing::outdated : Standing::admitted;
    }
    const Tenant* const before = of_number(shown.tenant);
    // The store of release 0.1.0 has no ids of secrets.
    const Tenant* const now = shown.secret == 0 ? before : of_secret(shown.secret);
    const auto may_have_used = [&](const Secret& secret) {
        return (shown.secret == 0 || shown.secret == secret.id) && revoked_.contains(secret.id);
    };
    if (now != nullptr && std::ranges::any_of(now->secrets, may_have_used)) {
        return Standing::unruled;  // the other routers have given it its grace period
    }
    routing::Registration again{.agent = agent.registration.agent, .endpoint = {}, .name = {}};
    if (now != nullptr && !now->config.capabilities.empty()) {
        again.offers = rib.offers_of(agent.offers);
    }
    if (now == nullptr || !check_rules(*now, again, port.name, rib)) {
        return before != nullptr && may_use_port(before->config, port.name) ? Standing::refused
                                                                            : Standing::unruled;
    }
    if (now != before) {
        return Standing::renamed;
    }
    return offers_foreign ? Standing::outdated : Standing::admitted;
}

Tenants::Checked Tenants::refuse_unknown(std::uint64_t secret,
                                         const routing::AgentId& agent,
                                         const routing::Rib& rib) const {
    // After a restart, only the agent's record tells that the secret was valid.
    const routing::AgentRecord* const held = rib.find_agent(agent);
    const bool was_valid =
        std::ranges::contains(removed_, secret) ||
        (secret != 0 && held != nullptr && held->registration.credentials.secret == secret);
    const std::string text = "no tenant of this router has that secret (id " + hex_text(secret);
    if (was_valid) {
        return unauthorised(RefusalCause::removed_secret,
                            text + "): it was removed; give the client the new one");
    }
    return unauthorised(RefusalCause::unknown_secret,
                        text + (tenants_.empty() ? "): add a [tenant], or give the client no secret"
                                                 : "): compare it with posthastectl tenant"));
}

std::uint64_t Tenants::proven_by(const ControlRequest& request) {
    const auto known = by_secret_.find(leading_number(request.token));
    if (known == by_secret_.end()) {
        return 0;
    }
    Tenant& tenant = tenants_[known->second];
    Secret& secret = *std::ranges::find(tenant.secrets, known->first, &Secret::id);
    const bool is_right = routing::begins_with_tag(secret.mac.of({request.covered()}),
                                                   request.token.subspan(sizeof secret.id));
    return is_right ? tenant.number : 0;
}

Tenants::Checked Tenants::admit(const ControlRequest& request,
                                routing::Registration& wanted,
                                const PortConfig& port,
                                const routing::Rib& rib) {
    if (request.token.empty()) {
        if (is_reserved(wanted.agent)) {
            return unauthorised(RefusalCause::reserved_id,
                                "this id belongs to a tenant: register with its secret");
        }
        return {};
    }
    const std::uint64_t id = leading_number(request.token);
    const auto known = by_secret_.find(id);
    if (known == by_secret_.end()) {
        return refuse_unknown(id, wanted.agent, rib);
    }
    Tenant& tenant = tenants_[known->second];
    if (!request.has_right_token) {
        return unauthorised(RefusalCause::wrong_token, "the token is wrong");
    }
    if (revoked_.contains(id)) {
        return unauthorised(RefusalCause::removed_secret,
                            "the other routers have removed that secret (id " + hex_text(id) +
                                "): give the client the new one");
    }
    ++std::ranges::find(tenant.secrets, id, &Secret::id)->tokens;
    if (auto allowed = check_rules(tenant, wanted, port.name, rib); !allowed) {
        ++tenant.refused;
        return allowed;
    }
    wanted.credentials.tenant = tenant.number;
    wanted.credentials.secret = id;
    return {};
}

}  // namespace posthaste::controlplane
