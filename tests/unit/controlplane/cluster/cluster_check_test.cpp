// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/cluster_check.h"

#include <gtest/gtest.h>

#include "tests/unit/controlplane/cluster/fake_cluster.h"

namespace posthaste::controlplane {

namespace {

class cluster_check : public ::testing::Test, public MemberHealth {
  protected:
    cluster_check() { source.third = gossip::membership::MemberStatus::left; }

    void ask_for_findings() override {
        if (++rounds == cured_in_round) {
            of_peer->clear();
        }
    }

    [[nodiscard]] std::optional<RouterFindings> findings_of(
        const std::string& /*router*/, std::uint64_t /*since_ms*/) const override {
        return of_peer;
    }

    [[nodiscard]] RouterFindings own_findings() const override { return own; }

    Json checked(std::uint64_t limit_ms = 3'000) {
        ClusterCheck check({source, this, [](auto) { return std::string(); }}, 2, limit_ms);
        for (;;) {
            if (auto answer = check.next()) {
                return answer->outcome.value();
            }
        }
    }

    const RouterFinding failing{"port_down", "port a is down", true, true};
    test::FakeCluster source;
    RouterFindings own;
    std::optional<RouterFindings> of_peer = RouterFindings{};
    unsigned rounds = 0;
    unsigned cured_in_round = 0;
};

TEST_F(cluster_check, lists_all_findings_and_fails_for_those_that_say_so) {
    of_peer->push_back({"overloaded", "overload"});
    Json answer = checked();
    EXPECT_EQ(answer["result"], "equal");
    EXPECT_EQ(answer["peers"][0]["health"], "warning");
    own = {failing};
    answer = checked();
    EXPECT_EQ(answer["result"], "incomplete");
    EXPECT_EQ(answer["problems"], Json({"west-1 is not healthy"}));
    EXPECT_EQ(answer["findings"].size(), 2U);
}

TEST_F(cluster_check, waits_for_the_cure_and_no_longer) {
    of_peer = {failing};
    cured_in_round = 26;
    const Json answer = checked(60'000);
    EXPECT_EQ(answer["result"], "equal");
    EXPECT_NEAR(answer["took_ms"].get<double>(), 25 * ClusterCheck::kRoundMs, 500);
}

TEST_F(cluster_check, a_router_must_tell_its_findings) {
    of_peer.reset();
    EXPECT_EQ(checked()["result"], "unanswered");
}

}  // namespace

}  // namespace posthaste::controlplane
