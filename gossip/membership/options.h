// SPDX-License-Identifier: BSD-3-Clause
// Options of membership: timing profiles, limits, and our own identity.
#pragma once

#include <array>
#include <cmath>
#include <cstdint>
#include <string>
#include <vector>

#include "gossip/membership/serf_message.h"

namespace posthaste::gossip::membership {

// In network byte order. IPv4 addresses are stored as ::ffff:a.b.c.d.
struct SocketAddress {
    std::array<std::uint8_t, 16> ip{};
    std::uint16_t port = 0;

    friend auto operator<=>(const SocketAddress&, const SocketAddress&) = default;
};

struct Timing {
    std::uint32_t probe_interval_ms = 1'000;
    std::uint32_t probe_timeout_ms = 500;
    std::uint32_t probes_at_once = 2;  // spread evenly over the interval; memberlist has 1
    std::uint32_t gossip_interval_ms = 200;
    std::uint32_t gossip_nodes = 3;
    std::uint32_t gossip_to_dead_ms = 30'000;
    std::uint32_t push_pull_interval_ms = 30'000;
    std::uint32_t stream_timeout_ms = 10'000;
    std::uint32_t suspicion_multiplier = 4;
    std::uint32_t suspicion_max_multiplier = 6;
    std::uint32_t retransmit_multiplier = 4;
    std::uint32_t indirect_checks = 3;
};

// log10 of the number of members, rounded up. Used to scale times and transmissions; at least 1.
[[nodiscard]] inline unsigned magnitude_of(std::size_t members) noexcept {
    return static_cast<unsigned>(std::ceil(std::log10(static_cast<double>(members + 1))));
}

[[nodiscard]] constexpr Timing lan_timing() noexcept {
    return {};
}

[[nodiscard]] constexpr Timing wan_timing() noexcept {
    return {.probe_interval_ms = 5'000,
            .probe_timeout_ms = 3'000,
            .gossip_interval_ms = 500,
            .gossip_nodes = 4,
            .gossip_to_dead_ms = 60'000,
            .push_pull_interval_ms = 60'000,
            .stream_timeout_ms = 30'000,
            .suspicion_multiplier = 6};
}

[[nodiscard]] constexpr Timing local_timing() noexcept {
    return {.probe_timeout_ms = 200,
            .gossip_interval_ms = 100,
            .gossip_to_dead_ms = 15'000,
            .push_pull_interval_ms = 15'000,
            .stream_timeout_ms = 1'000,
            .suspicion_multiplier = 3,
            .retransmit_multiplier = 2,
            .indirect_checks = 1};
}

// For routers in one rack: all members learn of a crash in less than 1.5 s.
[[nodiscard]] constexpr Timing fast_timing() noexcept {
    return {.probe_interval_ms = 150,
            .probe_timeout_ms = 75,
            .gossip_interval_ms = 50,
            .gossip_nodes = 4,
            .gossip_to_dead_ms = 15'000,
            .push_pull_interval_ms = 15'000,
            .stream_timeout_ms = 2'000,
            .suspicion_multiplier = 2};
}

struct MembershipLimits {
    std::uint32_t members_max = 4'096;
    std::uint32_t streams_max = 128;
    std::size_t accepted_bytes_max = 64U << 20;  // buffered by all accepted streams together
    // Rows of a push/pull that are merged at once. The others follow, as many each millisecond.
    std::uint32_t merge_rows = UINT32_MAX;
    std::uint32_t broadcasts_max = 4'096;
    std::size_t user_state_max = 20U << 20;
    std::size_t decompressed_max = 40U << 20;
    std::size_t packet_bytes = 1'400;  // size of datagrams we send

    // Limit of rows in a push/pull. It is higher than members_max, because others may list members
    // that we have forgotten.
    [[nodiscard]] constexpr std::uint32_t push_nodes_max() const noexcept {
        constexpr std::uint32_t kTimesMembers = 4;
        return members_max <= UINT32_MAX / kTimesMembers ? members_max * kTimesMembers : UINT32_MAX;
    }

    // Streams that other members may open. The rest is reserved for ours.
    [[nodiscard]] constexpr std::uint32_t accepted_max() const noexcept {
        return streams_max - streams_max / 4;
    }

    // Streams that one address may open.
    [[nodiscard]] constexpr std::uint32_t accepted_of_one_max() const noexcept {
        return accepted_max() < 4 ? 1 : accepted_max() / 4;
    }
};

struct MembershipOptions {
    std::string name;       // [A-Za-z0-9.-]{1,128}; must never change
    SocketAddress address;  // where others reach us
    std::string label{};    // of the cluster, sent in plain text; empty: none
    Tags tags{};
    std::vector<SocketAddress> seeds{};
    Timing timing = lan_timing();
    MembershipLimits limits{};
    // A failed member may return at another address at once; see rivals.h. False, as in memberlist:
    // only after Timing::gossip_to_dead_ms, and every other address is a conflict until then.
    bool members_move = false;
    // A request to change keys is answered only by Membership::answer_key_changes().
    bool saves_keys = false;
    bool refuse_plaintext = true;         // if there are keys
    std::uint64_t reconnect_ms = 30'000;  // interval of attempts to reach a random failed member
    std::uint64_t reconnect_soon_ms = 1'000;  // the same for recently failed members
    std::uint64_t lately_ms = 600'000;        // time for which a failure is recent
    std::uint64_t seed_retry_ms = 2'000;      // while no other member is known; shorter at first
    // failed and left members are removed after this time
    std::uint64_t reap_ms = 24ULL * 3'600 * 1'000;
    std::uint64_t leave_ms = 5'000;  // maximum time to announce that we leave
};

}  // namespace posthaste::gossip::membership
