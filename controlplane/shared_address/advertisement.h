// SPDX-License-Identifier: BSD-3-Clause
// Reads and writes advertisements of VRRP version 3 over IPv4 (RFC 5798, section 5).
//
// Pure functions. parse_advertisement() accepts any bytes and reads nothing outside the frame.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <tl/expected.hpp>
#include <vector>

#include "controlplane/config/port_addresses.h"
#include "controlplane/neighbours/neighbour_frames.h"
#include "routing/base/address.h"

namespace posthaste::controlplane {

struct Advertisement {
    routing::IpAddress source;
    std::uint8_t id = 0;  // VRID
    std::uint8_t priority = 0;
    std::uint32_t interval_ms = 0;              // sent in steps of 10 ms
    std::vector<routing::IpAddress> addresses;  // shared ones

    friend bool operator==(const Advertisement&, const Advertisement&) = default;
};

// `link.mac` should be that of the shared address, so that switches learn where it is.
[[nodiscard]] FrameBytes make_advertisement(const LinkSide& link, const Advertisement& content);

// Whether the frame has an IPv4 datagram of protocol 112.
[[nodiscard]] bool is_vrrp(std::span<const std::uint8_t> frame) noexcept;
// The error says what is wrong, for the log.
[[nodiscard]] tl::expected<Advertisement, std::string_view> parse_advertisement(
    std::span<const std::uint8_t> frame);

}  // namespace posthaste::controlplane
