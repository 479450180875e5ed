// SPDX-License-Identifier: BSD-3-Clause
// ErrorText: the payload of an error frame, a short text that tells the sender how to correct the
// dropped frame. At most 128 bytes.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "dataplane/burst/burst.h"
#include "routing/frame/answer_flags.h"

namespace posthaste::dataplane {

class ErrorText {
  public:
    // Builds the error payload for the dropped frame at index `lane`. The text is left out if it
    // would make the error frame longer than the dropped frame.
    ErrorText(const Burst& burst, unsigned lane, routing::Missing missing = {}) noexcept;

    // TLVs with the text and, for Drop::too_large, the size limit. Empty if the error code is
    // enough.
    [[nodiscard]] std::span<const std::uint8_t> tlvs() const noexcept {
        return std::span(bytes_).first(size_);
    }

    // Whether the error says that the source id is registered by another sender.
    [[nodiscard]] bool says_taken() const noexcept { return says_taken_; }

  private:
    bool says_taken_ = false;
    std::array<std::uint8_t, 128> bytes_;
    std::size_t size_ = 0;
};

}  // namespace posthaste::dataplane
