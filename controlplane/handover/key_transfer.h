// SPDX-License-Identifier: BSD-3-Clause
// Passes session keys to the process that replaces a router, so that agents need not register
// again. Control thread only.
//
// A key travels with its session while the old workers still accept heartbeats. Once they have
// stopped, the keys whose replay counters have changed are sent again.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/store/session_stream.h"
#include "routing/identity/crypto.h"
#include "routing/lookup/fib.h"

namespace posthaste::controlplane {

// Digests of the settings that an agent must meet or is told when it registers.
class AdmissionDigests {
  public:
    explicit AdmissionDigests(const Config& config);

    [[nodiscard]] std::uint64_t of(std::uint16_t port, std::uint64_t tenant) const;

  private:
    std::vector<std::uint64_t> ports_;
    std::map<std::uint64_t, std::uint64_t> tenants_;  // by tenant number
};

// In the running router.
class KeySender {
  public:
    // `fib` must outlive the object.
    KeySender(const Config& config,
              const routing::Fib& fib,
              const routing::Bytes32& exchange_secret)
        : digests_(config), fib_(fib), exchange_secret_(exchange_secret) {}

    [[nodiscard]] const routing::Bytes32& exchange_secret() const noexcept {
        return exchange_secret_;
    }

    // nullopt: the agent has no usable key.
    [[nodiscard]] std::optional<LiveSession> take(const routing::AgentRecord& session);

    // Call it after the workers have stopped. Ends with SessionItem::keys_end.
    void put_changed_keys(SessionWriter& writer) const;

  private:
    AdmissionDigests digests_;
    const routing::Fib& fib_;
    routing::Bytes32 exchange_secret_;
    std::vector<std::uint64_t> sent_;  // by agent slot: a digest of the key as sent; 0: none
};

// In the new process.
class KeyReceiver {
  public:
    // `rib` and `fib` must outlive the object.
    KeyReceiver(const Config& config, routing::Rib& rib, routing::Fib& fib)
        : config_(config), digests_(config), rib_(rib), fib_(fib) {}

    // Whether the session may keep its key under this process's settings.
    [[nodiscard]] bool accepts(const StoredAgent& agent,
                               const LiveSession& live,
                               std::span<const SavedPort> ports) const;
    // The key as the old workers have left it. The Fib must have all sessions.
    void update(const routing::AgentId& agent, const routing::SessionKey& key);
    // Without the last replay counters, all agents must register again.
    void end_all();

  private:
    const Config& config_;
    AdmissionDigests digests_;
    routing::Rib& rib_;
    routing::Fib& fib_;
};

}  // namespace posthaste::controlplane
