// SPDX-License-Identifier: BSD-3-Clause
// Certificates: the gate's side of TLS 1.3, as its files were when it read them.
#pragma once

#include <openssl/types.h>

#include <expected>
#include <memory>
#include <string>

#include "tools/gate/client_chain.h"
#include "tools/gate/options.h"
#include "tools/gate/validity.h"

namespace posthaste::gate {

class Certificates {
  public:
    // Logs a warning for each certificate or CRL that is outside its validity period.
    [[nodiscard]] static std::expected<Certificates, std::string> read(const Options& options);

    // For one connection, which may outlive this object. Null: no memory.
    [[nodiscard]] SSL* new_session() const;

    // Checks a client's certificate again after its handshake, which an earlier object may have
    // made. Returns when the first certificate of its chain expires; never without --client-ca.
    [[nodiscard]] std::expected<std::time_t, Rejection> review(const SSL* session) const;

    [[nodiscard]] const Validities& validities() const { return validities_; }

  private:
    std::shared_ptr<SSL_CTX> context_;
    Validities validities_;
};

// Of the client's certificate, as in RFC 2253. Empty: it has shown none.
[[nodiscard]] std::string subject_of(const SSL* session);

}  // namespace posthaste::gate
