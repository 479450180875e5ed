// SPDX-License-Identifier: BSD-3-Clause
// Offsets of the fields in the outer headers, and unaligned loads and stores for them.
//
// Nothing here checks bounds: the caller must.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>

#include "routing/frame/frame.h"

namespace posthaste::routing::outer {

static_assert(std::endian::native == std::endian::little);

inline constexpr std::uint32_t kEthernetBytes = 14;
inline constexpr std::uint32_t kTagBytes = 4;
inline constexpr std::uint32_t kIpv4Bytes = 20;  // without options
inline constexpr std::uint32_t kIpv6Bytes = 40;
inline constexpr std::uint32_t kUdpBytes = 8;
inline constexpr std::uint32_t kArpBytes = 28;  // Ethernet and IPv4
// type, code, checksum, and four bytes that depend on the type
inline constexpr std::uint32_t kIcmpBytesMin = 8;

inline constexpr std::uint32_t kMacSource = 6;  // offset from the start of the frame
inline constexpr std::uint32_t kEthertype = 12;
inline constexpr std::uint32_t kIpv4Source = 12;  // offset from the IP header
inline constexpr std::uint32_t kIpv4Destination = 16;
inline constexpr std::uint32_t kIpv6Source = 8;
inline constexpr std::uint32_t kIpv6Destination = 24;
inline constexpr std::uint32_t kUdpSource = 0;  // offset from the UDP header
inline constexpr std::uint32_t kUdpDestination = 2;
inline constexpr std::uint32_t kUdpLength = 4;
inline constexpr std::uint32_t kUdpChecksum = 6;

inline constexpr std::uint16_t kEthertypeIpv4 = 0x0800;
inline constexpr std::uint16_t kEthertypeArp = 0x0806;
inline constexpr std::uint16_t kEthertypeTag = 0x8100;
inline constexpr std::uint16_t kEthertypeIpv6 = 0x86dd;

inline constexpr std::uint8_t kProtocolIcmp = 1;
inline constexpr std::uint8_t kProtocolUdp = 17;
inline constexpr std::uint8_t kProtocolIcmpv6 = 58;

// Loads an integer in memory order.
template <typename T>
[[nodiscard]] inline T load(const std::uint8_t* at) noexcept {
    T value;
    std::memcpy(&value, at, sizeof value);
    return value;
}

template <typename T>
inline void store(std::uint8_t* at, T value) noexcept {
    std::memcpy(at, &value, sizeof value);
}

[[nodiscard]] inline std::uint16_t load_be16(const std::uint8_t* at) noexcept {
    return std::byteswap(load<std::uint16_t>(at));
}

inline void store_be16(std::uint8_t* at, std::uint32_t value) noexcept {
    store(at, std::byteswap(static_cast<std::uint16_t>(value)));
}

// Ones-complement sums here are in memory order, which gives the right result without byte swaps
// (RFC 1071, 2.B). Wider words can be added as they are, since 2^16 = 1 modulo 0xffff.
[[nodiscard]] inline std::uint64_t halves(std::uint64_t word) noexcept {
    return (word & 0xffffffffU) + (word >> 32);
}

// With end-around carry: 2^64 = 1 modulo 0xffff.
[[nodiscard]] inline std::uint64_t add_words(std::uint64_t a, std::uint64_t b) noexcept {
    const std::uint64_t sum = a + b;
    return sum + (sum < b ? 1 : 0);
}

// Folds a sum to 16 bits with end-around carry: 64 to 32 bits, then both halves in one addition.
[[nodiscard]] inline std::uint16_t fold(std::uint64_t sum) noexcept {
    const auto high = static_cast<std::uint32_t>(sum >> 32);
    std::uint32_t half = static_cast<std::uint32_t>(sum) + high;
    half += half < high ? 1 : 0;
    half += std::rotl(half, 16);
    return static_cast<std::uint16_t>(half >> 16);
}

// Sum of both IP addresses, which are adjacent in IPv4 and IPv6.
[[nodiscard]] inline std::uint64_t address_pair_sum(const std::uint8_t* l3,
                                                    Family family) noexcept {
    if (family == Family::ipv4) {
        return halves(load<std::uint64_t>(l3 + kIpv4Source));
    }
    const std::uint8_t* const at = l3 + kIpv6Source;
    return halves(load<std::uint64_t>(at)) + halves(load<std::uint64_t>(at + 8)) +
           halves(load<std::uint64_t>(at + 16)) + halves(load<std::uint64_t>(at + 24));
}

// Length and protocol of the pseudo header. The sum is the same for IPv4 and IPv6.
[[nodiscard]] inline std::uint64_t pseudo_tail_sum(std::uint16_t udp_bytes) noexcept {
    return std::uint64_t{std::byteswap(udp_bytes)} + (std::uint64_t{kProtocolUdp} << 8);
}

// A UDP checksum of zero is sent as all ones, since zero means that there is none.
[[nodiscard]] inline std::uint16_t udp_checksum_of(std::uint64_t sum) noexcept {
    const auto checksum = static_cast<std::uint16_t>(~fold(sum));
    return checksum == 0 ? std::uint16_t{0xffff} : checksum;
}

// False for 0/8, 127/8, multicast and reserved addresses.
[[nodiscard]] inline bool is_ipv4_host(const std::uint8_t* at) noexcept {
    return at[0] != 0 && at[0] != 127 && at[0] < 224;
}

// False for multicast and for ::/80, which contains the unspecified, loopback and IPv4-mapped
// addresses.
[[nodiscard]] inline bool is_ipv6_host(const std::uint8_t* at) noexcept {
    return at[0] != 0xff && (load<std::uint64_t>(at) | load<std::uint16_t>(at + 8)) != 0;
}

[[nodiscard]] inline bool same_mac(const std::uint8_t* at, const Mac& mac) noexcept {
    const std::uint8_t* const known = mac.bytes.data();
    return load<std::uint32_t>(at) == load<std::uint32_t>(known) &&
           load<std::uint16_t>(at + 4) == load<std::uint16_t>(known + 4);
}

// Whether the IP header, which is of `family`, has this source address.
[[nodiscard]] inline bool has_source(const std::uint8_t* l3,
                                     Family family,
                                     const IpAddress& ip) noexcept {
    const std::uint8_t* const known = ip.bytes.data();
    if (ip.family != family) {
        return false;
    }
    if (family == Family::ipv4) {
        return load<std::uint32_t>(l3 + kIpv4Source) == load<std::uint32_t>(known);
    }
    return ((load<std::uint64_t>(l3 + kIpv6Source) ^ load<std::uint64_t>(known)) |
            (load<std::uint64_t>(l3 + kIpv6Source + 8) ^ load<std::uint64_t>(known + 8))) == 0;
}

// Sum over bytes in memory order, not folded; at most 2^32 bytes.
[[nodiscard]] std::uint64_t memory_sum(const std::uint8_t* bytes, std::size_t count) noexcept;

// A traffic class is the DSCP in six bits, then ECN in two. IPv4 calls it type of service.
inline constexpr std::uint8_t kDscpBits = 0xfc;
inline constexpr std::uint8_t kNetworkControl = 0xc0;  // CS6: RFC 4594, section 3.2

[[nodiscard]] inline std::uint8_t traffic_class_of(const std::uint8_t* l3, Family family) noexcept {
    return family == Family::ipv4 ? l3[1] : static_cast<std::uint8_t>(load_be16(l3) >> 4);
}

// The first two bytes of an IPv6 header without a flow label, in memory order.
[[nodiscard]] inline std::uint16_t ipv6_start(std::uint8_t traffic_class) noexcept {
    return std::byteswap(static_cast<std::uint16_t>(0x6000 | traffic_class << 4));
}

// Writes an IPv4 header without options, or an IPv6 header without extensions, around
// `udp_bytes` bytes of UDP.
void write_ipv4(std::uint8_t* l3,
                const std::uint8_t* source,
                const std::uint8_t* destination,
                std::uint32_t udp_bytes,
                std::uint8_t traffic_class = 0) noexcept;
void write_ipv6(std::uint8_t* l3,
                const std::uint8_t* source,
                const std::uint8_t* destination,
                std::uint32_t udp_bytes,
                std::uint8_t traffic_class = 0) noexcept;

}  // namespace posthaste::routing::outer
