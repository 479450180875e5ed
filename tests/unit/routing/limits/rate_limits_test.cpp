// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <vector>

#include "routing/limits/frame_cost.h"
#include "routing/limits/rate_bucket.h"

namespace posthaste::routing {
namespace {

class frame_cost : public testing::Test {
  protected:
    static constexpr std::uint16_t kPack = 32;

    // The messages that the frame counts as; it passes.
    std::uint32_t pay(std::uint16_t flags,
                      const std::vector<std::uint8_t>& payload,
                      std::uint8_t index = 0,
                      std::uint16_t count = 0) {
        struct {
            WireHeader header{};
            std::array<std::uint8_t, 16> tlvs{};
        } frame;

        frame.header.version_length = 0x15;
        frame.header.flags = static_cast<std::uint16_t>(flags | (count != 0 ? flag::fragment : 0));
        frame.header.payload_length = static_cast<std::uint16_t>(payload.size());
        frame.header.message = message;
        const Be16 all(count);
        frame.tlvs = {2, 4, 0, index, all.bytes[0], all.bytes[1]};
        FrameCost cost({frame.header, payload}, *accounts_);
        cost.settle();
        return cost.messages();
    }

    std::uint32_t pay_fragment(std::uint8_t index, std::uint16_t count, std::size_t bytes = 320) {
        return pay(0, std::vector<std::uint8_t>(bytes), index, count);
    }

    std::uint64_t message = 1;

  private:
    std::unique_ptr<FragmentAccounts> accounts_ =
        std::make_unique<FragmentAccounts>(std::array<std::uint64_t, 2>{0x1234567, 0x89abcdef});
};

TEST_F(frame_cost, a_pack_counts_its_records_without_the_filler) {
    std::vector<std::uint8_t> records{0, 2, 'h', 'i', 0, 0, 0x80, 1, 0x08};
    records.resize(records.size() + 17);
    EXPECT_EQ(pay(kPack, records), 2U);
    records[records.size() - 2] = 1;  // a message id
    EXPECT_EQ(pay(kPack, records), 3U);
    EXPECT_EQ(pay(0, records), 1U);
    EXPECT_EQ(pay(kPack, {}), 1U);
    EXPECT_EQ(pay(kPack, {0xff, 0xff, 1}), 1U);
}

TEST_F(frame_cost, the_fragments_of_a_message_count_once_in_any_order) {
    EXPECT_EQ(pay_fragment(2, 3, 1), 1U);
    EXPECT_EQ(pay_fragment(0, 3), 0U);
    EXPECT_EQ(pay_fragment(1, 3), 0U);
    EXPECT_EQ(pay_fragment(1, 3), 1U) << "more than its count";
    message = 2;
    EXPECT_EQ(pay_fragment(1, 3), 1U);
}

TEST_F(frame_cost, what_cannot_be_a_fragment_counts_as_a_message) {
    EXPECT_EQ(pay_fragment(0, 100), 1U);
    EXPECT_EQ(pay_fragment(1, 100, 255), 1U);
    EXPECT_EQ(pay_fragment(100, 100), 1U);
    EXPECT_EQ(pay_fragment(0, 1), 1U);
    EXPECT_EQ(pay_fragment(99, 100, 1), 0U);
    EXPECT_EQ(pay_fragment(99, 100, 1), 1U);
    EXPECT_EQ(pay_fragment(0, 65'535), 1U);
    EXPECT_EQ(pay_fragment(1, 65'535), 1U);
}

TEST_F(frame_cost, a_pack_in_fragments_pays_for_each_of_them) {
    EXPECT_EQ(pay(kPack, std::vector<std::uint8_t>(320), 0, 3), 160U);
    EXPECT_EQ(pay_fragment(1, 3), 10U) << "also without the flag";
}

TEST(rate_bucket, a_second_passes_at_once_and_then_the_rate) {
    RateBucket bucket;
    unsigned passed = 0;
    for (RateTicks ms = 5'000; ms <= 7'000; ++ms) {
        for (; bucket.wait(ms * kRateTicksPerMs) == 0; ++passed) {
            bucket.take(1, rate_ticks_each(30), ms * kRateTicksPerMs);
        }
    }
    EXPECT_EQ(passed, 90U);
}

TEST(rate_bucket, a_large_frame_leaves_a_debt_that_can_be_forgiven) {
    RateBucket bucket;
    bucket.take(500, rate_ticks_each(1), 0);
    EXPECT_EQ(bucket.wait(0) / kRateTicksPerMs, 499'000U);
    bucket.forgive(0);
    EXPECT_NE(bucket.wait(0), 0U);
    EXPECT_EQ(bucket.wait(kRateTicksPerMs), 0U);
}

struct BatchedTraffic {
    std::uint64_t passed = 0;
    std::uint64_t bucket_writes = 0;
};

// Each of 64 workers sends one frame. Then `busy` of them send all they can for one second.
BatchedTraffic send_in_batches(std::uint64_t rate, unsigned busy) {
    RateBucket bucket;
    std::array<TokenBatch, 64> batches{};
    const RateTicks cost = rate_cost(1, rate_ticks_each(rate));
    BatchedTraffic traffic;
    const auto send = [&](TokenBatch& batch, RateTicks now) {
        if (batch.wait(bucket, cost, now) != 0) {
            return false;
        }
        const RateTicks before = bucket.full_at();
        batch.charge(bucket, cost, now);
        traffic.bucket_writes += bucket.full_at() != before ? 1 : 0;
        return ++traffic.passed < 3 * rate;
    };
    for (TokenBatch& batch : batches) {
        send(batch, 0);
    }
    for (RateTicks now = 0; now <= kRateBurst; now += kRateTicksPerMs) {
        for (bool more = true; more;) {
            more = false;
            for (unsigned worker = 0; worker < busy; ++worker) {
                more = send(batches[worker], now) || more;
            }
        }
    }
    return traffic;
}

TEST(token_batch, the_limit_holds_at_any_rate_with_busy_and_idle_workers) {
    for (const std::uint64_t rate : {1U, 30U, 5'000U, 70'000U, 500'000U}) {
        for (const unsigned busy : {1U, 32U}) {
            const std::uint64_t passed = send_in_batches(rate, busy).passed;
            EXPECT_GE(passed, 2 * rate - rate / 500) << busy;
            EXPECT_LE(passed, 2 * rate + rate / 500) << busy;
        }
    }
}

TEST(token_batch, few_frames_write_the_shared_bucket) {
    const BatchedTraffic traffic = send_in_batches(1'000'000, 32);
    EXPECT_LT(traffic.bucket_writes, traffic.passed / 10);
}

}  // namespace
}  // namespace posthaste::routing
