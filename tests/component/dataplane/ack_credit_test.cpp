// SPDX-License-Identifier: BSD-3-Clause
// The fast path credits a receiver for the ACKs of its frames, without a write for each frame.
#include <gtest/gtest.h>

#include "routing/limits/deferred_credit.h"
#include "tests/component/dataplane/some_limits.h"

namespace posthaste::test {

namespace {

class ack_credit : public testing::Test {
  protected:
    static constexpr std::uint32_t kEarned = 2 * routing::RateLimits::kAckCostMin;
    static constexpr std::uint32_t kAmple = routing::DeferredCredit::kAmpleBytes;

    void SetUp() override {
        if (!dataplane::has_fast_path()) {
            GTEST_SKIP() << "this CPU has no AVX2 or no AES instructions";
        }
        dataplane::ForwardingState state = small_world();
        state.rate_limits = limits_;
        router.publish(state);
    }

    std::atomic<std::uint32_t>& credit() {
        return limits_->ledger->meters->at(router.fib().find(agent(kReceiver))->agent_slot)
            .report_bytes;
    }

    // Returns the number of frames that changed the receiver's credit.
    unsigned writes_for(unsigned frames) {
        FrameSpec spec;
        spec.destination = agent(kReceiver);
        spec.flags = routing::flag::extended | routing::flag::acknowledge;
        unsigned writes = 0;
        for (unsigned i = 0; i < frames; ++i) {
            const std::uint32_t before = credit();
            router.arrive(kEdge, build(spec));
            router.turn();
            EXPECT_EQ(router.discard(kEdge), 1U);
            writes += credit() != before ? 1 : 0;
        }
        return writes;
    }

    CapabilityRouter router;

  private:
    std::shared_ptr<routing::RateLimits> limits_ = limits_for(router, {1'000'000}, {});
};

}  // namespace

TEST_F(ack_credit, is_written_at_once_while_it_is_scarce) {
    EXPECT_EQ(writes_for(10), 10U);
    EXPECT_EQ(credit(), 10 * kEarned);
}

TEST_F(ack_credit, is_written_in_sums_while_it_is_ample) {
    credit() = kAmple;
    EXPECT_EQ(writes_for(100), 4U);
    EXPECT_EQ(credit(), kAmple + 100 * kEarned);
}

TEST_F(ack_credit, that_was_spent_is_noticed_in_the_next_millisecond) {
    credit() = kAmple;
    EXPECT_EQ(writes_for(3), 1U);
    credit() = 0;
    router.set_ms(77);
    EXPECT_EQ(writes_for(2), 2U);
    EXPECT_EQ(credit(), 4 * kEarned);
}

}  // namespace posthaste::test
