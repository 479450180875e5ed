// SPDX-License-Identifier: BSD-3-Clause
// TokenCounts: how many agents have registered with which secret, and how many without one.
// Control thread only.
//
// It has an entry for each tenant, secret and port in use. No call depends on the number of agents.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "routing/identity/credentials.h"

namespace posthaste::routing {

class TokenCounts {
  public:
    // Counts an agent (`change` 1), or takes it out again (-1) with the same arguments.
    // `has_lease`: it is no static agent.
    void count(const Credentials& credentials, std::uint16_t port, bool has_lease, int change);

    // Static agents do not belong to a tenant.
    [[nodiscard]] std::uint32_t of_tenant(std::uint64_t tenant) const;
    // Whatever tenant had the secret when the agent registered.
    [[nodiscard]] std::uint32_t of_secret(std::uint64_t secret) const;
    [[nodiscard]] std::uint32_t of_secret(std::uint64_t secret, std::uint64_t tenant) const;
    // The agents of the port for which lacks_token() holds.
    [[nodiscard]] std::uint32_t without_token(std::uint16_t port) const;

  private:
    std::map<std::uint64_t, std::uint32_t> by_tenant_;
    std::map<std::pair<std::uint64_t, std::uint64_t>, std::uint32_t> by_secret_;  // and tenant
    std::map<std::uint16_t, std::uint32_t> without_token_;
};

// Whether the agent has registered without a valid token. A static agent without a key is taken
// for one that does not register.
[[nodiscard]] inline bool lacks_token(const Credentials& credentials, bool has_lease) noexcept {
    return credentials.tenant == 0 && credentials.secret == 0 &&
           (has_lease || credentials.session.rules_version != SessionKey::kNone);
}

}  // namespace posthaste::routing
