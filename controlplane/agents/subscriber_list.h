// SPDX-License-Identifier: BSD-3-Clause
// The reply to a publisher's query for its subscribers (routing/pubsub-protocol.md). Pages are in
// id order, so a change between two pages cannot hide another subscriber. Control thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>

#include "controlplane/agents/cluster_admission.h"
#include "controlplane/agents/query.h"

namespace posthaste::controlplane {

inline constexpr std::uint8_t kTlvSubscribersAfter = 69;  // an id, in a query and in its reply
inline constexpr std::uint8_t kTlvSubscriber = 70;
inline constexpr std::uint8_t kTlvRejection =
    77;  // all live subscribers of a page reject the asker

namespace subscriber_flag {
inline constexpr std::uint8_t extended = 1;
inline constexpr std::uint8_t router_out = 2;
inline constexpr std::uint8_t router_alive = 4;  // out of service here, but a live cluster member
inline constexpr std::uint8_t silent = 8;
inline constexpr std::uint8_t draining = 16;
inline constexpr std::uint8_t stopped = 32;
inline constexpr std::uint8_t reports_outages = 64;
}  // namespace subscriber_flag

[[nodiscard]] SubscriberStatus subscriber_status(const routing::Provider& provider,
                                                 const routing::Rib& rib,
                                                 const ClusterAdmission& cluster);

// Lists the subscribers whose ids are above `query.subscribers_after`, or else the providers above
// `query.providers_after`. Returns the bytes written, or nullopt if `room` is too small.
[[nodiscard]] std::optional<std::size_t> write_subscribers(
    const Query& query,
    const routing::ProviderSet& set,
    const Directory& directory,
    const std::function<SubscriberStatus(const routing::Provider&)>& status_of,
    std::span<std::uint8_t> room,
    std::uint64_t now_ms);

}  // namespace posthaste::controlplane
