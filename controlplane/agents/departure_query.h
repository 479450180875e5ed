// SPDX-License-Identifier: BSD-3-Clause
// Tells a caller about providers that have left: whether one is gone, and which ones a search must
// still ask. See "Departures" in routing/wire-format.md. Pure functions; control thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "controlplane/agents/cluster_admission.h"
#include "controlplane/agents/query.h"

namespace posthaste::controlplane {

inline constexpr std::uint8_t kTlvDeparture = 53;
inline constexpr std::uint8_t kTlvFormerProviders = 54;

// The payload of the reply. nullopt: this is another kind of query.
[[nodiscard]] std::optional<std::vector<std::uint8_t>> answer_departure_query(
    std::span<const std::uint8_t> payload,
    const routing::Rib& rib,
    const ClusterAdmission& cluster,
    std::uint64_t now_ms);

// A page of the reply to a query that wants former providers too. They follow the current ones.
struct SearchPage {
    const Query& query;
    const routing::ProviderSet* set;  // null: there are no current providers
    const Directory& directory;
    const ClusterAdmission& cluster;
    std::uint64_t now_ms;

    // As write_reply(). 0: there is no set, and no former provider.
    [[nodiscard]] std::optional<std::size_t> write(std::span<std::uint8_t> room) const;
};

}  // namespace posthaste::controlplane
