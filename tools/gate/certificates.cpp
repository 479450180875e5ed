// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/certificates.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "tools/daemon/log.h"

namespace posthaste::gate {

namespace {

constexpr std::size_t kSubjectBytesMax = 256;

std::unexpected<std::string> file_failure(const std::string& file, const std::string& wanted) {
    const char* const reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    if (::access(file.c_str(), R_OK) != 0) {
        return std::unexpected("cannot read " + file + ": " + link::error_text(errno));
    }
    return std::unexpected("cannot use " + file + (reason != nullptr ? ": " : "") +
                           (reason != nullptr ? reason : "") + "; it must contain " + wanted);
}

// A CA's "chain" file usually includes its root.
void warn_of_wider_trust(SSL_CTX* context, const std::string& file) {
    STACK_OF(X509)* const all = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
    bool has_issuer = false;
    for (int issuer = 0; issuer < sk_X509_num(all); ++issuer) {
        for (int issued = 0; issued < sk_X509_num(all); ++issued) {
            X509* const upper = sk_X509_value(all, issuer);
            X509* const lower = sk_X509_value(all, issued);
            // A renewed root has the name of its predecessor.
            has_issuer |= X509_subject_name_cmp(upper, lower) != 0 &&
                          X509_check_issued(upper, lower) == X509_V_OK;
        }
    }
    sk_X509_pop_free(all, X509_free);
    if (has_issuer) {
        link::say(file +
                  " contains an intermediate CA and its issuer, so the clients of the issuer's "
                  "other CAs are admitted too; remove the issuer to prevent that");
    }
}

// The client's own issuer must have a CRL. For the CAs above it, a CRL is optional. OpenSSL ends
// the chain at a listed intermediate CA, so it cannot verify the CRL for that CA; review() does.
int allow_ca_without_crl(int is_valid, X509_STORE_CTX* chain) {
    const int depth = X509_STORE_CTX_get_error_depth(chain);
    const int error = X509_STORE_CTX_get_error(chain);
    if (is_valid != 0 || depth == 0) {
        return is_valid;
    }
    const auto* const path = X509_STORE_CTX_get0_chain(chain);
    const bool lacks_issuer =
        depth + 1 == sk_X509_num(path) && X509_self_signed(sk_X509_value(path, depth), 0) != 1;
    constexpr std::array kCrlErrors = {X509_V_ERR_UNABLE_TO_GET_CRL_ISSUER,
                                       X509_V_ERR_CRL_SIGNATURE_FAILURE,
                                       X509_V_ERR_KEYUSAGE_NO_CRL_SIGN,
                                       X509_V_ERR_CRL_HAS_EXPIRED,
                                       X509_V_ERR_CRL_NOT_YET_VALID};
    if (error == X509_V_ERR_UNABLE_TO_GET_CRL ||
        (lacks_issuer && std::ranges::contains(kCrlErrors, error))) {
        X509_STORE_CTX_set_error(chain, X509_V_OK);
        ERR_clear_error();  // or the connection's next read would report it
        return 1;
    }
    return 0;
}

bool check_revocations(SSL_CTX* context, const std::string& file) {
    X509_LOOKUP* const lookup =
        X509_STORE_add_lookup(SSL_CTX_get_cert_store(context), X509_LOOKUP_file());
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context),
                                X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    SSL_CTX_set_verify(context, SSL_CTX_get_verify_mode(context), allow_ca_without_crl);
    return lookup != nullptr && X509_load_crl_file(lookup, file.c_str(), X509_FILETYPE_PEM) > 0;
}

// Every certificate in the file is a trust anchor, whether or not it is self-signed.
bool ask_clients(SSL_CTX* context, const std::string& file) {
    if (SSL_CTX_load_verify_file(context, file.c_str()) != 1) {
        return false;
    }
    warn_of_wider_trust(context, file);
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    SSL_CTX_set_client_CA_list(context, SSL_load_client_CA_file(file.c_str()));
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
    return true;
}

// Each update costs as much as 10 kB of data, and OpenSSL takes any number in one read. An honest
// client needs one after many gigabytes.
void count_key_updates(
    int is_sent, int, int type, const void* data, std::size_t bytes, SSL* session, void*) {
    constexpr std::uintptr_t kUpdatesMax = 100;
    if (is_sent != 0 || type != SSL3_RT_HANDSHAKE || bytes == 0 ||
        *static_cast<const std::uint8_t*>(data) != SSL3_MT_KEY_UPDATE) {
        return;
    }
    const std::uintptr_t count = reinterpret_cast<std::uintptr_t>(SSL_get_app_data(session)) + 1;
    SSL_set_app_data(session, reinterpret_cast<void*>(count));  // NOLINT(*-no-int-to-ptr)
    if (count > kUpdatesMax) {
        SSL_set_shutdown(session, SSL_RECEIVED_SHUTDOWN);
    }
}

// RFC 2253, in printable ASCII.
std::string name_text(const X509_NAME* name) {
    const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), BIO_free);
    const int bytes = std::max(0, X509_NAME_print_ex(out.get(), name, 0, XN_FLAG_RFC2253));
    std::string text(static_cast<std::size_t>(bytes), 0);
    text.resize(static_cast<std::size_t>(std::max(0, BIO_read(out.get(), text.data(), bytes))));
    return text;
}

