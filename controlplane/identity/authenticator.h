// SPDX-License-Identifier: BSD-3-Clause
// Authenticator: decides whether the sender of a request may act for its id. Control thread only.
//
// Cheap checks come first: the cookie, the port's rules, the token, then the signature.
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "controlplane/identity/cookies.h"
#include "controlplane/identity/key_work.h"
#include "controlplane/identity/ownership.h"
#include "controlplane/identity/refusals.h"
#include "controlplane/identity/tenants.h"
#include "routing/base/token_bucket.h"

namespace posthaste::controlplane {

class Authenticator {
  public:
    // Signatures and key exchanges that the control thread does itself. Each takes about 0.1 ms.
    static constexpr unsigned kKeyOperationsMax = 32;    // in one cycle
    static constexpr std::uint32_t kOwnPerSecond = 200;  // further requests wait for the KeyWork

    struct Counters {
        std::uint64_t cookies = 0;     // given out
        std::uint64_t signatures = 0;  // verified, right or wrong
    };

    // All must outlive the object.
    Authenticator(const routing::Rib& rib, const Config& config, Ownership& ownership);

    // It must outlive the object. Default: no request waits for other threads.
    void pass_work_to(KeyWork& work) noexcept { key_work_ = &work; }

    // The router's X25519 key. With that of a replaced process, an agent that registers again keeps
    // its session key, so its messages in flight stay valid.
    [[nodiscard]] const routing::Bytes32& exchange_secret() const noexcept {
        return exchange_secret_;
    }

    void use_exchange_secret(const routing::Bytes32& secret);

    // Call it after the configuration has changed. True: the standing of some agents may have
    // changed.
    bool follow_config();

    // An agent is also outdated if it has registered before its port's demands or its tenant's
    // secrets changed. Each reload counts as a change for a tenant with several secrets: clients
    // read their secret file only when they register.
    [[nodiscard]] Standing standing_of(const routing::AgentRecord& agent) const;

    // See Tenants::set_revoked(). True: the standing of some agents may have changed.
    bool refuse_secrets(const std::set<std::uint64_t>& secrets);

    // A port that is open only by default admits nobody while another router has tenants, whose
    // messages its agents would get. True: the standing of some agents may have changed.
    bool follow_peers(bool have_tenants);

    // Agents with a valid token are told to retry, until the secrets are known to be current.
    void postpone_tokens(bool postpones) noexcept { postpones_tokens_ = postpones; }

    // See Tenants::note_removed().
    void note_removed(std::uint64_t secret) { tenants_.note_removed(secret); }

    // The payload of the cookie frame with which the request must be answered. nullopt: it has a
    // valid cookie, or has no key.
    [[nodiscard]] std::optional<std::vector<std::uint8_t>> challenge(ControlRequest& request,
                                                                     std::uint64_t now_ms);

    // Verifies the token, if the request has one. Call it after challenge() and before admit().
    void identify(ControlRequest& request) {
        if (!request.token.empty()) {
            request.requester.tenant = tenants_.proven_by(request);
            request.has_right_token = request.requester.tenant != 0;
        }
    }

    // Sets the credentials of `wanted`. False: the request waits in Ownership or KeyWork.
    [[nodiscard]] std::expected<bool, routing::RibError> admit(const ControlRequest& request,
                                                               routing::Registration& wanted,
                                                               std::uint64_t now_ms);
    // False: the request waits in KeyWork.
    [[nodiscard]] std::expected<bool, routing::RibError> may_deregister(
        const ControlRequest& request, std::uint64_t now_ms);
    void note_answered(const ControlRequest& request, bool accepted);
    // Queries are not noted.
    void note_refused(const routing::WireHeader& header,
                      const routing::Endpoint& from,
                      const routing::RibError& error,
                      std::uint64_t now_ms);

    // Registered agents whose secret or Registration::is_stranger has changed since the last call.
    [[nodiscard]] std::vector<routing::AgentId> take_changed_proofs() {
        return std::exchange(changed_proofs_, {});
    }

    [[nodiscard]] Refusals& refusals() noexcept { return refusals_; }

    [[nodiscard]] const Tenants& tenants() const noexcept { return tenants_; }

    [[nodiscard]] const Counters& counters() const noexcept { return counters_; }

  private:
    using Checked = std::expected<void, routing::RibError>;

    struct Rules {
        std::vector<TenantConfig> tenants;
        std::vector<std::pair<IdentityMode, bool>> ports;  // and whether messages need tags
        std::vector<bool> wants_keys{};                    // by port
        std::vector<bool> own_host_only{};                 // by port
        std::vector<bool> regexes{};                       // by port

        friend bool operator==(const Rules&, const Rules&) = default;
    };

    enum class Proof : std::uint8_t { none, by_socket, by_signature };

    [[nodiscard]] bool concerns_agents(const Rules& next) const;
    void note_changes(const Rules& next);
    [[nodiscard]] Proof proof_of_key(const ControlRequest& request,
                                     const routing::Registration& wanted,
                                     const IdHolders& holders) const;
    // True: the request needs no other thread. False: it waits in KeyWork.
    [[nodiscard]] std::expected<bool, routing::RibError> is_ready(const ControlRequest& request,
                                                                  bool verifies,
                                                                  bool exchanges,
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
    routing::Bytes32 exchange_secret_{};
    std::shared_ptr<const routing::KeyExchange> exchange_;
    KeyWork* key_work_ = nullptr;
    routing::TokenBucket own_key_operations_{kOwnPerSecond};
    Tenants tenants_;
    Rules rules_;
    // The version of the rules that last changed what a port demands, and the secrets of a tenant.
    std::vector<std::uint32_t> ports_changed_in_;
    std::map<std::string, std::uint32_t> secrets_changed_in_;
    std::uint32_t rules_version_ = routing::SessionKey::kFirstRules;
    std::uint64_t cycle_ms_ = 0;  // all requests of a cycle are served with the same time
    unsigned key_operations_ = 0;
    bool postpones_tokens_ = false;
    bool peers_have_tenants_ = false;
    Counters counters_;
    Refusals refusals_;
    std::vector<routing::AgentId> changed_proofs_;
};

}  // namespace posthaste::controlplane
