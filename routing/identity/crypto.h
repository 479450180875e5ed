// SPDX-License-Identifier: BSD-3-Clause
// The primitives of registrations, from libcrypto. They allocate, so workers do not use them.
#pragma once

#include <array>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "routing/identity/credentials.h"

struct evp_mac_ctx_st;
struct evp_pkey_st;

namespace posthaste::routing {

using ByteView = std::span<const std::uint8_t>;
using Bytes32 = std::array<std::uint8_t, 32>;

[[nodiscard]] inline ByteView view_of_text(std::string_view text) noexcept {
    return {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
}

// HMAC-SHA-256 with one key.
class Hmac {
  public:
    explicit Hmac(ByteView key);

    [[nodiscard]] Bytes32 of(std::initializer_list<ByteView> parts);

  private:
    std::unique_ptr<evp_mac_ctx_st, void (*)(evp_mac_ctx_st*)> context_;
};

// Whether `digest` begins with `tag`. The time does not tell where they differ.
[[nodiscard]] bool begins_with_tag(const Bytes32& digest, ByteView tag) noexcept;

[[nodiscard]] Fingerprint fingerprint_of(ByteView public_key);

// Ed25519.
[[nodiscard]] bool signature_holds(ByteView public_key, ByteView signature, ByteView message);

// One side of X25519.
class KeyExchange {
  public:
    explicit KeyExchange(const Bytes32& private_key);

    [[nodiscard]] const Bytes32& public_key() const noexcept { return public_key_; }

    // The session key is the first half. nullopt: the peer's key has a small order.
    [[nodiscard]] std::optional<Bytes32> session_secret(ByteView peer, const AgentId& agent) const;

  private:
    std::unique_ptr<evp_pkey_st, void (*)(evp_pkey_st*)> key_;
    Bytes32 public_key_{};
};

}  // namespace posthaste::routing
