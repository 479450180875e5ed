// SPDX-License-Identifier: BSD-3-Clause
// LocalAddresses: lets a socket on all addresses answer from the one that its peer has sent to.
//
// A socket gives no MAC address of the sender, but the router keeps one with each agent and puts it
// into all frames to that agent. So the made-up MAC address stands for the local address. An IPv4
// address fits into it. For an IPv6 address it has a hash, and this table has the address.
//
// Any worker may use it, without a lock. An entry counts only if it gives its own hash, so a reader
// sees whether a write is under way.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>

#include "routing/base/address.h"

namespace posthaste::dataplane {

struct LocalAddress {
    routing::IpAddress ip;
    std::uint32_t interface = 0;  // only for a peer with a link-local address
};

class LocalAddresses {
  public:
    // Beyond so many IPv6 addresses in use, the kernel chooses the source for some agents.
    static constexpr unsigned kSlots = 256;

    [[nodiscard]] routing::Mac mac_for(const LocalAddress& local) noexcept;

    // nullopt: the MAC address stands for none, and the kernel chooses.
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
