// SPDX-License-Identifier: BSD-3-Clause
// ErrorText: a short text for the sender of a dropped frame that says how to correct it. It is the
// payload of the error frame. At most 128 bytes.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "dataplane/burst/burst.h"

namespace posthaste::dataplane {

class ErrorText {
  public:
    // For a dropped lane that will be answered. The text is left out if the error would be longer
    // than the frame was.
    ErrorText(const Burst& burst, unsigned lane) noexcept;

    // The text, and for too-large the limit as a number. Nothing if the error code is enough.
    [[nodiscard]] std::span<const std::uint8_t> tlvs() const noexcept {
        return std::span(bytes_).first(size_);
    }

    // Whether the id is registered by another sender.
    [[nodiscard]] bool says_taken() const noexcept { return says_taken_; }

  private:
    bool says_taken_ = false;
    std::array<std::uint8_t, 128> bytes_;
    std::size_t size_ = 0;
};

}  // namespace posthaste::dataplane
