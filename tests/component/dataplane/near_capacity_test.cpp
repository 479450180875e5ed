// SPDX-License-Identifier: BSD-3-Clause
// An RxBacklog near capacity, in virtual time. Forwarding a frame takes one unit of time, and
// classifying and shedding take more, so that shedding can sustain an overload.
#include <gtest/gtest.h>
#include <rte_ethdev.h>

#include <deque>
#include <random>

#include "dataplane/overload/rx_backlog.h"
#include "dataplane/stages/receive.h"
#include "tests/support/ring_router.h"

namespace posthaste::test {

namespace {

// The parameter: whether the driver has the descriptor status call.
class near_capacity : public testing::TestWithParam<bool> {
  protected:
    enum Class : unsigned { low, normal, high };

    using ByClass = std::array<double, 3>;

    static constexpr unsigned kRing = 1'024;
    static constexpr std::uint16_t kEthdev = RTE_MAX_ETHPORTS - 1;
    static constexpr double kClassifyingTime = 0.12;
    static constexpr double kSheddingTime = 0.1;
    static constexpr std::uint32_t kUnclassified = ~0U;  // the classifier overwrites it
    static constexpr ByClass kMixed = {30, 60, 10};
    static constexpr ByClass kOnePriority = {0, 1, 0};

    struct Outcome {
        ByClass offered{};
        ByClass lost{};
        unsigned classified = 0;
        unsigned read_ahead = 0;
    };

    near_capacity() {
        for (const std::uint8_t priority : std::to_array<std::uint8_t>({0x10, 0x50, 0x80})) {
            bytes_.push_back(build({.priority = priority}));
        }
        auto& driver = rte_eth_fp_ops[kEthdev];
        driver.rxq = {&queue_, &no_callback_};
        driver.rx_pkt_burst = [](void* queue, rte_mbuf** frames, std::uint16_t most) {
            auto& ring = *static_cast<std::deque<rte_mbuf*>*>(queue);
            std::uint16_t count = 0;
            for (; count < most && !ring.empty(); ring.pop_front()) {
                frames[count++] = ring.front();
            }
            return count;
        };
        driver.rx_descriptor_status = [](void* queue, std::uint16_t offset) {
            EXPECT_TRUE(GetParam()) << "some drivers corrupt their queue in this call";
            return offset < static_cast<std::deque<rte_mbuf*>*>(queue)->size()
                       ? RTE_ETH_RX_DESC_DONE
                       : RTE_ETH_RX_DESC_AVAIL;
        };
    }

    ~near_capacity() override { rte_eth_fp_ops[kEthdev] = unused_driver_; }

    // The worker pauses for `pause` units of time, and then forwards so many rings of frames.
    Outcome run(double load, const ByClass& shares, unsigned rings, double pause = 0) {
        load_ = load;
        classes_ = {shares.begin(), shares.end()};
        pass(pause);
        for (unsigned forwarded = 0; forwarded < rings * kRing;) {
            forwarded += serve();
        }
        return std::exchange(outcome_, {});
    }

    bool has_budget = true;

  private:
    void pass(double time) {
        for (due_ += time * load_; due_ >= 1; --due_) {
            const unsigned of = classes_(random_);
            ++outcome_.offered[of];
            if (ring_.size() == kRing) {
                ++outcome_.lost[of];
                continue;
            }
            rte_mbuf& frame = *ring_.emplace_back(&buffers_[next_buffer_++ % buffers_.size()]);
            frame.buf_addr = bytes_[of].data();
            frame.data_len = static_cast<std::uint16_t>(bytes_[of].size());
            frame.packet_type = of;
            frame.hash.usr = kUnclassified;
        }
    }

