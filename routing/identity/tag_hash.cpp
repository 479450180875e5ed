// SPDX-License-Identifier: BSD-3-Clause
#include "routing/identity/tag_hash.h"

#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/provider.h>

#include <string_view>

#include "routing/base/check.h"

namespace posthaste::routing {

struct TagHash::Functions {
    EVP_MAC* algorithm = nullptr;  // keeps its provider loaded
    OSSL_FUNC_mac_init_fn* init = nullptr;
    OSSL_FUNC_mac_update_fn* update = nullptr;
    OSSL_FUNC_mac_final_fn* final = nullptr;
    OSSL_FUNC_mac_freectx_fn* release = nullptr;
};

TagHash::TagHash() : siphash_(std::make_unique<Functions>()) {
    siphash_->algorithm = EVP_MAC_fetch(nullptr, "SIPHASH", nullptr);
    CHECK(siphash_->algorithm != nullptr);
    const OSSL_PROVIDER* const provider = EVP_MAC_get0_provider(siphash_->algorithm);
    int no_cache = 0;
    const OSSL_ALGORITHM* const all =
        OSSL_PROVIDER_query_operation(provider, OSSL_OP_MAC, &no_cache);
    const OSSL_ALGORITHM* mac = all;
    while (!std::string_view(mac->algorithm_names).starts_with("SIPHASH")) {
        ++mac;
        CHECK(mac->algorithm_names != nullptr);
    }
    const auto entry = [mac](int id) {
        const OSSL_DISPATCH* found = mac->implementation;
        for (; found->function_id != id; ++found) {
            CHECK(found->function_id != 0);
        }
        return found;
    };
    siphash_->init = OSSL_FUNC_mac_init(entry(OSSL_FUNC_MAC_INIT));
    siphash_->update = OSSL_FUNC_mac_update(entry(OSSL_FUNC_MAC_UPDATE));
    siphash_->final = OSSL_FUNC_mac_final(entry(OSSL_FUNC_MAC_FINAL));
    siphash_->release = OSSL_FUNC_mac_freectx(entry(OSSL_FUNC_MAC_FREECTX));
    state_ = OSSL_FUNC_mac_newctx(entry(OSSL_FUNC_MAC_NEWCTX))(
        OSSL_PROVIDER_get0_provider_ctx(provider));
    std::size_t size = kAuthTagBytes;
    const OSSL_PARAM parameters[] = {OSSL_PARAM_construct_size_t(OSSL_MAC_PARAM_SIZE, &size),
                                     OSSL_PARAM_construct_end()};
    CHECK(state_ != nullptr && OSSL_FUNC_mac_set_ctx_params(entry(OSSL_FUNC_MAC_SET_CTX_PARAMS))(
                                   state_, parameters) == 1);
    OSSL_PROVIDER_unquery_operation(provider, OSSL_OP_MAC, all);
}

TagHash::~TagHash() {
    siphash_->release(state_);
    EVP_MAC_free(siphash_->algorithm);
}

void TagHash::begin(const std::array<std::uint8_t, 16>& key) noexcept {
    CHECK(siphash_->init(state_, key.data(), key.size(), nullptr) == 1);
}

void TagHash::add(std::span<const std::uint8_t> bytes) noexcept {
    CHECK(siphash_->update(state_, bytes.data(), bytes.size()) == 1);
}

std::uint64_t TagHash::end() noexcept {
    std::uint64_t tag = 0;
    std::size_t written = 0;
    CHECK(siphash_->final(state_, reinterpret_cast<std::uint8_t*>(&tag), &written, sizeof tag) ==
          1);
    return tag;
}

}  // namespace posthaste::routing
