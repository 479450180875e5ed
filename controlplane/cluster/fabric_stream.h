// SPDX-License-Identifier: BSD-3-Clause
// FabricStream: one end of a reliable byte stream over datagrams. Control thread only; pure.
//
// ACKs are cumulative. After a timeout the sender resumes at the first unacknowledged byte, with
// slow start. It buffers at most kWindowBytes to send, and kEarlyMax segments that arrived early.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

namespace posthaste::controlplane {

struct FabricSegment {
    std::uint64_t offset = 0;
    std::uint64_t acknowledged = 0;
    std::uint32_t sent_ms = 0;
    std::uint32_t echoed_ms = 0;  // sent_ms of the last data received
    std::vector<std::uint8_t> data{};
};

class FabricStream {
  public:
    static constexpr std::size_t kWindowBytes = 32'768;
    static constexpr std::size_t kSegmentBytes = 1'024;     // fits an MTU of 1,280 bytes
    static constexpr std::size_t kSmallSegmentBytes = 384;  // fits one of 576 bytes
    static constexpr std::size_t kEarlyMax = 96;

    [[nodiscard]] std::size_t room() const noexcept { return kWindowBytes - unacked_.size(); }

    // In both directions.
    [[nodiscard]] std::uint64_t bytes_delivered() const noexcept { return acked_ + received_; }

    // Takes at most room() bytes.
    void write(std::span<const std::uint8_t> bytes);
    // The next segment to send, if one is due.
    [[nodiscard]] std::optional<FabricSegment> next(std::uint64_t now_ms);
    // Returns the bytes that are now in order.
    [[nodiscard]] std::vector<std::uint8_t> receive(FabricSegment segment, std::uint64_t now_ms);

  private:
    void take_ack(const FabricSegment& segment, std::uint64_t now_ms);
    [[nodiscard]] std::uint64_t timeout_ms() const noexcept;

    std::vector<std::uint8_t> unacked_;
    std::uint64_t acked_ = 0;
    std::size_t in_flight_ = 0;
    std::size_t window_ = 4 * kSegmentBytes;
    std::size_t segment_bytes_ = kSegmentBytes;
    std::uint64_t rtt_ms_ = 20;
    std::uint64_t timer_started_ms_ = 0;
    unsigned timeouts_ = 0;  // consecutive

    std::uint64_t received_ = 0;
    std::map<std::uint64_t, std::vector<std::uint8_t>> early_;  // by offset
    std::uint32_t echo_ms_ = 0;
    bool owes_ack_ = false;
};

}  // namespace posthaste::controlplane