    // As Worker::serve_rx().
    unsigned serve() {
        std::array<rte_mbuf*, dataplane::kBurstMax> frames{};
        if (!backlog_.is_in_use()) {
            const unsigned count =
                dataplane::receive_frames(kEthdev, 0, frames.data(), frames.size());
            backlog_.note_poll(count, kEthdev, 0);
            pass(std::max(count, 1U));
            return count;
        }
        for (unsigned shed = frames.size(), bursts = 0; shed == frames.size() && bursts < 16;
             ++bursts) {
            backlog_.read_ahead(kEthdev, 0, false);
            shed = backlog_.take_surplus(frames, has_budget, {caps_, router_.fib()}, 1).count;
            for (const rte_mbuf* const frame : std::span(frames).first(shed)) {
                ++outcome_.lost[frame->packet_type];
            }
            pass(shed * (kClassifyingTime + kSheddingTime));
        }
        const std::span oldest = backlog_.take_oldest(frames.size());
        for (const rte_mbuf* const frame : oldest) {
            const unsigned classified = frame->hash.usr != kUnclassified ? 1 : 0;
            outcome_.classified += classified;
            ++outcome_.read_ahead;
            pass(1 + classified * kClassifyingTime);
        }
        return static_cast<unsigned>(oldest.size());
    }

    RingRouter router_;
    routing::PriorityCaps caps_;
    struct rte_eth_fp_ops unused_driver_ = rte_eth_fp_ops[kEthdev];
    std::deque<rte_mbuf*> ring_;
    void* queue_ = &ring_;
    void* no_callback_ = nullptr;
    std::vector<FrameBytes> bytes_;  // by class
    std::vector<rte_mbuf> buffers_{std::size_t{16} * kRing};
    std::size_t next_buffer_ = 0;
    dataplane::RxBacklog backlog_{kRing, dataplane::kBurstMax, GetParam()};
    std::mt19937 random_{1};
    std::discrete_distribution<unsigned> classes_;
    double load_ = 0;
    double due_ = 0;
    Outcome outcome_;
};

}  // namespace

TEST_P(near_capacity, a_pause_that_the_ring_absorbs_costs_nothing) {
    const Outcome outcome = run(0.95, kMixed, 30, 0.7 * kRing);
    EXPECT_EQ(outcome.lost, ByClass{});
    EXPECT_EQ(outcome.classified, 0U);
    EXPECT_EQ(outcome.read_ahead == 0, GetParam());
}

TEST_P(near_capacity, a_slight_overload_loses_only_low_priority) {
    for (const double load : {1.02, 1.1}) {
        const Outcome outcome = run(load, kMixed, 150);
        EXPECT_GT(outcome.lost[low], 0);
        EXPECT_EQ(outcome.lost[normal] + outcome.lost[high], 0) << load;
    }
}

TEST_P(near_capacity, a_slight_overload_of_one_priority_loses_little_more_than_its_excess) {
    const Outcome outcome = run(1.1, kOnePriority, 150);
    EXPECT_LT(outcome.lost[normal] / outcome.offered[normal], 0.17);
}

TEST_P(near_capacity, high_priority_gets_through_a_long_flood) {
    for (const double load : {1.3, 2.0}) {
        const Outcome outcome = run(load, kMixed, 100);
        EXPECT_EQ(outcome.lost[high], 0) << load;
        EXPECT_GT(outcome.lost[low] / outcome.offered[low], 0.85) << load;
    }
}

TEST_P(near_capacity, high_priority_is_kept_in_a_flush_and_after_a_pause) {
    EXPECT_EQ(run(1.1, {2, 68, 30}, 150).lost[high], 0);
    EXPECT_EQ(run(1.7, {0, 65, 35}, 10).lost[high], 0);
    EXPECT_EQ(run(1.7, {0, 65, 35}, 10, 0.4 * kRing).lost[high], 0);
}

TEST_P(near_capacity, shedding_ends_when_the_overload_does) {
    for (const ByClass& shares : {kOnePriority, ByClass{1, 99, 0}, ByClass{1, 89, 10}, kMixed}) {
        for (const bool with_budget : {true, false}) {
            SCOPED_TRACE(testing::PrintToString(std::pair(shares, with_budget)));
            has_budget = with_budget;
            ASSERT_GT(run(2, shares, 10).lost[normal], 0);
            EXPECT_EQ(run(0.95, shares, 80).lost[high], 0);
            const Outcome later = run(0.95, shares, 10);
            EXPECT_EQ(later.lost, ByClass{});
            EXPECT_EQ(later.classified, 0U);
        }
    }
}

INSTANTIATE_TEST_SUITE_P(descriptor_status, near_capacity, testing::Bool());

}  // namespace posthaste::test
