// SPDX-License-Identifier: BSD-3-Clause
// GapLimit: keeps the sender of a stream from causing more gaps than ngtcp2 bears.
//
// A gap has at least one frame that is not acknowledged, and one behind it that has arrived. So
// there are few gaps while few frames follow the first missing byte, or while few are in flight.
// Lost frames count as in flight, since ngtcp2 repeats them before it takes new bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "tools/link/quic/ngtcp2_versions.h"

namespace posthaste::link {

class GapLimit {
  public:
    // A frame has left with so many new bytes.
    void sent(std::size_t bytes) {
        end_ += bytes;
        if (++frames_ % kFramesPerMark == 0) {
            marks_.push_back(end_);
        }
    }

    // So many further bytes have arrived without a gap.
    void acknowledged(std::size_t bytes) {
        begin_ += bytes;
        while (!marks_.empty() && marks_.front() <= begin_) {
            marks_.pop_front();
            frames_ -= kFramesPerMark;
        }
    }

    // `bytes_in_flight()` counts for the whole connection.
    [[nodiscard]] bool allows_frame(const auto& bytes_in_flight) const {
        return frames_ < 2 * kGaps || bytes_in_flight() < kGaps * ((end_ - begin_) / frames_);
    }

  private:
    static constexpr std::size_t kFramesPerMark = 16;
    static constexpr std::size_t kGaps = ng::kGapsMax - 40;  // a repetition may divide a frame

    std::deque<std::uint64_t> marks_;  // offsets in the stream
    std::size_t frames_ = 0;           // since the last mark that is acknowledged
    std::uint64_t begin_ = 0;
    std::uint64_t end_ = 0;
};

}  // namespace posthaste::link
