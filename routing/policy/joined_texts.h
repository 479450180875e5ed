// SPDX-License-Identifier: BSD-3-Clause
// JoinedTexts: copies of many payloads or records, for one call of Hyperscan. A call costs as much
// as scanning several hundred bytes.
//
// A separator without word characters follows each text. So a rule without anchors that matches a
// text also matches the whole. So does a rule with `^` or `$`, if the separators are line ends and
// it is compiled for several lines. The reverse is not true: a match may span texts. A joined scan
// therefore only proves that nothing matches, and single scans decide everything else.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "routing/frame/pack.h"

namespace posthaste::routing {

class JoinedTexts {
  public:
    using Bytes = std::span<const std::uint8_t>;

    // Texts and rule databases then fit the L1 cache together.
    static constexpr std::size_t kBytesPerScan = 12 << 10;

    // Longer texts are refused from now on.
    void clear(std::size_t text_bytes_max, bool as_lines = false) noexcept {
        separator_ = {static_cast<std::uint8_t>(as_lines ? '\n' : 0), '\n'};
        text_bytes_max_ = std::min(text_bytes_max, kBytesPerScan);
        size_ = text_bytes_ = 0;
    }

    // These two need !is_full(). False: nothing was added, and the payload needs single scans.
    [[nodiscard]] bool add(Bytes text) noexcept {
        if (text.size() > text_bytes_max_) {
            return false;
        }
        if (!text.empty()) {
            std::memcpy(&buffer_[size_], text.data(), text.size());
            std::memcpy(&buffer_[size_ + text.size()], separator_.data(), separator_.size());
            size_ += text.size() + separator_.size();
            text_bytes_ += text.size();
        }
        return true;
    }

    // Copies the batch as a whole, and overwrites the head of each record with separators.
    [[nodiscard]] bool add_records(Bytes batch) noexcept {
        if (batch.size() > kBytesPerScan) {
            return false;
        }
        std::uint8_t* at = std::ranges::copy(batch, &buffer_[size_]).out - batch.size();
        std::size_t text_bytes = 0;
        PackReader pack(batch);
        while (pack.next()) {
            if (pack.data().size() > text_bytes_max_) {
                return false;
            }
            std::memcpy(at, separator_.data(), separator_.size());
            if (!pack.own_ids().empty()) {
                std::memset(at + separator_.size(), '\n', PackReader::kOwnIdsBytes);
            }
            text_bytes += pack.is_filler() ? 0 : pack.data().size();
            at += pack.bytes().size();
        }
        if (!pack.ok()) {
            return false;
        }
        std::memcpy(at, separator_.data(), separator_.size());
        size_ += batch.size() + separator_.size();
        text_bytes_ += text_bytes;
        return true;
    }

    [[nodiscard]] bool is_full() const noexcept { return size_ >= kBytesPerScan; }

    [[nodiscard]] Bytes bytes() const noexcept { return {buffer_.data(), size_}; }

    // Without the separators.
    [[nodiscard]] std::size_t text_bytes() const noexcept { return text_bytes_; }

  private:
    // `.*` does not span it, nor does `\s*` if it has a zero. A record's length is as long.
    std::array<std::uint8_t, PackReader::kLengthBytes> separator_{};
    std::size_t text_bytes_max_ = 0;
    std::size_t size_ = 0;
    std::size_t text_bytes_ = 0;
    std::array<std::uint8_t, 2 * kBytesPerScan + PackReader::kLengthBytes> buffer_{};
};

}  // namespace posthaste::routing
