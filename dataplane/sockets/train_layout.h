// SPDX-License-Identifier: BSD-3-Clause
// TrainLayout: arranges the frames for one peer into the datagrams of a GSO batch (train). All
// datagrams but the last must have the same length, so shorter ones are padded. See "Shared
// datagrams" in routing/wire-format.md for the rules.
#pragma once

#include <algorithm>
#include <cstdint>

namespace posthaste::dataplane {

class TrainLayout {
  public:
    enum class Sharing : std::uint8_t { none, little_padding, any_padding };
    enum class Place : std::uint8_t { none, same_datagram, next_datagram };

    static constexpr std::uint32_t kEthernetMtu = 1'500;

    TrainLayout() = default;

    // Starts with one frame of `bytes` bytes. Without GSO, there is only one datagram.
    TrainLayout(std::uint32_t bytes, Sharing sharing, bool has_gso) noexcept
        : sharing_(sharing),
          has_gso_(has_gso),
          room_(std::max(bytes, kFitsAnyPath)),
          segment_(bytes),
          last_(bytes) {}

    [[nodiscard]] Place add(std::uint32_t bytes) noexcept {
        const bool joins = shares() && last_ + bytes <= room_;
        TrainLayout grown = *this;
        grown.room_ = std::max(room_, bytes);
        grown.before_last_ += joins ? 0 : last_;
        grown.last_ = joins ? last_ + bytes : bytes;
        grown.segment_ = std::max(segment_, grown.last_);
        grown.datagrams_ += joins ? 0 : 1;
        ++grown.frames_;
        if (bytes == 0 || !grown.is_allowed(padding())) {
            return Place::none;
        }
        *this = grown;
        return joins ? Place::same_datagram : Place::next_datagram;
    }

    [[nodiscard]] bool shares() const noexcept { return sharing_ != Sharing::none; }

    [[nodiscard]] std::uint32_t frames() const noexcept { return frames_; }

    [[nodiscard]] std::uint32_t datagrams() const noexcept { return datagrams_; }

    [[nodiscard]] std::uint32_t segment_bytes() const noexcept { return segment_; }

    // Total length of the datagrams, including padding.
    [[nodiscard]] std::uint32_t bytes() const noexcept {
        return (datagrams_ - 1) * segment_ + last_;
    }

  private:
    static constexpr std::uint32_t kFitsAnyPath = 548;  // UDP payload of a 576-byte IPv4 packet
    static constexpr std::uint32_t kBytesMax = 65'507;  // the largest UDP payload
    static constexpr std::uint32_t kDatagramsMax = 64;  // UDP_MAX_SEGMENTS before Linux 6.9
    // Size of the Ethernet, IPv4 and UDP headers, which a frame saves by joining another's
    // datagram.
    static constexpr std::uint32_t kOuterBytes = 42;
    // Sharing::little_padding allows padding of 1/16 of the frames' bytes, plus the header bytes
    // that they save by sharing datagrams.
    static constexpr std::uint32_t kPaddingShare = 16;
    // The most padding, in bytes, that one frame may add to a batch of datagrams above
    // kEthernetMtu.
    static constexpr std::uint32_t kJumboPaddingMax = 4'096;

    [[nodiscard]] std::uint32_t padding() const noexcept { return bytes() - before_last_ - last_; }

    [[nodiscard]] bool is_allowed(std::uint32_t padding_before) const noexcept {
        const std::uint32_t useful = before_last_ + last_;
        const std::uint32_t little =
            shares() ? useful / kPaddingShare + (frames_ - datagrams_) * kOuterBytes : 0;
        const bool is_cheap =
            segment_ <= kEthernetMtu || padding() - padding_before <= kJumboPaddingMax;
        return datagrams_ <= (has_gso_ ? kDatagramsMax : 1) && bytes() <= kBytesMax &&
               ((sharing_ == Sharing::any_padding && is_cheap) || padding() <= little);
    }

    Sharing sharing_ = Sharing::none;
    bool has_gso_ = false;
    // Size limit of a datagram: the length of the batch's longest frame, or kFitsAnyPath if that is
    // more. Every datagram thus fits a path that this frame fits, so the path MTU need not be
    // known.
    std::uint32_t room_ = 0;
    std::uint32_t segment_ = 0;      // length of the longest datagram
    std::uint32_t before_last_ = 0;  // frame bytes in all datagrams but the last
    std::uint32_t last_ = 0;
    std::uint32_t datagrams_ = 1;
    std::uint32_t frames_ = 1;
};

}  // namespace posthaste::dataplane
