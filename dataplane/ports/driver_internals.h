// SPDX-License-Identifier: BSD-3-Clause
// Driver operations that the ethdev API does not offer. Only this file knows private structures of
// drivers. It validates them before use, and reports failure if a DPDK release has changed them.
#pragma once

#include <cstdint>
#include <optional>

namespace posthaste::dataplane {

// Looks up the function `name` in a loaded DPDK library, such as "librte_net_vhost.so"; null if not
// found. The router is not linked against drivers, so a driver needs to be installed only if a port
// uses it.
[[nodiscard]] void* dpdk_function(const char* library, const char* name) noexcept;

// Sets the transmit MTU of a started tap device. In DPDK 22.11, ethdev refuses more than 1,504
// bytes, although the driver handles any frame that fits an mbuf.
[[nodiscard]] bool force_tap_mtu(std::uint16_t ethdev, std::uint16_t mtu) noexcept;

// Counts the receive or transmit queues of a started memif device that are connected to a
// shared-memory ring of its peer. nullopt: this DPDK release's internals are not as expected.
[[nodiscard]] std::optional<std::uint16_t> connected_memif_queues(std::uint16_t ethdev,
                                                                  std::uint16_t queues,
                                                                  bool receive) noexcept;

}  // namespace posthaste::dataplane
