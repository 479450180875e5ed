// SPDX-License-Identifier: BSD-3-Clause
// Throwaway keys for a crowd. Signatures are valid, and cost a router as much as any other. But the
// private keys are consecutive numbers and the nonce is 1, so they protect nothing.
#pragma once

#include <openssl/types.h>

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "routing/identity/crypto.h"

namespace posthaste::tools::crowd {

template <typename T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

// An Ed25519 key for each agent.
class SigningKeys {
  public:
    // Crowds with different seeds have no key in common.
    SigningKeys(std::uint16_t seed, std::uint32_t count);

    [[nodiscard]] const routing::Bytes32& public_key(std::uint32_t agent) const {
        return public_keys_[agent];
    }

    // The first half of every signature.
    [[nodiscard]] const routing::Bytes32& nonce_point() const { return nonce_point_; }

    // The second half.
    [[nodiscard]] routing::Bytes32 sign(std::uint32_t agent, routing::ByteView message);

  private:
    std::uint64_t first_scalar_;
    std::vector<routing::Bytes32> public_keys_;
    routing::Bytes32 nonce_point_;
    Owned<EVP_MD> sha512_;
    Owned<EVP_MD_CTX> digest_;
    Owned<BN_CTX> scratch_;
    Owned<BIGNUM> order_, sum_, remainder_;
};

// One X25519 key for all agents. So there is one exchange for each key of the router.
class SharedExchange {
  public:
    SharedExchange();

    [[nodiscard]] const routing::Bytes32& public_key() const { return public_key_; }

    // The session key is the first half. nullopt: the router's key is not valid.
    [[nodiscard]] std::optional<routing::Bytes32> session_secret(routing::ByteView router_key,
                                                                 const routing::AgentId& agent);

  private:
    Owned<EVP_PKEY> key_;
    routing::Bytes32 public_key_;
    std::vector<std::uint8_t> router_key_;
    std::optional<routing::Hmac> shared_;  // with that key
};

}  // namespace posthaste::tools::crowd
