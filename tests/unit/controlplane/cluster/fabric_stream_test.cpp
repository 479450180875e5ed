// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/fabric_stream.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>

namespace posthaste::controlplane {
namespace {

struct FabricPathFaults {
    unsigned loss_percent = 0;
    unsigned jitter_ms = 0;
    unsigned copies = 1;
    std::size_t bytes_max = FabricStream::kSegmentBytes;
};

// Sends 100 kB in each direction, for at most 120 s of virtual time.
bool fabric_stream_delivers(const FabricPathFaults& faults) {
    std::mt19937 random(faults.loss_percent);
    std::vector<std::uint8_t> bytes(100'000);
    std::ranges::generate(bytes, [&random] { return static_cast<std::uint8_t>(random()); });
    std::array<FabricStream, 2> ends;
    std::array<std::span<const std::uint8_t>, 2> unsent{bytes, bytes};
    std::array<std::vector<std::uint8_t>, 2> received;
    std::array<std::multimap<std::uint64_t, FabricSegment>, 2> arriving;
    for (std::uint64_t now_ms = 0; now_ms < 120'000; now_ms += 5) {
        for (std::size_t end = 0; end < 2; ++end) {
            auto& queue = arriving[end];
            for (; !queue.empty() && queue.begin()->first <= now_ms; queue.erase(queue.begin())) {
                const auto ordered = ends[end].receive(queue.begin()->second, now_ms);
                received[end].insert(received[end].end(), ordered.begin(), ordered.end());
            }
            const std::size_t count = std::min(unsent[end].size(), ends[end].room());
            ends[end].write(unsent[end].first(count));
            unsent[end] = unsent[end].subspan(count);
            while (const auto segment = ends[end].next(now_ms)) {
                for (unsigned copy = 0; copy < faults.copies; ++copy) {
                    if (random() % 100 >= faults.loss_percent &&
                        segment->data.size() <= faults.bytes_max) {
                        arriving[1 - end].emplace(now_ms + random() % (faults.jitter_ms + 1),
                                                  *segment);
                    }
                }
            }
        }
    }
    return received[0] == bytes && received[1] == bytes;
}

TEST(fabric_stream, delivers_in_order_despite_loss_reordering_and_duplicates) {
    EXPECT_TRUE(fabric_stream_delivers({}));
    EXPECT_TRUE(fabric_stream_delivers({.loss_percent = 30}));
    EXPECT_TRUE(fabric_stream_delivers({.loss_percent = 20, .jitter_ms = 300, .copies = 2}));
}

TEST(fabric_stream, falls_back_to_small_segments) {
    EXPECT_TRUE(fabric_stream_delivers({.bytes_max = FabricStream::kSmallSegmentBytes}));
}

TEST(fabric_stream, ignores_acks_and_data_outside_its_window) {
    FabricStream stream;
    const FabricSegment wrong{.offset = UINT64_MAX, .acknowledged = 1, .data = {1, 2}};
    EXPECT_TRUE(stream.receive(wrong, 0).empty());
    EXPECT_EQ(stream.bytes_delivered(), 0U);
    EXPECT_FALSE(stream.next(0).has_value());
}

}  // namespace
}  // namespace posthaste::controlplane
