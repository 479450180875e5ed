// SPDX-License-Identifier: BSD-3-Clause
// Driver operations that the ethdev API does not offer. Only this file knows private structures of
// drivers. It validates them before use, and reports failure if a DPDK release has changed them.
#pragma once

#include <cstdint>
#include <optional>

namespace posthaste::dataplane {

// A function of a loaded DPDK library, such as "librte_net_vhost.so"; null if there is none. The
// router does not link drivers, so that each is needed only by the ports that use it.
[[nodiscard]] void* dpdk_function(const char* library, const char* name) noexcept;

// Sets the transmit MTU of a started tap device. In DPDK 22.11, ethdev refuses more than 1,504
// bytes, although the driver handles any frame that fits an mbuf.
[[nodiscard]] bool force_tap_mtu(std::uint16_t ethdev, std::uint16_t mtu) noexcept;

// How many of the queues of a started memif device have a ring of the current peer.
[[nodiscard]] std::optional<std::uint16_t> connected_memif_queues(std::uint16_t ethdev,
                                                                  std::uint16_t queues,
                                                                  bool receive) noexcept;

}  // namespace posthaste::dataplane
