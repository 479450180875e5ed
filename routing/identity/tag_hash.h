// SPDX-License-Identifier: BSD-3-Clause
// TagHash: libcrypto's SipHash-2-4 with a result of 8 bytes. Only the constructor allocates.
//
// It calls the functions of the provider itself (provider-mac(7)). EVP_MAC_final() would look up
// the size of the result by name each time, which takes about as long as the hash of a short frame.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>

namespace posthaste::routing {

inline constexpr std::size_t kAuthTagAt = 66;  // in a message: the value of its first TLV
inline constexpr std::size_t kAuthTagBytes = 8;

class TagHash {
  public:
    TagHash();
    ~TagHash();
    TagHash(const TagHash&) = delete;
    TagHash& operator=(const TagHash&) = delete;

    void begin(const std::array<std::uint8_t, 16>& key) noexcept;
    void add(std::span<const std::uint8_t> bytes) noexcept;
    // The tag, as it lies in memory.
    [[nodiscard]] std::uint64_t end() noexcept;

  private:
    struct Functions;

    std::unique_ptr<Functions> siphash_;
    void* state_ = nullptr;
};

}  // namespace posthaste::routing
