// SPDX-License-Identifier: BSD-3-Clause
// Goal: agents whose host says that nobody listens are out of use until they are heard. Method: the
// changes the Fib and the capability index are given.
#include "routing/frame/port_sources.h"
#include "tests/support/rib_fixture.h"

using namespace posthaste::routing;
using namespace posthaste::support;

namespace {

class rib_unreachable : public testing::Test {
  protected:
    void enrol(std::uint8_t number, std::uint16_t udp_port, std::uint64_t now_ms = 0) {
        Registration wanted = registered_agent(number);
        wanted.endpoint = endpoint(0, 7, udp_port);
        wanted.offers = {Offer{.text = "job/run"}};
        ASSERT_TRUE(rib_.register_agent(std::move(wanted), now_ms));
    }

    // States in the changes since the last call.
    std::vector<AgentState> states() {
        std::vector<AgentState> found;
        for (const FibChange& change : rib_.take_changes()) {
            found.push_back(change.entry.state);
        }
        return found;
    }

    WatchedRib::LastHeard heard() {
        return [this](const AgentId&) { return heard_ms_; };
    }

    std::optional<std::uint32_t> heard_ms_ = 0;
    WatchedRib rib_{kLimits, hash_key(1)};
};

}  // namespace

TEST_F(rib_unreachable, an_agent_gets_nothing_until_its_next_heartbeat) {
    enrol(1, 5001);
    EXPECT_EQ(states(), std::vector{AgentState::running});
    static_cast<void>(rib_.take_offer_changes());
    heard_ms_ = 900;  // before the message that was refused
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5001), 1'000, heard()), 1U);
    EXPECT_EQ(states(), std::vector{AgentState::stopped});
    const auto offers = rib_.take_offer_changes();
    ASSERT_EQ(offers.size(), 1U);
    EXPECT_EQ(offers[0].provider.state, AgentState::stopped) << "others are chosen";
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5001), 1'001, heard()), 0U);
    EXPECT_EQ(rib_.revive(1'500, heard(), 10), 0U);
    EXPECT_TRUE(states().empty());
    heard_ms_ = 2'000;
    EXPECT_EQ(rib_.revive(2'001, heard(), 10), 1U);
    EXPECT_EQ(states(), std::vector{AgentState::running});
    EXPECT_EQ(rib_.revive(2'002, heard(), 10), 0U);
}

TEST_F(rib_unreachable, an_error_about_another_router_address_does_not_stop_an_agent) {
    enrol(1, 5001);
    Endpoint rejected = endpoint(0, 7, 5001);
    rejected.source = 1;
    EXPECT_EQ(rib_.set_unreachable(rejected, 1'000, heard()), 0U);
    rejected.source = kAnySource;
    EXPECT_EQ(rib_.set_unreachable(rejected, 1'000, heard()), 1U);
}

TEST_F(rib_unreachable, the_word_of_a_nat_counts_once_a_heartbeat_is_missed) {
    for (const std::uint8_t number : {1, 2}) {
        Registration wanted = registered_agent(number);
        wanted.endpoint = endpoint(0, 7, 5000 + number);
        wanted.ip_hop_limit = 63;
        wanted.credentials.owner.bytes[0] = 1;
        ASSERT_TRUE(rib_.register_agent(std::move(wanted), 0));
    }
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5001), 900, heard(), 63), 1U) << "its host";
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5002), 900, heard(), 64), 0U);
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5002), 1'400, heard(), 64), 1U);
}

TEST_F(rib_unreachable, an_agent_behind_a_gate_keeps_its_lease_unless_it_has_closed) {
    Registration wanted = registered_agent(1);
    wanted.endpoint = endpoint(0, 7, 5001);
    wanted.has_gate = true;
    wanted.lease_ms = 30'000;
    wanted.credentials.owner.bytes[0] = 1;
    ASSERT_TRUE(rib_.register_agent(std::move(wanted), 0));
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5001), 29'900, heard()), 0U);
    rib_.set_silent(registered_agent(1).agent, true);  // as after a close frame
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5001), 4'900, heard()), 0U);
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5001), 5'100, heard()), 1U);
}

TEST_F(rib_unreachable, an_agent_that_registers_again_is_back_at_once) {
    enrol(1, 5001);
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5001), 1'000, heard()), 1U);
    static_cast<void>(states());
    enrol(1, 5001, 1'001);
    EXPECT_EQ(states(), std::vector{AgentState::running});
    heard_ms_ = 2'000;
    EXPECT_EQ(rib_.revive(2'001, heard(), 10), 0U);
}

TEST_F(rib_unreachable, all_agents_of_the_socket_are_meant_and_no_others) {
    enrol(1, 5001);
    enrol(2, 5001);
    enrol(3, 5003);
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5009), 10, heard()), 0U) << "of no agent";
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 8, 5001), 10, heard()), 0U) << "another host";
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5001), 10, heard()), 2U);
    EXPECT_FALSE(rib_.find_agent(id_of(3))->unreachable);
    // One leaves, the other moves: neither is looked for where it was.
    ASSERT_TRUE(rib_.deregister_agent(id_of(1), nullptr));
    enrol(2, 5002, 20);
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5001), 30, heard()), 0U);
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5002), 30, heard()), 1U);
    heard_ms_ = 100;
    EXPECT_EQ(rib_.revive(100, heard(), 10), 1U);
}

TEST_F(rib_unreachable, many_agents_of_many_sockets_are_told_apart) {
    RibLimits limits = kLimits;
    limits.routes_max = limits.agents_per_port_max = 3'000;
    WatchedRib rib(limits, hash_key(1));
    for (unsigned number = 0; number < 3'000; ++number) {
        Registration wanted = registered_agent(1);
        wanted.agent.bytes[14] = static_cast<std::uint8_t>(number >> 8);
        wanted.agent.bytes[15] = static_cast<std::uint8_t>(number);
        wanted.endpoint = endpoint(0, 7, static_cast<std::uint16_t>(5'000 + number / 2));
        ASSERT_TRUE(rib.register_agent(std::move(wanted), 0));
    }
    for (unsigned socket = 0; socket < 1'500; ++socket) {
        const auto port = static_cast<std::uint16_t>(5'000 + socket);
        ASSERT_EQ(rib.set_unreachable(endpoint(0, 7, port), 10, heard()), 2U) << socket;
    }
}

TEST_F(rib_unreachable, an_agent_from_before_a_crash_gets_time_to_register_again) {
    Registration stored = registered_agent(1);
    stored.endpoint = endpoint(0, 7, 5001);
    stored.credentials.session.rules_version = SessionKey::kLost;
    ASSERT_TRUE(rib_.register_agent(std::move(stored), 0));
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5001), 2'499, heard()), 0U);
    EXPECT_EQ(rib_.set_unreachable(endpoint(0, 7, 5001), 2'500, heard()), 1U);
}
