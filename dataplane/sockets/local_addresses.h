// SPDX-License-Identifier: BSD-3-Clause
// LocalAddresses: lets a socket that is bound to the wildcard address reply from the local address
// to which its peer sent.
//
// A socket reports no sender MAC address, but the router stores one for each agent and writes it
// into all frames to that agent. So the synthetic MAC address encodes the local address: an IPv4
// address directly, and an IPv6 address as a hash that this table resolves.
//
// Lock-free, for any worker. An entry is valid only if its content matches the hash, so a reader
// detects a write in progress.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>

#include "routing/base/address.h"

namespace posthaste::dataplane {

struct LocalAddress {
    routing::IpAddress ip;
    std::uint32_t interface = 0;  // ifindex if the peer's address is link-local; otherwise 0
};

class LocalAddresses {
  public:
    // Capacity of the table of local IPv6 addresses. If more are in use, the kernel chooses the
    // source address of the replies to some agents.
    static constexpr unsigned kSlots = 256;

    [[nodiscard]] routing::Mac mac_for(const LocalAddress& local) noexcept;

    // Decodes the result of mac_for(). nullopt: the local address is unknown, so the kernel must
    // choose the source address.
    [[nodiscard]] std::optional<LocalAddress> address_of(const routing::Mac& mac) const noexcept;

  private:
    struct Slot {
        std::array<std::atomic<std::uint64_t>, 2> halves{};
        std::atomic<std::uint32_t> interface { 0 };

        [[nodiscard]] LocalAddress read() const noexcept;
        void write(const LocalAddress& local) noexcept;
    };

    [[nodiscard]] std::optional<LocalAddress> find(std::uint32_t hash) const noexcept;

    std::array<Slot, kSlots> slots_{};
};

}  // namespace posthaste::dataplane
