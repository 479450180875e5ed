// SPDX-License-Identifier: BSD-3-Clause
// Packs: several small messages in the payload of one frame (routing/agent-protocol.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "routing/frame/message.h"

namespace posthaste::routing {

// Whether the frame is a pack of messages to a capability, on its way to one provider's id or to
// all providers. Its addressing byte is invalid at routers that cannot search its records one by
// one.
[[nodiscard]] inline bool is_provider_pack(const WireHeader& header) noexcept {
    constexpr std::uint8_t kProviderPack = 0x80;
    constexpr std::uint16_t kPackedFlag = 32;
    constexpr auto kToAll = static_cast<std::uint8_t>(Addressing::capability_all);
    return (header.addressing_strategy | kToAll) == (kProviderPack | kToAll) &&
           (header.flags & kPackedFlag) != 0;
}

// Whether the frame repeats a message to all providers for one of them. Its addressing byte is
// invalid at routers that do not apply the policies of a capability to frames for an id.
[[nodiscard]] inline bool is_repetition_for_provider(const WireHeader& header) noexcept {
    constexpr std::uint8_t kToProvider = 0x80;
    constexpr std::uint16_t kPartFlag = 32'768;
    return header.addressing_strategy == kToProvider && (header.flags & kPartFlag) != 0;
}

// Takes the first record off `records`, and returns its data. Nothing: the record is cut short.
[[nodiscard]] inline std::optional<std::span<const std::uint8_t>> take_record(
    std::span<const std::uint8_t>& records) noexcept {
    constexpr std::size_t kLengthBytes = 2;
    constexpr std::size_t kOwnIdsBytes = 17;
    if (records.size() < kLengthBytes) {
        return std::nullopt;
    }
    const std::size_t head = kLengthBytes + ((records[0] & 0x80U) != 0 ? kOwnIdsBytes : 0);
    const std::size_t bytes = std::size_t{records[0] & 0x7fU} << 8 | records[1];
    if (head + bytes > records.size()) {
        return std::nullopt;
    }
    const auto data = records.subspan(head, bytes);
    records = records.subspan(head + bytes);
    return data;
}

}  // namespace posthaste::routing
