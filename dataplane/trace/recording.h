// SPDX-License-Identifier: BSD-3-Clause
// Recording: the filter of one trace or capture, and the rings with its frames.
//
// The control thread creates it, publishes it in the ForwardingState, and reads it. Each writing
// thread has a ring of its own: a worker's index is its id, and the control thread has the last
// one. A ring holds copies, never mbufs. A writer does not wait: if its ring is full, the frame
// counts as lost.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "dataplane/trace/frame_filter.h"
#include "dataplane/trace/frame_record.h"
#include "routing/base/token_bucket.h"

namespace posthaste::dataplane {

inline constexpr unsigned kRecordingsMax = 8;  // most traces and captures active at once

struct RecordingOptions {
    FrameFilter filter{};
    unsigned workers = 1;
    std::int64_t count = INT64_MAX;  // frames to record, in total over all threads
    std::uint32_t frame_bytes = 0;   // most bytes copied from each frame
    std::uint32_t slots = 1'024;     // capacity of each ring, in frames
    std::uint32_t rate = 0;          // most frames per second from each thread; 0: no limit
    bool through_stages = false;     // recorded frames bypass the fast path
    bool sent = false;               // also records frames as they leave
};

// A frame to be copied: its first bytes, and further segments if it has any.
struct FrameSegments {
    std::span<const std::uint8_t> first;
    const rte_mbuf* next = nullptr;

    [[nodiscard]] static FrameSegments of(const rte_mbuf& frame) noexcept;
};

// A recorded frame as the reader sees it; valid until Recording::pop().
struct RecordedFrame {
    const FrameRecord* record = nullptr;
    std::span<const std::uint8_t> bytes;
    unsigned writer = 0;
};

class Recording {
  public:
    explicit Recording(const RecordingOptions& options)
        : options_(options), rings_(options.workers + 1), left_(options.count) {
        for (Ring& ring : rings_) {
            ring.records.resize(options.slots);
            ring.bytes.resize(std::size_t{options.slots} * options.frame_bytes);
            ring.rate.set_rate(options.rate);
        }
    }

    [[nodiscard]] const RecordingOptions& options() const noexcept { return options_; }

    // False once options().count frames have been recorded. Any thread may call it.
    [[nodiscard]] bool is_open() const noexcept {
        return left_.load(std::memory_order_relaxed) > 0;
    }

    // For writers: copies the frame and `record`, and sets time and length. The writer may change
    // the returned record until commit(), which publishes it to the reader. Null: not recorded.
    FrameRecord* add(unsigned writer,
                     const FrameSegments& frame,
                     const FrameRecord& record,
                     std::uint32_t now_ms) noexcept;
    // Calls add() for a frame whose verdict is known, if it matches the filter.
    void add_if_matching(unsigned writer,
                         const FrameSegments& frame,
                         const FrameRecord& record,
                         std::uint32_t now_ms) noexcept;
    void commit(unsigned writer) noexcept;

    // For the reader: returns the oldest committed frame of all rings.
    [[nodiscard]] std::optional<RecordedFrame> front() const noexcept;
    void pop(const RecordedFrame& frame) noexcept;
    // Number of frames that matched the filter but were not recorded, because their ring was full
    // or options().rate was exceeded.
    [[nodiscard]] std::uint64_t lost() const noexcept;

  private:
    struct Ring {
        std::vector<FrameRecord> records;
        std::vector<std::uint8_t> bytes;
        routing::TokenBucket rate;
        Counter lost;
        std::uint64_t added = 0;
        std::atomic<std::uint64_t> committed{0};
        alignas(64) std::atomic<std::uint64_t> popped{0};
    };

    const RecordingOptions options_;
    std::vector<Ring> rings_;
    alignas(64) std::atomic<std::int64_t> left_;
};

// TSC cycles since the frame was recorded.
[[nodiscard]] std::uint64_t age_of(const FrameRecord& record) noexcept;

}  // namespace posthaste::dataplane
