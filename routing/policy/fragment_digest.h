// SPDX-License-Identifier: BSD-3-Clause
// FragmentDigest: tells whether a repeated fragment has the bytes that were searched.
//
// It is the hash NH (RFC 4418, section 5.2.2) with a random key, cut to 32 bits by a
// multiplication. A sender never sees a digest. So whatever it sends, two fragments get the same
// one by a chance of about 2^-30.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace posthaste::routing {

class FragmentDigest {
  public:
    FragmentDigest();

    // Of at most 65 535 bytes. Never 0.
    [[nodiscard]] std::uint32_t of(std::span<const std::uint8_t> payload) const noexcept;

  private:
    std::uint64_t (*sum_)(const std::uint8_t*, const std::uint64_t*, std::size_t) noexcept;
    std::vector<std::uint64_t> key_;
    std::uint64_t of_length_;
    std::uint64_t factor_;
};

}  // namespace posthaste::routing
