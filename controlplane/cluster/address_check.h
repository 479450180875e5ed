// SPDX-License-Identifier: BSD-3-Clause
// Checks that the cluster's sockets can be opened at an address, without opening them.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/cluster/sockets.h"
#include "controlplane/config/config.h"

namespace posthaste::controlplane {

// The reason why this machine does not have the address; nullopt: it has.
[[nodiscard]] std::optional<std::string> not_an_own_address(const SocketAddress& local);

[[nodiscard]] bool machine_has_ipv6();

// The addresses of [http] listen; none if HTTP is off.
[[nodiscard]] std::vector<SocketAddress> http_addresses(const HttpConfig& config);

enum class SocketKind : std::uint8_t { udp, tcp };

// Whether a socket of any process has this address and port. Reads /proc/net instead of binding the
// port, which could stop a program that is just starting. `net` is a parameter for tests.
[[nodiscard]] bool is_in_use(const SocketAddress& local,
                             SocketKind kind,
                             const std::filesystem::path& net = "/proc/net");

}  // namespace posthaste::controlplane
