// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/cookies.h"

#include <algorithm>

#include "routing/base/mix.h"

namespace posthaste::controlplane {

namespace {

constexpr unsigned kSerialsPerMsBits = 16;
constexpr std::size_t kUsedPlacesMin = 1U << 17;
constexpr std::size_t kUsedPlacesMax = 1U << 20;
constexpr std::size_t kSerialBytes = 8;

}  // namespace

Cookies::Cookies(const routing::Bytes32& secret, std::size_t agents_max)
    : mac_(secret), used_(std::clamp(agents_max, kUsedPlacesMin, kUsedPlacesMax)) {}

routing::Bytes32 Cookies::mac_of(const ControlRequest& request, routing::ByteView serial) {
    const routing::Endpoint& from = request.from;
    return mac_.of({serial,
                    request.header.source.bytes,
                    routing::Be16(from.port).bytes,
                    routing::Be16(from.udp_port).bytes,
                    from.mac.bytes,
                    std::span(from.ip.bytes).first(from.ip.size())});
}

std::array<std::uint64_t*, 2> Cookies::last_used(const ControlRequest& request) {
    const routing::Endpoint& from = request.from;
    const std::uint64_t id = hash_.hash(request.header.source);
    const std::uint64_t ports = std::uint64_t{from.port} << 16 | from.udp_port;
    const std::uint64_t both = routing::mix(routing::mix(id + ports) + hash_.hash({from.ip.bytes}));
    return {&used_[id % used_.size()], &used_[both % used_.size()]};
}

std::array<std::uint8_t, kCookieBytes> Cookies::issue(const ControlRequest& request,
                                                      std::uint64_t now_ms) {
    serial_ = std::max(serial_ + 1, now_ms << kSerialsPerMsBits);
    const routing::Be64 serial(serial_);
    std::array<std::uint8_t, kCookieBytes> cookie;
    std::ranges::copy(serial.bytes, cookie.begin());
    std::copy_n(mac_of(request, serial.bytes).begin(),
                kCookieBytes - kSerialBytes,
                cookie.begin() + kSerialBytes);
    return cookie;
}

std::uint64_t Cookies::check(const ControlRequest& request, std::uint64_t now_ms) {
    if (request.cookie.empty()) {
        return 0;
    }
    routing::Be64 wire;
    std::copy_n(request.cookie.begin(), kSerialBytes, wire.bytes.begin());
    const std::uint64_t serial = wire;
    const auto [of_id, of_endpoint] = last_used(request);
    const bool valid =
        (serial >> kSerialsPerMsBits) + kValidMs >= now_ms &&
        serial > std::max(*of_id, *of_endpoint) &&
        routing::begins_with_tag(mac_of(request, wire.bytes), request.cookie.subspan(kSerialBytes));
    return valid ? serial : 0;
}

void Cookies::spend(const ControlRequest& request, bool accepted) {
    if (request.cookie_serial != 0) {
        *last_used(request)[accepted ? 0 : 1] = request.cookie_serial;
    }
}

}  // namespace posthaste::controlplane
