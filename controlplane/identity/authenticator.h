// SPDX-License-Identifier: BSD-3-Clause
// Authenticator: decides whether the sender of a request may act for its id. Control thread only.
//
// Cheap checks come first: the cookie, the port's rules, the token, then the signature.
#pragma once

#include <cstdint>
#include <optional>
#include <tl/expected.hpp>
#include <utility>
#include <vector>

#include "controlplane/identity/cookies.h"
#include "controlplane/identity/ownership.h"
#include "controlplane/identity/refusals.h"
#include "controlplane/identity/tenants.h"

namespace posthaste::controlplane {

class Authenticator {
  public:
    // Signatures and key exchanges in one cycle of the control thread. Each takes about 0.1 ms.
    static constexpr unsigned kKeyOperationsMax = 256;

    struct Counters {
        std::uint64_t cookies = 0;     // given out
        std::uint64_t signatures = 0;  // verified, right or wrong
    };

    // All must outlive the object.
    Authenticator(const routing::Rib& rib, const Config& config, Ownership& ownership);

    // Call it after the configuration has changed. If the rules differ, they get a new version, and
    // agents with a key must register again before their lease ends. So they must while a tenant
    // has several secrets: clients read their secret file only when they register.
    void follow_config();

    // The payload of the cookie frame with which the request must be answered. nullopt: it has a
    // valid cookie, or has no key.
    [[nodiscard]] std::optional<std::vector<std::uint8_t>> challenge(ControlRequest& request,
                                                                     std::uint64_t now_ms);
    // Sets the credentials of `wanted`. False: the request waits in Ownership.
    [[nodiscard]] tl::expected<bool, routing::RibError> admit(const ControlRequest& request,
                                                              routing::Registration& wanted,
                                                              std::uint64_t now_ms);
    [[nodiscard]] tl::expected<void, routing::RibError> may_deregister(
        const ControlRequest& request, std::uint64_t now_ms);
    void note_answered(const ControlRequest& request, bool accepted);
    // Queries are not noted.
    void note_refused(const routing::WireHeader& header,
                      const routing::Endpoint& from,
                      const routing::RibError& error,
                      std::uint64_t now_ms);

    // Registered agents that have shown another secret since the last call.
    [[nodiscard]] std::vector<routing::AgentId> take_changed_secrets() {
        return std::exchange(changed_secrets_, {});
    }

    [[nodiscard]] Refusals& refusals() noexcept { return refusals_; }

    [[nodiscard]] std::uint32_t rules_version() const noexcept { return rules_version_; }

    [[nodiscard]] const Tenants& tenants() const noexcept { return tenants_; }

    [[nodiscard]] const Counters& counters() const noexcept { return counters_; }

  private:
    using Checked = tl::expected<void, routing::RibError>;

    struct Rules {
        std::vector<TenantConfig> tenants;
        std::vector<std::pair<IdentityMode, bool>> ports;  // and whether messages need tags

        friend bool operator==(const Rules&, const Rules&) = default;
    };

    [[nodiscard]] tl::expected<routing::Fingerprint, routing::RibError> proven_key(
        const ControlRequest& request,
        const routing::Registration& wanted,
        const IdHolders& holders,
        std::uint64_t now_ms);
    [[nodiscard]] Checked verify(const ControlRequest& request, std::uint64_t now_ms);
    [[nodiscard]] Checked make_session_key(const ControlRequest& request,
                                           routing::SessionKey& key,
                                           std::uint64_t now_ms);
    [[nodiscard]] Checked take_key_operation(std::uint64_t now_ms);

    const routing::Rib& rib_;
    const Config& config_;
    Ownership& ownership_;
    Cookies cookies_;
    routing::KeyExchange exchange_;
    Tenants tenants_;
    Rules rules_;
    std::uint32_t rules_version_ = routing::SessionKey::kFirstRules;
    std::uint64_t cycle_ms_ = 0;  // all requests of a cycle are served with the same time
    unsigned key_operations_ = 0;
    Counters counters_;
    Refusals refusals_;
    std::vector<routing::AgentId> changed_secrets_;
};

}  // namespace posthaste::controlplane
