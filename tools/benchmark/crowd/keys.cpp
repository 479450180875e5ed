// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/crowd/keys.h"

#include <openssl/bn.h>
#include <openssl/evp.h>

#include <algorithm>

#include "routing/base/check.h"
#include "tools/benchmark/crowd/curve.h"

namespace posthaste::tools::crowd {

namespace {

// Of the base point: RFC 8032, 5.1.
constexpr const char* kGroupOrder =
    "1000000000000000000000000000000014def9dea2f79cd65812631a5cf5d3ed";
constexpr routing::Bytes32 kExchangeKey = {8, 'c', 'r', 'o', 'w', 'd'};

}  // namespace

SigningKeys::SigningKeys(std::uint16_t seed, std::uint32_t count)
    : first_scalar_((std::uint64_t{seed} + 1) << 32),
      public_keys_(multiples_of_base(first_scalar_, count)),
      nonce_point_(multiples_of_base(1, 1).front()),
      sha512_(EVP_MD_fetch(nullptr, "SHA512", nullptr), EVP_MD_free),
      digest_(EVP_MD_CTX_new(), EVP_MD_CTX_free),
      scratch_(BN_CTX_new(), BN_CTX_free),
      order_(BN_new(), BN_free),
      sum_(BN_new(), BN_free),
      remainder_(BN_new(), BN_free) {
    BIGNUM* order = order_.get();
    CHECK(sha512_ && digest_ && scratch_ && order_ && sum_ && remainder_ &&
          BN_hex2bn(&order, kGroupOrder) != 0);
}

// RFC 8032, 5.1.6, with r = 1.
routing::Bytes32 SigningKeys::sign(std::uint32_t agent, routing::ByteView message) {
    CHECK(EVP_DigestInit_ex2(digest_.get(), sha512_.get(), nullptr) == 1);
    for (const auto part :
         std::array<routing::ByteView, 3>{nonce_point_, public_keys_[agent], message}) {
        CHECK(EVP_DigestUpdate(digest_.get(), part.data(), part.size()) == 1);
    }
    std::array<std::uint8_t, 64> hash;
    routing::Bytes32 half;
    CHECK(EVP_DigestFinal_ex(digest_.get(), hash.data(), nullptr) == 1 &&
          BN_lebin2bn(hash.data(), hash.size(), sum_.get()) != nullptr &&
          BN_mul_word(sum_.get(), first_scalar_ + agent) == 1 && BN_add_word(sum_.get(), 1) == 1 &&
          BN_nnmod(remainder_.get(), sum_.get(), order_.get(), scratch_.get()) == 1 &&
          BN_bn2lebinpad(remainder_.get(), half.data(), half.size()) > 0);
    return half;
}

SharedExchange::SharedExchange()
    : key_(EVP_PKEY_new_raw_private_key(
               EVP_PKEY_X25519, nullptr, kExchangeKey.data(), kExchangeKey.size()),
           EVP_PKEY_free),
      public_key_(routing::KeyExchange(kExchangeKey).public_key()) {}

std::optional<routing::Bytes32> SharedExchange::session_secret(routing::ByteView router_key,
                                                               const routing::AgentId& agent) {
    if (!shared_ || !std::ranges::equal(router_key, router_key_)) {
        const Owned<EVP_PKEY> router(
            EVP_PKEY_new_raw_public_key(
                EVP_PKEY_X25519, nullptr, router_key.data(), router_key.size()),
            EVP_PKEY_free);
        const Owned<EVP_PKEY_CTX> exchange(EVP_PKEY_CTX_new(key_.get(), nullptr),
                                           EVP_PKEY_CTX_free);
        routing::Bytes32 secret;
        std::size_t bytes = secret.size();
        if (!router || !exchange || EVP_PKEY_derive_init(exchange.get()) != 1 ||
            EVP_PKEY_derive_set_peer(exchange.get(), router.get()) != 1 ||
            EVP_PKEY_derive(exchange.get(), secret.data(), &bytes) != 1) {
            return std::nullopt;
        }
        shared_.emplace(secret);
        router_key_.assign(router_key.begin(), router_key.end());
    }
    return shared_->of({routing::view_of_text("posthaste session"), agent.bytes});
}

}  // namespace posthaste::tools::crowd
