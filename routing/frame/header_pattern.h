// SPDX-License-Identifier: BSD-3-Clause
// HeaderPattern: the bits that are the same in all messages and heartbeats that a port accepts over
// one family, as a mask and their values. The fast path compares a frame with it in two vectors.
//
// The first vector begins twelve bytes before the ethertype: in a frame with a VLAN tag, four bytes
// after its start. The second one begins kSecondBefore bytes before the message header.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/frame/frame.h"

namespace posthaste::routing {

class HeaderPattern {
  public:
    static constexpr std::size_t kVectorBytes = 32;
    static constexpr std::size_t kSecondBefore = 10;

    HeaderPattern() = default;
    HeaderPattern(const PortRules& rules, Family family) noexcept;

    // Whether the pattern has the MAC and IP addresses, too. That is so over IPv4, if the port has
    // no VLAN and one address of each kind.
    [[nodiscard]] bool has_addresses() const noexcept { return has_addresses_; }

    // Both vectors each.
    [[nodiscard]] const std::uint8_t* mask() const noexcept { return mask_.data(); }

    [[nodiscard]] const std::uint8_t* expected() const noexcept { return expected_.data(); }

  private:
    void expect(std::size_t at, std::span<const std::uint8_t> bytes) noexcept;
    void expect_bits(std::size_t at, unsigned mask, unsigned value) noexcept;

    alignas(32) std::array<std::uint8_t, 2 * kVectorBytes> mask_{};
    alignas(32) std::array<std::uint8_t, 2 * kVectorBytes> expected_{};
    bool has_addresses_ = false;
};

}  // namespace posthaste::routing
