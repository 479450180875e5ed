// SPDX-License-Identifier: BSD-3-Clause
// FabricSources: the IP addresses from which fabric ports take frames. Any thread, without locks.
//
// Workers add an address when they verify a proof from it. So a router that has the reply to its
// test can send at once. The control thread adds those that need no proof, and lets all expire.
#pragma once

#include <atomic>
#include <bit>
#include <cstdint>
#include <cstring>
#include <vector>

#include "routing/base/address.h"
#include "routing/base/mix.h"

namespace posthaste::dataplane {

class FabricSources {
  public:
    // An IPv4 address, or a keyed hash of an IPv6 address. Never 0.
    using Key = std::uint64_t;

    FabricSources(std::size_t addresses_max, std::uint64_t seed)
        : seed_(seed),
          shift_(std::countl_zero(4 * addresses_max - 1)),
          keys_((~std::uint64_t{0} >> shift_) + kWindow),
          ages_(keys_.size()) {}

    // Both take the address as it lies in a frame.
    [[nodiscard]] static Key key_of_ipv4(std::uint32_t address) noexcept {
        return Key{1} << 32 | address;
    }

    [[nodiscard]] Key key_of_ipv6(const std::uint8_t* address) const noexcept {
        std::uint64_t half[2];
        std::memcpy(half, address, sizeof half);
        return routing::mix(routing::mix(half[0] ^ seed_) ^ half[1]) | Key{1} << 63;
    }

    [[nodiscard]] Key key_of(const routing::IpAddress& ip) const noexcept {
        std::uint32_t first = 0;
        std::memcpy(&first, ip.bytes.data(), sizeof first);
        return ip.family == routing::Family::ipv4 ? key_of_ipv4(first)
                                                  : key_of_ipv6(ip.bytes.data());
    }

    [[nodiscard]] bool has(Key key) const noexcept { return find(key) != kNowhere; }

    // Without a free place near its own, the address stays out until one has expired.
    void add(Key key) noexcept {
        std::size_t place = find(key);
        for (std::size_t at = home_of(key); place == kNowhere && at < home_of(key) + kWindow;
             ++at) {
            Key held = 0;
            if (keys_[at].compare_exchange_strong(held, key) || held == key) {
                place = at;
            }
        }
        if (place != kNowhere) {
            ages_[place].store(0, std::memory_order_relaxed);
        }
    }

    // Removes the addresses that were not added during the last `rounds` calls. One thread only.
    void expire(std::uint16_t rounds) noexcept {
        for (std::size_t at = 0; at < keys_.size(); ++at) {
            if (keys_[at].load(std::memory_order_relaxed) != 0 && ++ages_[at] > rounds) {
                ages_[at] = 0;
                keys_[at] = 0;
            }
        }
    }

  private:
    static constexpr std::size_t kWindow = 32;  // places in which a key may lie
    static constexpr std::size_t kNowhere = ~std::size_t{0};

    [[nodiscard]] std::size_t home_of(Key key) const noexcept {
        return routing::mix(key ^ seed_) >> shift_;
    }

    [[nodiscard]] std::size_t find(Key key) const noexcept {
        for (std::size_t at = home_of(key), end = at + kWindow; at < end; ++at) {
            if (keys_[at].load(std::memory_order_relaxed) == key) [[likely]] {
                return at;
            }
        }
        return kNowhere;
    }

    std::uint64_t seed_;
    int shift_;
    std::vector<std::atomic<Key>> keys_;  // 0: free
    std::vector<std::atomic<std::uint16_t>> ages_;
};

}  // namespace posthaste::dataplane
