// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/mtu_probes.h"

#include <gtest/gtest.h>

#include <random>

namespace posthaste::controlplane {
namespace {

class ProbedPath {
  public:
    explicit ProbedPath(std::uint16_t port_mtu = 1'500) {
        const MtuProbes::Path path{5, port_mtu};
        probes.set_paths(std::span(&path, 1), now_ms);
    }

    // The MTUs that were found meanwhile.
    std::vector<std::uint16_t> pass(std::uint64_t ms, std::uint16_t mtu, double loss = 0) {
        std::vector<std::uint16_t> found;
        for (const std::uint64_t end_ms = now_ms + ms; now_ms < end_ms; ++now_ms) {
            for (const MtuProbes::Probe& probe : probes.take_due(now_ms)) {
                ++sent;
                if (probe.bytes <= mtu && std::uniform_real_distribution<>()(random) >= loss) {
                    probes.take_answer(probe, now_ms);
                }
            }
            for (const MtuProbes::Change& change : probes.take_changes()) {
                found.push_back(change.mtu);
            }
        }
        return found;
    }

    MtuProbes probes;
    std::uint64_t now_ms = 1'000'000;
    std::uint64_t sent = 0;
    std::mt19937 random{1};
};

using Mtus = std::vector<std::uint16_t>;

TEST(mtu_probes, each_mtu_is_found_to_the_byte_in_both_directions) {
    ProbedPath path(9'000);
    std::uint16_t before = 9'000;
    for (unsigned i = 0; i < 200; ++i) {
        const auto any = static_cast<std::uint16_t>(576 + path.random() % 8'425);
        const std::uint16_t mtu = i < 5 ? Mtus{8'999, 576, 577, 9'000, 1'500}[i] : any;
        EXPECT_EQ(path.pass(1'200, mtu), mtu == before ? Mtus{} : Mtus{mtu});
        EXPECT_EQ(path.probes.mtu_of(5), before = mtu);
    }
}

TEST(mtu_probes, the_mtu_has_a_floor) {
    ProbedPath path;
    EXPECT_EQ(path.pass(5'000, 200), Mtus{576});
}

TEST(mtu_probes, a_dead_path_and_loss_change_nothing) {
    ProbedPath path;
    EXPECT_EQ(path.pass(10'000, 1'500, 1.0), Mtus{});
    EXPECT_EQ(path.pass(600'000, 1'500, 0.2), Mtus{});
    EXPECT_EQ(path.pass(2'000, 1'400), Mtus{1'400});
    EXPECT_EQ(path.pass(600'000, 1'400, 0.2), Mtus{});
}

TEST(mtu_probes, a_good_path_costs_two_probes_a_second) {
    ProbedPath path;
    static_cast<void>(path.pass(10'000, 1'500));
    EXPECT_EQ(path.sent, 20U);
}

TEST(mtu_probes, icmp_brings_a_round_forward_but_not_without_limit) {
    ProbedPath path;
    for (unsigned i = 0; i < 1'000; ++i) {
        path.probes.check_soon(5);
        static_cast<void>(path.pass(1, 1'500));
    }
    EXPECT_EQ(path.sent, 20U);
    path.probes.check_soon(5);
    EXPECT_EQ(path.pass(250, 1'400), Mtus{1'400});
}

}  // namespace
}  // namespace posthaste::controlplane
