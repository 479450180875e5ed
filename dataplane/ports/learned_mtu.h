// SPDX-License-Identifier: BSD-3-Clause
// LearnedMtu: the MTU of the other end of a link, guessed from the lengths of frames that the link
// refused.
//
// The exact value is unknown, so the guess is the largest common MTU below the refused length. It
// expires after kValidMs, and the link's own MTU applies again. Both rules follow path MTU
// discovery: RFC 1191 (sections 6.3 and 7.1).
#pragma once

#include <array>
#include <cstdint>
#include <limits>

namespace posthaste::dataplane {

class LearnedMtu {
  public:
    static constexpr std::uint64_t kValidMs = 600'000;
    static constexpr std::uint32_t kNone = std::numeric_limits<std::uint32_t>::max();

    // An IP packet of this length was refused.
    constexpr void note_refused(std::uint32_t ip_bytes, std::uint64_t now_ms) noexcept {
        // Common MTUs, in descending order: jumbo frames; Ethernet; Ethernet minus the headers of
        // PPPoE, IPIP, VXLAN and WireGuard; steps of 20 bytes for other tunnels; the minimums for
        // IPv6 and IPv4.
        constexpr std::array<std::uint32_t, 15> kUsual = {9'000,
                                                          4'352,
                                                          1'500,
                                                          1'492,
                                                          1'480,
                                                          1'450,
                                                          1'420,
                                                          1'400,
                                                          1'380,
                                                          1'360,
                                                          1'340,
                                                          1'320,
                                                          1'300,
                                                          1'280,
                                                          576};
        mtu_ = kUsual.back();
        for (const std::uint32_t usual : kUsual) {
            if (usual < ip_bytes) {
                mtu_ = usual;
                break;
            }
        }
        until_ms_ = now_ms + kValidMs;
    }

    // Returns the MTU in bytes; kNone if nothing was refused in the last kValidMs.
    [[nodiscard]] constexpr std::uint32_t value(std::uint64_t now_ms) const noexcept {
        return now_ms < until_ms_ ? mtu_ : kNone;
    }

  private:
    std::uint32_t mtu_ = kNone;
    std::uint64_t until_ms_ = 0;
};

}  // namespace posthaste::dataplane
