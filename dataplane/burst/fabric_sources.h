// SPDX-License-Identifier: BSD-3-Clause
// FabricSources: the source IP addresses from which fabric ports (those that face other routers)
// accept frames. Lock-free, for any thread.
//
// A path test is a probe between two routers. A worker adds an address when a test or reply from
// that address proves that its sender belongs to the cluster. A router can therefore send messages
// as soon as its test is answered. The control thread adds the addresses that need no proof, and
// expires all entries.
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

    // Both functions take the address in network byte order.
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

    // Adds the address, or resets its age. Does nothing if all kWindow hash table slots that may
    // hold the address are taken by other addresses.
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

    // Removes the addresses for which add() was not called during the last `rounds` calls of
    // expire(). Only one thread may call expire().
    void expire(std::uint16_t rounds) noexcept {
        for (std::size_t at = 0; at < keys_.size(); ++at) {
            if (keys_[at].load(std::memory_order_relaxed) != 0 && ++ages_[at] > rounds) {
                ages_[at] = 0;
                keys_[at] = 0;
            }
        }
    }

  private:
    // Number of consecutive hash table slots that are searched for a key, starting at home_of().
    static constexpr std::size_t kWindow = 32;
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
    std::vector<std::atomic<Key>> keys_;  // 0: free slot
    std::vector<std::atomic<std::uint16_t>> ages_;
};

}  // namespace posthaste::dataplane
