// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/client_chain.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "tools/gate/validity.h"

namespace posthaste::gate {

namespace {

using Chain = std::vector<X509*>;  // from the client's certificate to a listed CA

struct Listed {
    std::vector<X509*> cas;
    std::vector<X509_CRL*> crls;
};

Listed listed_in(const X509_STORE* store) {
    Listed listed;
    const auto* const objects = X509_STORE_get0_objects(store);
    for (int i = 0; i < sk_X509_OBJECT_num(objects); ++i) {
        const X509_OBJECT* const object = sk_X509_OBJECT_value(objects, i);
        if (X509* const ca = X509_OBJECT_get0_X509(object)) {
            listed.cas.push_back(ca);
        } else if (X509_CRL* const crl = X509_OBJECT_get0_X509_CRL(object)) {
            listed.crls.push_back(crl);
        }
    }
    return listed;
}

Chain chain_of(const STACK_OF(X509) * stack) {
    Chain chain;
    for (int i = 0; i < sk_X509_num(stack); ++i) {
        chain.push_back(sk_X509_value(stack, i));
    }
    return chain;
}

std::time_t expiry_of(const Chain& chain) {
    std::time_t earliest = Validity::kNever;
    for (const X509* const each : chain) {
        earliest = std::min(earliest, unix_time(X509_get0_notAfter(each)));
    }
    return earliest;
}

bool includes(const std::vector<X509*>& certificates, const X509* wanted) {
    return std::ranges::any_of(certificates,
                               [wanted](const X509* each) { return X509_cmp(each, wanted) == 0; });
}

bool lists(X509_CRL* crl, X509* certificate) {
    X509_REVOKED* entry = nullptr;
    return X509_CRL_get0_by_cert(crl, &entry, certificate) == 1;
}

// The signature is verified last, because few certificates are listed. A CRL that is not valid yet
// counts, since the CA's clock may be ahead.
bool is_revoked(X509* certificate, const X509* issuer, const Listed& listed, std::time_t now) {
    return std::ranges::any_of(listed.crls, [&](X509_CRL* crl) {
        return lists(crl, certificate) && now < unix_time(X509_CRL_get0_nextUpdate(crl)) &&
               X509_CRL_verify(crl, X509_get0_pubkey(issuer)) == 1;
    });
}

// No handshake checks a listed CA or the CAs above it, so their revocation outlasts its CRL. The
// issuer's key may be unknown, and the operator has supplied the CRL, so its signature is ignored.
bool is_listed_ca_revoked(X509* ca, const Listed& listed) {
    Chain lineage{ca};
    for (std::size_t i = 0; i < lineage.size(); ++i) {
        X509* const lower = lineage[i];
        if (std::ranges::any_of(listed.crls, [&](X509_CRL* crl) { return lists(crl, lower); })) {
            return true;
        }
        for (X509* const upper : listed.cas) {
            if (X509_check_issued(upper, lower) == X509_V_OK && !includes(lineage, upper)) {
                lineage.push_back(upper);
            }
        }
    }
    return false;
}

std::expected<std::time_t, Rejection> check_crls(const Chain& chain,
                                                 const Listed& listed,
                                                 std::time_t now) {
    bool revoked = !listed.crls.empty() && is_listed_ca_revoked(chain.back(), listed);
    for (std::size_t depth = 0; depth + 1 < chain.size(); ++depth) {
        revoked = revoked || is_revoked(chain[depth], chain[depth + 1], listed, now);
    }
    ERR_clear_error();
    if (revoked) {
        return std::unexpected(Rejection{Refusal::revoked, "is revoked"});
    }
    return expiry_of(chain);
}

}  // namespace

// Verifying every client's signatures again would stall the gate at each reload. So a new chain is
// built only if the handshake's has expired or lost its CA, as after the renewal of that CA.
std::expected<std::time_t, Rejection> review_chain(const SSL* session,
                                                   X509_STORE* store,
                                                   std::time_t now) {
    const Listed listed = listed_in(store);
    const Chain verified = chain_of(SSL_get0_verified_chain(session));
    if (!verified.empty() && now < expiry_of(verified) && includes(listed.cas, verified.back())) {
        return check_crls(verified, listed, now);
    }
    const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> context(
        X509_STORE_CTX_new(), X509_STORE_CTX_free);
    int error = X509_V_ERR_OUT_OF_MEM;
    if (context != nullptr &&
        X509_STORE_CTX_init(context.get(),
                            store,
                            SSL_get0_peer_certificate(session),
                            SSL_get_peer_cert_chain(session)) == 1 &&
        X509_STORE_CTX_set_default(context.get(), "ssl_client") == 1) {
        X509_STORE_CTX_set_flags(context.get(), X509_V_FLAG_PARTIAL_CHAIN);
        X509_STORE_CTX_set_time(context.get(), 0, now);
        if (X509_verify_cert(context.get()) == 1) {
            return check_crls(chain_of(X509_STORE_CTX_get0_chain(context.get())), listed, now);
        }
        error = X509_STORE_CTX_get_error(context.get());
    }
    ERR_clear_error();
    if (error == X509_V_ERR_CERT_HAS_EXPIRED) {
        return std::unexpected(
            Rejection{Refusal::certificate_expired, "or one of its CAs has expired"});
    }
    return std::unexpected(Rejection{Refusal::revoked,
                                     std::string("is no longer trusted by --client-ca: ") +
                                         X509_verify_cert_error_string(error)});
}

std::time_t unix_time(const ASN1_TIME* time) {
    if (time == nullptr) {
        return Validity::kNever;
    }
    std::tm fields{};
    ASN1_TIME_to_tm(time, &fields);
    return std::max<std::time_t>(0, ::timegm(&fields));
}

}  // namespace posthaste::gate
