// SPDX-License-Identifier: BSD-3-Clause
// FragmentPlace: what TLV 2 says of a frame. Any thread.
#pragma once

#include <cstdint>
#include <span>

#include "routing/base/big_endian.h"
#include "routing/frame/message.h"

namespace posthaste::routing {

struct FragmentPlace {
    // The header is valid, and its TLVs lie behind it.
    explicit FragmentPlace(const WireHeader& header) noexcept {
        if ((header.flags & flag::fragment) == 0) {
            return;
        }
        const std::span all(reinterpret_cast<const std::uint8_t*>(&header), header.header_bytes());
        std::span<const std::uint8_t> value;
        for (TlvReader tlvs(all.subspan(kHeaderBytesMin)); tlvs.next();) {
            if (tlvs.type() == static_cast<std::uint8_t>(Tlv::fragment)) {
                is_ambiguous |= !value.empty() || tlvs.value().size() != 2 * sizeof count;
                value = tlvs.value();
            }
        }
        if (!is_ambiguous && !value.empty() && read_u16(value, 2) > 1 &&
            read_u16(value, 0) < read_u16(value, 2)) {
            index = read_u16(value, 0);
            count = read_u16(value, 2);
        }
    }

    // Whether the frame is one of several fragments, beyond doubt.
    [[nodiscard]] bool is_of_long_message() const noexcept { return count != 0; }

    std::uint16_t index = 0;
    std::uint16_t count = 0;
    bool is_ambiguous = false;  // receivers may read the TLVs in different ways
};

}  // namespace posthaste::routing
