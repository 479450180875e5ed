// SPDX-License-Identifier: BSD-3-Clause
// Revocations: keeps the SecretHistory over restarts, and enforces what the SecretCheck decides.
// It is the part of PeersModule that concerns secrets. Control thread only.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "controlplane/core/publisher.h"
#include "controlplane/identity/identity_module.h"
#include "controlplane/peers/secret_check.h"
#include "controlplane/reload/reload_module.h"
#include "controlplane/store/store_module.h"

namespace posthaste::controlplane {

class Revocations {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        const routing::Rib& rib;
        Publisher& publisher;
        StoreModule& store;
        IdentityModule& identity;
        const ReloadModule& reload;
    };

    explicit Revocations(const Parts& parts) : parts_(parts) {}

    Revocations(const Revocations&) = delete;
    Revocations& operator=(const Revocations&) = delete;

    void configure(std::uint64_t now_ms);
    // These two are only for a router in a cluster. Call start() after the agents are restored.
    void start(bool has_seeds, std::uint64_t now_ms);
    void turn(std::uint64_t now_ms);

    // While agents of unchecked secrets are in the tables, workers leave unread the ports on which
    // a message for them, or from them, could arrive.
    void contribute(dataplane::ForwardingState& state) const;

    // Agents with a token are told to retry.
    [[nodiscard]] bool is_waiting() const noexcept { return is_waiting_; }

    // Without the refused secrets.
    [[nodiscard]] const TenantDigest& digest() const noexcept { return digest_; }

    // The cause and the fix; empty: no secret is refused.
    [[nodiscard]] std::string refusal_text() const;

    [[nodiscard]] const SecretHistory& history() const noexcept { return history_; }

    [[nodiscard]] SecretCheck& check() noexcept { return check_; }

  private:
    void follow_history();
    void follow_wait();
    [[nodiscard]] bool has_agents_of(SecretState state) const;

    Parts parts_;
    SecretHistory history_;
    SecretCheck check_{history_};
    TenantDigest digest_;
    std::set<std::uint64_t> refused_;
    std::uint64_t changes_ = 0;  // of the history, as last followed
    bool is_restored_ = false;   // before that, the stored history must not be overwritten
    bool was_reconfigured_ = false;
    bool is_waiting_ = false;
    bool pauses_ports_ = false;
};

}  // namespace posthaste::controlplane
