// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/trace/recording.h"

#include <gtest/gtest.h>

#include <thread>

namespace posthaste::dataplane {

TEST(recording, two_writers_give_exactly_the_count_and_each_keeps_its_order) {
    constexpr int kRecords = 500;
    Recording recording({.count = kRecords, .frame_bytes = 1, .slots = 16});
    const auto fill = [&recording](unsigned writer) {
        for (std::uint8_t number = 0; recording.is_open(); recording.commit(writer)) {
            if (recording.add(writer, {std::span(&number, 1)}, {}, 0) != nullptr) {
                ++number;
            } else {
                std::this_thread::yield();
            }
        }
    };
    std::thread first(fill, 0U);
    std::thread second(fill, 1U);
    std::array<std::uint8_t, 2> expected{};
    for (int taken = 0; taken < kRecords;) {
        if (const auto frame = recording.front()) {
            EXPECT_EQ(frame->bytes[0], expected[frame->writer]++);
            recording.pop(*frame);
            ++taken;
        } else {
            std::this_thread::yield();
        }
    }
    first.join();
    second.join();
    EXPECT_FALSE(recording.front());
}

}  // namespace posthaste::dataplane
