// SPDX-License-Identifier: BSD-3-Clause
// Validity periods of certificates and CRLs, and whether they still let any client connect.
#pragma once

#include <cstdint>
#include <ctime>
#include <limits>
#include <string>
#include <vector>

namespace posthaste::gate {

struct Validity {
    enum class Kind : std::uint8_t { server, server_chain, client_ca, client_crl };
    static constexpr std::time_t kNever = std::numeric_limits<std::time_t>::max();

    Kind kind = Kind::server;
    std::string name;  // a certificate's subject, or a CRL's issuer
    std::time_t starts_at = 0;
    std::time_t expires_at = kNever;

    [[nodiscard]] bool covers(std::time_t now) const {
        return starts_at <= now && now < expires_at;
    }
};

using Validities = std::vector<Validity>;

// One entry per kind and name: a file may still contain the predecessor of a renewed CA or CRL.
[[nodiscard]] Validities in_effect(const Validities& all, std::time_t now);

// Why no client can connect. Empty if some client may.
[[nodiscard]] std::string lockout_reason(const Validities& all, std::time_t now);

}  // namespace posthaste::gate
