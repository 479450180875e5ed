// SPDX-License-Identifier: BSD-3-Clause
#include "routing/frame/message.h"

#include <algorithm>

namespace posthaste::routing {

void TlvWriter::put(Tlv type, std::span<const std::uint8_t> value) noexcept {
    if (value.size() > 255 || buffer_.size() - used_ < kTlvHeadBytes + value.size()) {
        ok_ = false;
        return;
    }
    buffer_[used_] = static_cast<std::uint8_t>(type);
    buffer_[used_ + 1] = static_cast<std::uint8_t>(value.size());
    std::ranges::copy(value, buffer_.begin() + static_cast<std::ptrdiff_t>(used_ + kTlvHeadBytes));
    used_ += kTlvHeadBytes + value.size();
}

void TlvWriter::put(Tlv type, std::string_view value) noexcept {
    put(type, std::span(reinterpret_cast<const std::uint8_t*>(value.data()), value.size()));
}

void TlvWriter::put_u8(Tlv type, std::uint8_t value) noexcept {
    put(type, std::span<const std::uint8_t>(&value, 1));
}

void TlvWriter::put_u32(Tlv type, std::uint32_t value) noexcept {
    const Be32 wire(value);
    put(type, std::span<const std::uint8_t>(wire.bytes));
}

}  // namespace posthaste::routing
