// SPDX-License-Identifier: BSD-3-Clause
#include "routing/identity/crypto.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>

#include "routing/base/check.h"

namespace posthaste::routing {

namespace {

template <typename T>
using OpenSslObject = std::unique_ptr<T, void (*)(T*)>;

OpenSslObject<EVP_PKEY> public_key_of(int type, ByteView bytes) {
    return {EVP_PKEY_new_raw_public_key(type, nullptr, bytes.data(), bytes.size()), EVP_PKEY_free};
}

EVP_MAC_CTX* new_hmac_context() {
    static EVP_MAC* const hmac = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
    return hmac == nullptr ? nullptr : EVP_MAC_CTX_new(hmac);
}

}  // namespace

Hmac::Hmac(ByteView key) : context_(new_hmac_context(), EVP_MAC_CTX_free) {
    char digest[] = "SHA256";
    const OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
        OSSL_PARAM_construct_end()};
    CHECK(context_ != nullptr &&
          EVP_MAC_init(context_.get(), key.data(), key.size(), parameters) == 1);
}

Bytes32 Hmac::of(std::initializer_list<ByteView> parts) {
    CHECK(EVP_MAC_init(context_.get(), nullptr, 0, nullptr) == 1);  // keeps the key
    for (const ByteView part : parts) {
        CHECK(EVP_MAC_update(context_.get(), part.data(), part.size()) == 1);
    }
    Bytes32 digest;
    CHECK(EVP_MAC_final(context_.get(), digest.data(), nullptr, digest.size()) == 1);
    return digest;
}

bool begins_with_tag(const Bytes32& digest, ByteView tag) noexcept {
    return !tag.empty() && tag.size() <= digest.size() &&
           CRYPTO_memcmp(digest.data(), tag.data(), tag.size()) == 0;
}

Fingerprint fingerprint_of(ByteView public_key) {
    static const EVP_MD* const sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
    Bytes32 digest;
    CHECK(EVP_Digest(
              public_key.data(), public_key.size(), digest.data(), nullptr, sha256, nullptr) == 1);
    Fingerprint fingerprint;
    std::copy_n(digest.begin(), fingerprint.bytes.size(), fingerprint.bytes.begin());
    return fingerprint;
}

bool signature_holds(ByteView public_key, ByteView signature, ByteView message) {
    const auto key = public_key_of(EVP_PKEY_ED25519, public_key);
    const OpenSslObject<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
    return key != nullptr && context != nullptr &&
           EVP_DigestVerifyInit(context.get(), nullptr, nullptr, nullptr, key.get()) == 1 &&
           EVP_DigestVerify(
               context.get(), signature.data(), signature.size(), message.data(), message.size()) ==
               1;
}

KeyExchange::KeyExchange(const Bytes32& private_key)
    : key_(EVP_PKEY_new_raw_private_key(
               EVP_PKEY_X25519, nullptr, private_key.data(), private_key.size()),
           EVP_PKEY_free) {
    std::size_t size = public_key_.size();
    CHECK(key_ != nullptr &&
          EVP_PKEY_get_raw_public_key(key_.get(), public_key_.data(), &size) == 1);
}

std::optional<Bytes32> KeyExchange::session_secret(ByteView peer, const AgentId& agent) const {
    const auto other = public_key_of(EVP_PKEY_X25519, peer);
    const OpenSslObject<EVP_PKEY_CTX> context(EVP_PKEY_CTX_new(key_.get(), nullptr),
                                              EVP_PKEY_CTX_free);
    Bytes32 shared;
    std::size_t size = shared.size();
    if (other == nullptr || context == nullptr || EVP_PKEY_derive_init(context.get()) != 1 ||
        EVP_PKEY_derive_set_peer(context.get(), other.get()) != 1 ||
        EVP_PKEY_derive(context.get(), shared.data(), &size) != 1) {
        return std::nullopt;
    }
    return Hmac(shared).of({view_of_text("posthaste session"), agent.bytes});
}

}  // namespace posthaste::routing
