// SPDX-License-Identifier: BSD-3-Clause
// The agents and capabilities of a benchmark, by number: their ids, roles and addresses.
#pragma once

#include <smmintrin.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "routing/base/address.h"
#include "routing/base/agent_id.h"
#include "routing/capability/offer.h"
#include "routing/lookup/fib.h"

namespace posthaste::tools {

// The 32 bits from which the id of an agent follows. Each number has another seed.
[[nodiscard]] std::uint32_t agent_seed(std::uint32_t number) noexcept;

// A UUID of version 4, from a seed in all four words. It takes so few instructions that a generator
// need only store the seed.
[[nodiscard]] inline __m128i id_of_seed(__m128i seed) noexcept {
    const __m128i factors = _mm_setr_epi32(1, 0x2c1b3c6d, 0x297a2d39, 0x7feb352d);
    const __m128i random_bits = _mm_setr_epi32(-1, ~0x00f00000, ~0xc0, -1);
    const __m128i version_and_variant = _mm_setr_epi32(0, 0x00400000, 0x80, 0);
    const __m128i words = _mm_mullo_epi32(seed, factors);
    return _mm_or_si128(_mm_and_si128(words, random_bits), version_and_variant);
}

// The id of agent `number`, which is below 2^32. Ids are evenly distributed.
[[nodiscard]] routing::AgentId agent_id(std::uint64_t number) noexcept;

// Name and id of capability `number`. Capabilities offered by name differ from those offered by a
// pattern. All names have the same length up to number 99 999 999, and end in its eight digits.
[[nodiscard]] std::string capability_name(std::uint64_t number,
                                          routing::OfferKind offered = routing::OfferKind::name);
[[nodiscard]] routing::AgentId capability_id(std::uint64_t number,
                                             routing::OfferKind offered = routing::OfferKind::name);

// Agents have the numbers 0 to `agents`. With many senders, even numbers send and odd ones receive.
// Otherwise only the last agent sends.
struct Population {
    std::uint32_t agents = 1'000'000;
    bool many_senders = false;
    std::uint32_t capabilities = 0;
    std::uint32_t providers = 0;  // of each capability, at most receivers()
    bool matched_names = false;   // as many more names, which only patterns match
    // Of the configuration file. 0: the agents belong to the tenants of add_tenants().
    std::uint32_t configured_tenants = 0;
    // Not 0: senders and receivers belong to so many tenants in turn, which thus share each name.
    std::uint32_t tenants_in_turn = 0;

    [[nodiscard]] std::uint32_t senders() const noexcept { return many_senders ? half() : 1; }

    [[nodiscard]] std::uint32_t receivers() const noexcept {
        return many_senders ? half() : agents;
    }

    // The numbers of the i-th sender and the i-th receiver.
    [[nodiscard]] std::uint32_t sender(std::uint32_t i) const noexcept {
        return many_senders ? 2 * i : agents;
    }

    [[nodiscard]] std::uint32_t receiver(std::uint32_t i) const noexcept {
        return many_senders ? 2 * i + 1 : i;
    }

    // The receivers provide the capabilities in turn.
    [[nodiscard]] std::uint32_t provider(std::uint32_t capability, std::uint32_t i) const noexcept {
        return receiver(
            static_cast<std::uint32_t>((std::uint64_t{capability} * providers + i) % receivers()));
    }

    // Pairs of a sender and a receiver that wait for each other's replies; the last of each.
    [[nodiscard]] std::uint32_t partners() const noexcept {
        return std::clamp(senders() / 8, 1U, 65'536U);
    }

    [[nodiscard]] std::pair<std::uint32_t, std::uint32_t> partner(std::uint32_t i) const noexcept {
        return {sender(senders() - 1 - i), receiver(receivers() - 1 - i)};
    }

    [[nodiscard]] bool is_sender(std::uint32_t number) const noexcept {
        return many_senders ? number % 2 == 0 : number == agents;
    }

    [[nodiscard]] std::uint32_t names() const noexcept {
        return matched_names ? 2 * capabilities : capabilities;
    }

  private:
    [[nodiscard]] std::uint32_t half() const noexcept { return std::max(agents / 2, 1U); }
};

// Each port has a network, and its hosts have numbers.
inline constexpr std::uint16_t kIngressPort = 0;
inline constexpr std::uint8_t kOwnHost = 1;
inline constexpr std::uint8_t kOtherRouterHost = 7;
inline constexpr std::uint8_t kSendersHost = 9;
inline constexpr std::uint16_t kAgentUdpPort = 5'000;

[[nodiscard]] routing::Mac host_mac(std::uint8_t host) noexcept;
[[nodiscard]] routing::IpAddress host_ip(routing::Family family,
                                         unsigned network,
                                         std::uint8_t host) noexcept;

// Where the agents are attached. Senders are on the ingress port.
struct Layout {
    routing::Family family = routing::Family::ipv4;
    std::uint16_t egress = 1;  // port of the receivers
    bool remote = false;       // the receivers are at another router

    friend bool operator==(const Layout&, const Layout&) = default;
};

// All senders are on one host. The receivers are spread over 200 hosts.
[[nodiscard]] routing::FibEntry route_of(const Population& population,
                                         const Layout& layout,
                                         std::uint32_t number) noexcept;

}  // namespace posthaste::tools
