// SPDX-License-Identifier: BSD-3-Clause
// Tenants: checks tokens, and what the secret of each tenant is good for.
#pragma once

#include <cstdint>
#include <deque>
#include <expected>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/identity/control_request.h"
#include "routing/pattern/exclusive_names.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

// What the present rules make of an agent that has registered under earlier ones.
enum class Standing : std::uint8_t {
    admitted,
    outdated,  // it may stay, but a register would have another result
    renamed,   // another tenant has its secret now
    refused,
    unruled,  // refused, and the limits under which it came no longer apply to it
};

// Tokens begin with it, and commands show it in place of the secret.
[[nodiscard]] std::uint64_t secret_id(const std::string& secret);

class Tenants {
  public:
    struct Secret {
        std::uint64_t id = 0;
        routing::Hmac mac;
        std::uint64_t tokens = 0;  // valid ones
    };

    struct Tenant {
        TenantConfig config;
        std::uint64_t number = 0;  // as in routing::Credentials
        std::vector<Secret> secrets{};
        std::uint64_t refused = 0;  // registrations with a valid token
    };

    static constexpr std::size_t kRemovedKept = 1'024;  // ids of secrets

    Tenants() = default;
    // `before`: the tenants that these replace.
    Tenants(const std::vector<TenantConfig>& tenants, const Tenants& before);

    // The number of the tenant whose secret has made the request's token; 0: none.
    [[nodiscard]] std::uint64_t proven_by(const ControlRequest& request);

    // Sets tenant and secret in the credentials of `wanted`. An unknown secret is refused on every
    // port.
    [[nodiscard]] std::expected<void, routing::RibError> admit(const ControlRequest& request,
                                                               routing::Registration& wanted,
                                                               const PortConfig& port,
                                                               const routing::Rib& rib);

    // Whether `capabilities` and `exclusive` allow the offer. Tenant 0 has no rules of its own.
    [[nodiscard]] bool may_offer(std::uint64_t tenant, const routing::Offer& offer) const;

    // Whether the agent offers nothing that is exclusive to another tenant. Call it after admit().
    [[nodiscard]] std::expected<void, routing::RibError> check_exclusive(
        const routing::Registration& wanted) const;

    // Null: no tenant has it.
    [[nodiscard]] const Tenant* of_secret(std::uint64_t id) const;

    // Null: there is no such tenant.
    [[nodiscard]] const Tenant* of_number(std::uint64_t number) const;

    [[nodiscard]] Standing standing_of(const routing::AgentRecord& agent,
                                       const PortConfig& port,
                                       const routing::Rib& rib) const;

    // Remembers a secret that was valid once, unless a tenant has it.
    void note_removed(std::uint64_t secret);

    // Secrets that are in the configuration, but that the other routers have removed.
    void set_revoked(std::set<std::uint64_t> secrets) { revoked_ = std::move(secrets); }

    [[nodiscard]] const std::set<std::uint64_t>& revoked() const noexcept { return revoked_; }

    // Whether a tenant has more than one secret.
    [[nodiscard]] bool is_rotating() const noexcept { return by_secret_.size() > tenants_.size(); }

    // Whether a tenant lists the id.
    [[nodiscard]] bool is_reserved(const routing::AgentId& agent) const {
        return reservation_of(agent) != nullptr;
    }

    [[nodiscard]] const std::vector<Tenant>& all() const noexcept { return tenants_; }

  private:
    using Checked = std::expected<void, routing::RibError>;

    [[nodiscard]] Checked refuse_unknown(std::uint64_t secret,
                                         const routing::AgentId& agent,
                                         const routing::Rib& rib) const;
    // The item of a tenant's `ids` that covers the id; null: none does.
    [[nodiscard]] const std::string* reservation_of(const routing::AgentId& agent) const;
    [[nodiscard]] bool may_use_id(const TenantConfig& tenant, const routing::AgentId& agent) const;
    [[nodiscard]] Checked check_rules(const Tenant& tenant,
                                      const routing::Registration& wanted,
                                      const std::string& port,
                                      const routing::Rib& rib) const;

    std::vector<Tenant> tenants_;
    routing::ExclusiveNames exclusive_;
    std::unordered_map<std::uint64_t, std::size_t> by_secret_;  // index in tenants_
    std::unordered_map<std::uint64_t, std::size_t> by_number_;  // the same
    // Beginnings of ids, by covers_key_ids(). Within a set, none begins with another one.
    std::set<std::string> reserved_keys_;
    std::set<std::string> reserved_others_;
    std::deque<std::uint64_t>
        removed_;  // ids of the secrets that were valid once, the latest first
    std::set<std::uint64_t> revoked_;
};

}  // namespace posthaste::controlplane
