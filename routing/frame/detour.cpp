// SPDX-License-Identifier: BSD-3-Clause
#include "routing/frame/detour.h"

#include "routing/base/mix.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::routing {

namespace {

void set_type_and_length(std::uint8_t* message, Type type, std::uint16_t length) noexcept {
    using outer::load;
    const auto words = [message] {
        return std::uint64_t{load<std::uint16_t>(message + offsetof(WireHeader, version_length))} +
               load<std::uint16_t>(message + offsetof(WireHeader, payload_length));
    };
    const std::uint64_t before = words();
    message[offsetof(WireHeader, type)] = static_cast<std::uint8_t>(type);
    outer::store_be16(message + offsetof(WireHeader, payload_length), length);
    std::uint8_t* const field = message - outer::kUdpBytes + outer::kUdpChecksum;
    if (const auto checksum = load<std::uint16_t>(field); checksum != 0) {
        // RFC 1624, equation 3. A multiple of 0xffff keeps the difference above 0.
        const std::uint64_t sum =
            static_cast<std::uint16_t>(~checksum) + words() + 2 * std::uint64_t{0xffff} - before;
        outer::store(field, outer::udp_checksum_of(sum));
    }
}

bool has_type(const std::uint8_t* message, Type type) noexcept {
    return message[offsetof(WireHeader, type)] == static_cast<std::uint8_t>(type);
}

}  // namespace

std::uint16_t detour_label(std::uint16_t router, std::string_view name) noexcept {
    std::uint64_t hash = kMixStep;
    for (const char letter : name) {
        hash = mix(hash + static_cast<std::uint8_t>(letter));
    }
    return static_cast<std::uint16_t>(hash % 63 << 10 | router);
}

void mark_for_detour(std::uint8_t* message, std::uint16_t label) noexcept {
    set_type_and_length(
        message, has_type(message, Type::error) ? Type::detour_error : Type::detour_message, label);
}

std::uint16_t remove_detour_mark(std::uint8_t* message, std::uint16_t payload_bytes) noexcept {
    const std::uint16_t label = outer::load_be16(message + offsetof(WireHeader, payload_length));
    set_type_and_length(message,
                        has_type(message, Type::detour_error) ? Type::error : Type::message,
                        payload_bytes);
    return label;
}

}  // namespace posthaste::routing
