// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/sha1.h"

#include <openssl/core_dispatch.h>
#include <openssl/crypto.h>
#include <openssl/provider.h>

#include <string_view>

#include "routing/base/check.h"

namespace posthaste::routing {

namespace {

struct Sha1Functions {
    void* provider_context = nullptr;
    OSSL_FUNC_digest_newctx_fn* create = nullptr;
    OSSL_FUNC_digest_freectx_fn* destroy = nullptr;
    OSSL_FUNC_digest_init_fn* begin = nullptr;
    OSSL_FUNC_digest_update_fn* add = nullptr;
    OSSL_FUNC_digest_final_fn* end = nullptr;
};

const OSSL_DISPATCH* sha1_of(const OSSL_PROVIDER* provider) {
    int no_cache = 0;
    const OSSL_ALGORITHM* each = OSSL_PROVIDER_query_operation(provider, OSSL_OP_DIGEST, &no_cache);
    for (; each != nullptr && each->algorithm_names != nullptr; ++each) {
        if (std::string_view(each->algorithm_names).starts_with("SHA1:")) {
            return each->implementation;
        }
    }
    return nullptr;
}

// Ids must not depend on the host's OpenSSL configuration, so the built-in provider is loaded into
// a library context of its own. Both last as long as the process.
Sha1Functions load_sha1() {
    static OSSL_LIB_CTX* const library = OSSL_LIB_CTX_new();
    const OSSL_PROVIDER* const provider = OSSL_PROVIDER_load(library, "default");
    CHECK(provider != nullptr);
    Sha1Functions found{.provider_context = OSSL_PROVIDER_get0_provider_ctx(provider)};
    for (const auto* each = sha1_of(provider); each != nullptr && each->function_id != 0; ++each) {
        if (each->function_id == OSSL_FUNC_DIGEST_NEWCTX) {
            found.create = OSSL_FUNC_digest_newctx(each);
        } else if (each->function_id == OSSL_FUNC_DIGEST_FREECTX) {
            found.destroy = OSSL_FUNC_digest_freectx(each);
        } else if (each->function_id == OSSL_FUNC_DIGEST_INIT) {
            found.begin = OSSL_FUNC_digest_init(each);
        } else if (each->function_id == OSSL_FUNC_DIGEST_UPDATE) {
            found.add = OSSL_FUNC_digest_update(each);
        } else if (each->function_id == OSSL_FUNC_DIGEST_FINAL) {
            found.end = OSSL_FUNC_digest_final(each);
        }
    }
    CHECK(found.create && found.destroy && found.begin && found.add && found.end);
    return found;
}

const Sha1Functions& sha1_functions() {
    static const Sha1Functions functions = load_sha1();
    return functions;
}

}  // namespace

Sha1::Sha1()
    : context_(sha1_functions().create(sha1_functions().provider_context),
               sha1_functions().destroy) {
    CHECK(context_ != nullptr);
}

Sha1::Digest Sha1::of(Bytes first, Bytes second) noexcept {
    const Sha1Functions& functions = sha1_functions();
    Digest digest{};
    std::size_t bytes = 0;
    functions.begin(context_.get(), nullptr);
    functions.add(context_.get(), first.data(), first.size());
    functions.add(context_.get(), second.data(), second.size());
    functions.end(context_.get(), digest.data(), &bytes, digest.size());
    return digest;
}

}  // namespace posthaste::routing
