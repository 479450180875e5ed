// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/sockets/local_addresses.h"

#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

using routing::Family;
using routing::Mac;

namespace {

constexpr unsigned kSlotsTried = 8;
constexpr std::uint8_t kLocallyAdministered = 0x02;
// Offset of the IPv4 address or IPv6 hash in a synthetic MAC address. Byte 1 is the IP family.
constexpr std::size_t kValueAt = 2;

// MAC addresses that contain this hash are persisted across restarts, so the hash must never
// change.
std::uint32_t hash_of_local(const LocalAddress& local) noexcept {
    constexpr std::uint64_t kOdd = 0x9e37'79b9'7f4a'7c15;
    std::uint64_t hash = local.interface;
    for (const std::size_t at : {0U, 4U, 8U, 12U}) {
        hash =
            (hash ^ hash >> 32 ^ routing::outer::load<std::uint32_t>(&local.ip.bytes[at])) * kOdd;
    }
    return static_cast<std::uint32_t>(hash >> 32);
}

}  // namespace

LocalAddress LocalAddresses::Slot::read() const noexcept {
    LocalAddress local{{{}, Family::ipv6}, interface.load(std::memory_order_relaxed)};
    routing::outer::store(local.ip.bytes.data(), halves[0].load(std::memory_order_relaxed));
    routing::outer::store(&local.ip.bytes[8], halves[1].load(std::memory_order_relaxed));
    return local;
}

void LocalAddresses::Slot::write(const LocalAddress& local) noexcept {
    using routing::outer::load;
    halves[0].store(load<std::uint64_t>(local.ip.bytes.data()), std::memory_order_relaxed);
    halves[1].store(load<std::uint64_t>(&local.ip.bytes[8]), std::memory_order_relaxed);
    interface.store(local.interface, std::memory_order_relaxed);
}

std::optional<LocalAddress> LocalAddresses::find(std::uint32_t hash) const noexcept {
    for (unsigned step = 0; step < kSlotsTried; ++step) {
        const LocalAddress local = slots_[(hash + step) % kSlots].read();
        if (hash_of_local(local) == hash) {
            return local;
        }
    }
    return std::nullopt;
}

Mac LocalAddresses::mac_for(const LocalAddress& local) noexcept {
    auto value = routing::outer::load<std::uint32_t>(local.ip.bytes.data());
    if (local.ip.family == Family::ipv6) {
        value = hash_of_local(local);
        if (!find(value)) {
            unsigned step = 0;
            while (step + 1 < kSlotsTried && !slots_[(value + step) % kSlots].read().ip.is_any()) {
                ++step;
            }
            slots_[(value + step) % kSlots].write(local);
        }
    }
    Mac mac{{kLocallyAdministered, static_cast<std::uint8_t>(local.ip.family)}};
    routing::outer::store(&mac.bytes[kValueAt], value);
    return mac;
}

std::optional<LocalAddress> LocalAddresses::address_of(const Mac& mac) const noexcept {
    const auto value = routing::outer::load<std::uint32_t>(&mac.bytes[kValueAt]);
    const auto family = static_cast<Family>(mac.bytes[1]);
    if (mac.bytes[0] == kLocallyAdministered && family == Family::ipv4) {
        LocalAddress local{{{}, family}};
        routing::outer::store(local.ip.bytes.data(), value);
        return local;
    }
    const bool is_hash = mac.bytes[0] == kLocallyAdministered && family == Family::ipv6;
    return is_hash ? find(value) : std::nullopt;
}

}  // namespace posthaste::dataplane
