// SPDX-License-Identifier: BSD-3-Clause
// Providers: the step of the fast path for messages to any provider of a capability. It serves one
// burst.
//
// A message takes the next hop of the one before it in its conversation, if that is still valid.
// The first message takes the provider that a sticky choice tries first, if that may be used. For
// all other messages it calls capability(), as the stages do.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/fast_path/egress.h"
#include "dataplane/fast_path/fast_burst.h"
#include "dataplane/stages/capability.h"
#include "dataplane/stages/flow_lookup.h"

namespace posthaste::dataplane {

class Providers {
  public:
    Providers(FastBurst& fast, BurstFlows& flows) noexcept
        : fast_(fast),
          flows_(flows),
          tables_(fast.tables),
          local_only_(fast.forwarding.local_first || fast.port.role == Role::fabric) {}

    // Prefetches what choose() reads first, and changes nothing. So senders need not be checked
    // yet.
    POSTHASTE_AVX2_AES void prefetch(LaneMask lanes) noexcept;
    // For some of those lanes. Finds their providers, and prefetches the tenants of these.
    POSTHASTE_AVX2_AES void choose(LaneMask lanes) noexcept;
    // After choose(). Returns the lanes that it has rewritten. capability() may drop a lane, and
    // one for which it has chosen is `routed` if it cannot leave by the fast path.
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask forward(Egress& egress) noexcept;

  private:
    // Each of these prefetches what the next one reads, and returns the lanes that go on.
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask find_capabilities(LaneMask lanes) noexcept;
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask find_nearest(LaneMask lanes) noexcept;
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask ask_providers(LaneMask lanes) noexcept;
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask find_routes(LaneMask lanes) noexcept;

    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask follow_conversations(LaneMask lanes) noexcept;
    POSTHASTE_AVX2_AES void remember(LaneMask lanes) noexcept;
    // For access rules. `nearest` have a provider_.
    void note_providers(LaneMask others, LaneMask nearest) noexcept;
    // Those that the access rules allow, after note_providers().
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask allowed(LaneMask lanes) noexcept;
    [[nodiscard]] LaneMask forward_by_stage(LaneMask lanes, Egress& egress) noexcept;

    FastBurst& fast_;
    BurstFlows& flows_;
    const CapabilityTables& tables_;
    bool local_only_;   // sticky choices prefer agents of this router
    LaneMask asked_;    // prefetch() has looked their capabilities up
    LaneMask known_;    // subset: found, with a provider set
    LaneMask on_ring_;  // found, sticky, and with points in the ring of its base
    // Set by choose().
    LaneMask followed_;
    LaneMask fresh_;
    LaneMask nearest_;  // subset of fresh_

    // By lane.
    std::array<routing::NextHop, kBurstMax> capability_;
    std::array<const routing::ProviderSet*, kBurstMax> set_;  // null: there are no providers
    std::array<std::uint32_t, kBurstMax> set_version_;        // read before the set
    std::array<const routing::Provider*, kBurstMax> provider_;
    std::array<std::uint32_t, kBurstMax> entry_version_;
};

}  // namespace posthaste::dataplane
