// SPDX-License-Identifier: BSD-3-Clause
// Tenants: checks tokens, and what the secret of each tenant is good for.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <tl/expected.hpp>
#include <unordered_map>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/identity/control_request.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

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

    explicit Tenants(const std::vector<TenantConfig>& tenants = {});

    // The number of the request's tenant; 0: it has no token, and its id needs none.
    [[nodiscard]] tl::expected<std::uint64_t, routing::RibError> admit(
        const ControlRequest& request,
        const routing::Registration& wanted,
        const std::string& port,
        const routing::Rib& rib);

    // Whether a tenant lists the id.
    [[nodiscard]] bool is_reserved(const routing::AgentId& agent) const;

    [[nodiscard]] const std::vector<Tenant>& all() const noexcept { return tenants_; }

  private:
    [[nodiscard]] std::string outside_rules(const TenantConfig& tenant,
                                            const routing::Registration& wanted,
                                            const std::string& port) const;

    std::vector<Tenant> tenants_;
    std::unordered_map<std::uint64_t, std::size_t> by_secret_;  // index in tenants_
    std::set<std::string> reserved_;  // beginnings of ids; none begins with another one
};

}  // namespace posthaste::controlplane
