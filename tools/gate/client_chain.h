// SPDX-License-Identifier: BSD-3-Clause
// Checks the certificate chain of an established TLS session against the present CAs and CRLs.
#pragma once

#include <openssl/types.h>

#include <ctime>
#include <expected>
#include <string>

#include "tools/gate/counters.h"

namespace posthaste::gate {

struct Rejection {
    Refusal reason;
    std::string text;
};

// Returns the earliest expiry in the chain. The text of a rejection is a predicate, such as "is
// revoked". Unlike in a handshake, a missing or expired CRL rejects nobody.
[[nodiscard]] std::expected<std::time_t, Rejection> review_chain(const SSL* session,
                                                                 X509_STORE* store,
                                                                 std::time_t now);

// Validity::kNever for null, because a CRL may omit its nextUpdate.
[[nodiscard]] std::time_t unix_time(const ASN1_TIME* time);

}  // namespace posthaste::gate
