// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include <array>
#include <random>
#include <vector>

#include "tools/link/base/byte_queue.h"

namespace posthaste::link {
namespace {

std::vector<std::uint8_t> bytes_from(const ByteQueue& queue, std::size_t offset) {
    std::array<iovec, 256> room{};
    std::vector<std::uint8_t> bytes;
    for (const iovec& part : queue.describe(offset, room)) {
        const auto* const first = static_cast<const std::uint8_t*>(part.iov_base);
        bytes.insert(bytes.end(), first, first + part.iov_len);
    }
    return bytes;
}

TEST(LinkByteQueue, behaves_like_a_vector) {
    constexpr std::size_t kChunk = ByteQueue::kChunkBytes;
    constexpr std::array<std::size_t, 6> kSizes = {
        0, 1, kChunk - 1, kChunk, kChunk + 1, 3 * kChunk};
    std::minstd_rand random(1);
    ByteQueue queue;
    std::vector<std::uint8_t> model;
    for (int step = 0; step < 200; ++step) {
        std::vector<std::uint8_t> more(kSizes[random() % kSizes.size()]);
        for (std::uint8_t& byte : more) {
            byte = static_cast<std::uint8_t>(random());
        }
        static_cast<void>(queue.space());  // as a read that finds nothing
        queue.commit(0);
        queue.append(more);
        model.insert(model.end(), more.begin(), more.end());
        const std::size_t dropped = std::min(model.size(), kSizes[random() % kSizes.size()]);
        queue.drop(dropped);
        model.erase(model.begin(), model.begin() + static_cast<std::ptrdiff_t>(dropped));
        const std::size_t offset = random() % (model.size() + 1);
        ASSERT_EQ(queue.size(), model.size());
        ASSERT_TRUE(std::ranges::equal(bytes_from(queue, offset), Bytes(model).subspan(offset)));
    }
}

TEST(LinkByteQueue, bytes_stay_at_their_address) {
    ByteQueue queue;
    std::array<iovec, 1> before{};
    std::array<iovec, 1> after{};
    queue.append(std::vector<std::uint8_t>(ByteQueue::kChunkBytes + 10));
    ASSERT_EQ(queue.describe(ByteQueue::kChunkBytes + 5, before).size(), 1U);
    queue.append(std::vector<std::uint8_t>(100 * ByteQueue::kChunkBytes));
    queue.drop(ByteQueue::kChunkBytes + 5);
    ASSERT_EQ(queue.describe(0, after).size(), 1U);
    EXPECT_EQ(after[0].iov_base, before[0].iov_base);
}

}  // namespace
}  // namespace posthaste::link