Validity validity_of(Validity::Kind kind, const X509* certificate) {
    return {kind,
            name_text(X509_get_subject_name(certificate)),
            unix_time(X509_get0_notBefore(certificate)),
            unix_time(X509_get0_notAfter(certificate))};
}

Validity validity_of(const X509_CRL* crl) {
    return {Validity::Kind::client_crl,
            name_text(X509_CRL_get_issuer(crl)),
            unix_time(X509_CRL_get0_lastUpdate(crl)),
            unix_time(X509_CRL_get0_nextUpdate(crl))};
}

Validities validities_of(SSL_CTX* context, bool checks_crls) {
    Validities all = {validity_of(Validity::Kind::server, SSL_CTX_get0_certificate(context))};
    STACK_OF(X509)* chain = nullptr;
    SSL_CTX_get0_chain_certs(context, &chain);
    for (int i = 0; i < sk_X509_num(chain); ++i) {
        all.push_back(validity_of(Validity::Kind::server_chain, sk_X509_value(chain, i)));
    }
    const auto* const stored = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    for (int i = 0; i < sk_X509_OBJECT_num(stored); ++i) {
        const X509_OBJECT* const object = sk_X509_OBJECT_value(stored, i);
        const X509_CRL* const crl = X509_OBJECT_get0_X509_CRL(object);
        if (const X509* const ca = X509_OBJECT_get0_X509(object)) {
            all.push_back(validity_of(Validity::Kind::client_ca, ca));
        } else if (crl != nullptr && checks_crls) {
            all.push_back(validity_of(crl));
        }
    }
    return all;
}

std::string date_warning(const Validity& item, const Options& options, std::time_t now) {
    const char* const state = now < item.starts_at ? " is not valid yet" : " has expired";
    switch (item.kind) {
        case Validity::Kind::server:
            return "the certificate in " + options.cert_file + state + ", so clients refuse it";
        case Validity::Kind::server_chain:
            return "the CA " + item.name + " in " + options.cert_file + state +
                   ", so clients may refuse the chain";
        case Validity::Kind::client_ca:
            return "the CA " + item.name + " in " + options.client_ca_file + state +
                   ", so its clients are refused";
        case Validity::Kind::client_crl:
            return "the CRL of " + item.name + " in " + options.client_crl_file + state +
                   ", so that CA's clients are refused";
    }
    return "";
}

void warn_of_dates(const Validities& all, const Options& options) {
    const std::time_t now = std::time(nullptr);
    for (const Validity& each : in_effect(all, now)) {
        if (!each.covers(now)) {
            link::say(date_warning(each, options, now) + "; replace it, and send SIGHUP");
        }
    }
    if (const std::string reason = lockout_reason(all, now); !reason.empty()) {
        link::say("no client can connect: " + reason);
    }
}

}  // namespace

std::expected<Certificates, std::string> Certificates::read(const Options& options) {
    Certificates made;
    SSL_CTX* const context = SSL_CTX_new(TLS_server_method());
    made.context_.reset(context, SSL_CTX_free);
    if (context == nullptr || SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) != 1) {
        return std::unexpected<std::string>("OpenSSL has no TLS 1.3");
    }
    // Without resumed sessions, each connection meets the present authorities.
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_msg_callback(context, count_key_updates);
    SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return -1; });
    if (SSL_CTX_use_certificate_chain_file(context, options.cert_file.c_str()) != 1) {
        return file_failure(options.cert_file, "the gate's certificate in PEM, before its chain");
    }
    if (SSL_CTX_use_PrivateKey_file(context, options.key_file.c_str(), SSL_FILETYPE_PEM) != 1 ||
        SSL_CTX_check_private_key(context) != 1) {
        return file_failure(options.key_file,
                            "the key of the first certificate in " + options.cert_file +
                                ", in PEM and without a password");
    }
    if (!options.client_ca_file.empty() && !ask_clients(context, options.client_ca_file)) {
        return file_failure(options.client_ca_file, "CA certificates, in PEM");
    }
    if (!options.client_crl_file.empty() && !check_revocations(context, options.client_crl_file)) {
        return file_failure(options.client_crl_file, "certificate revocation lists, in PEM");
    }
    made.validities_ = validities_of(context, !options.client_crl_file.empty());
    warn_of_dates(made.validities_, options);
    return made;
}

SSL* Certificates::new_session() const {
    SSL* const session = SSL_new(context_.get());
    if (session != nullptr) {
        SSL_set_accept_state(session);
    }
    return session;
}

std::expected<std::time_t, Rejection> Certificates::review(const SSL* session) const {
    if (session == nullptr || SSL_get0_peer_certificate(session) == nullptr) {
        return Validity::kNever;
    }
    return review_chain(session, SSL_CTX_get_cert_store(context_.get()), std::time(nullptr))
        .transform_error([session](Rejection rejection) {
            rejection.text = "the certificate " + subject_of(session) + ' ' + rejection.text;
            return rejection;
        });
}

std::string subject_of(const SSL* session) {
    const X509* const shown = session != nullptr ? SSL_get0_peer_certificate(session) : nullptr;
    if (shown == nullptr) {
        return "";
    }
    return name_text(X509_get_subject_name(shown)).substr(0, kSubjectBytesMax);
}

}  // namespace posthaste::gate
