// SPDX-License-Identifier: BSD-3-Clause
// Who may end a registration, and which one ends.
#include "controlplane/agents/registrar.h"
#include "tests/unit/controlplane/agents/registrar_fixture.h"

namespace posthaste::controlplane {

using namespace routing;

namespace {

TEST_F(registrar, deregisters_from_the_agents_own_place_only) {
    EXPECT_EQ(enrol({}).drop, Drop::none);
    const std::uint64_t version = rib_.version();
    auto spec = test::control_spec(Type::deregister, kPadding + kPadding);
    spec.source_ip = test::ipv4(77);
    static_cast<void>(receive(spec));
    expect_refused(ErrorCode::unauthorised,
                   "agent " + test::agent(1).to_text() + " is registered elsewhere",
                   version);
    spec = test::control_spec(Type::deregister);
    EXPECT_EQ(receive(spec).drop, Drop::none);
    const RegistrarAnswer ack = answer();
    EXPECT_EQ(ack.type, Type::ack);
    EXPECT_EQ(ack.performative, 18U);
    EXPECT_EQ(ack.payload, Bytes{});
    EXPECT_TRUE(rib_.agents().empty());
    static_cast<void>(receive(spec));
    expect_refused(ErrorCode::unknown_agent, "", rib_.version());
    EXPECT_EQ(registrar_.counters().deregistered, 1U);
}

TEST_F(registrar, ends_nothing_for_a_process_whose_agent_moved_on) {
    EXPECT_EQ(enrol({}).drop, Drop::none);
    auto spec = test::control_spec(Type::register_agent);
    spec.source_port = 40'001;
    EXPECT_EQ(receive(spec).drop, Drop::none);
    for (int time = 0; time < 2; ++time) {
        EXPECT_EQ(receive(test::control_spec(Type::deregister)).drop, Drop::none);
        EXPECT_EQ(answer().type, Type::ack) << "it may end in peace";
        ASSERT_NE(rib_.find_agent(test::agent(1)), nullptr);
    }
    spec.type = Type::deregister;
    EXPECT_EQ(receive(spec).drop, Drop::none);
    EXPECT_TRUE(rib_.agents().empty());
    EXPECT_EQ(registrar_.counters().deregistered, 1U);
}

// A client may ask by a socket of its own.
TEST_F(registrar, deregisters_from_any_other_udp_port_of_the_host) {
    EXPECT_EQ(enrol({}).drop, Drop::none);
    auto spec = test::control_spec(Type::deregister);
    spec.source_port = 40'002;
    EXPECT_EQ(receive(spec).drop, Drop::none);
    EXPECT_TRUE(rib_.agents().empty());
}

}  // namespace
}  // namespace posthaste::controlplane
