// SPDX-License-Identifier: BSD-3-Clause
// Sha1: OpenSSL's SHA-1 without an allocation per digest. One thread uses it at a time.
//
// In OpenSSL 3.0, EVP_DigestInit_ex2() allocates each time, and SHA1_Init() is deprecated. So this
// class calls the provider's functions itself, on one context (see provider-digest(7)).
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>

namespace posthaste::routing {

class Sha1 {
  public:
    using Bytes = std::span<const std::uint8_t>;
    using Digest = std::array<std::uint8_t, 20>;

    Sha1();

    // The digest of `first` followed by `second`.
    [[nodiscard]] Digest of(Bytes first, Bytes second) noexcept;

  private:
    std::unique_ptr<void, void (*)(void*)> context_;
};

}  // namespace posthaste::routing
