// SPDX-License-Identifier: BSD-3-Clause
// Cookies: show that a sender receives at its address (as in DTLS, RFC 6347, 4.2.1), and make each
// request valid only once. Nothing is stored when a cookie is given out.
//
// A cookie is a serial number, which grows with the time, and a MAC of it, the id and the endpoint.
// A table of fixed size has the last serial that was used, by a hash of the id, and by a hash of id
// and endpoint. Requests that share a place by chance only cause another round trip.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "controlplane/identity/control_request.h"
#include "routing/lookup/key_hash.h"

namespace posthaste::controlplane {

class Cookies {
  public:
    static constexpr std::uint64_t kValidMs = 10'000;

    // The table grows with the number of agents that may register at once.
    explicit Cookies(const routing::Bytes32& secret, std::size_t agents_max = 0);

    [[nodiscard]] std::array<std::uint8_t, kCookieBytes> issue(const ControlRequest& request,
                                                               std::uint64_t now_ms);
    // The serial of the request's cookie; 0: it is missing, wrong, old or used.
    [[nodiscard]] std::uint64_t check(const ControlRequest& request, std::uint64_t now_ms);
    // Call it when the request is answered. A refused one ends only cookies of its own endpoint, so
    // that strangers cannot end those of the owner.
    void spend(const ControlRequest& request, bool accepted);

  private:
    [[nodiscard]] routing::Bytes32 mac_of(const ControlRequest& request, routing::ByteView serial);
    // By id, and by id and endpoint.
    [[nodiscard]] std::array<std::uint64_t*, 2> last_used(const ControlRequest& request);

    routing::Hmac mac_;
    routing::KeyHash hash_{routing::KeyHash::random_key()};
    std::uint64_t serial_ = 0;
    std::vector<std::uint64_t> used_;
};

}  // namespace posthaste::controlplane
