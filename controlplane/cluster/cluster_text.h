// SPDX-License-Identifier: BSD-3-Clause
// Names, addresses and numbers of the cluster as text for answers.
#pragma once

#include <cstdint>
#include <string>

#include "controlplane/config/endpoint_text.h"
#include "gossip/membership/options.h"
#include "routing/base/address.h"

namespace posthaste::controlplane {

// "10.9.0.1:7946"
[[nodiscard]] std::string text_of(const gossip::membership::SocketAddress& address);
[[nodiscard]] gossip::membership::SocketAddress socket_address(const routing::IpAddress& address,
                                                               std::uint16_t port);
[[nodiscard]] routing::IpAddress ip_of(const gossip::membership::SocketAddress& address);

// Time since `at_ms`; 0 if it is in the future.
[[nodiscard]] constexpr std::uint64_t ago(std::uint64_t now_ms, std::uint64_t at_ms) {
    return now_ms > at_ms ? now_ms - at_ms : 0;
}

}  // namespace posthaste::controlplane
