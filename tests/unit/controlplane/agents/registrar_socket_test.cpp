// SPDX-License-Identifier: BSD-3-Clause
// A register with the flag `new_socket` is refused while messages for another agent can reach it.
#include "routing/frame/answer_flags.h"
#include "routing/frame/register_flags.h"
#include "tests/unit/controlplane/agents/registrar_fixture.h"

namespace posthaste::controlplane {

using namespace routing;

namespace {

class registrar_socket : public registrar {
  protected:
    // Whether the agent is accepted. If not, the answer must be `conflict`, and nothing changes.
    bool claims(std::uint32_t number, std::uint16_t udp_port = 40'000) {
        auto spec = test::control_spec(Type::register_agent, kPadding);
        spec.source = test::agent(number);
        spec.source_port = udp_port;
        spec.flags = flag::extended | flag::new_socket;
        spec.message = 0x42;
        rib_.age_vacated_sockets(now_);
        const std::uint64_t version = rib_.version();
        if (receive(spec).registered) {
            return true;
        }
        const RegistrarAnswer error = answer();
        EXPECT_EQ(error.type, Type::error);
        EXPECT_EQ(error.performative, static_cast<unsigned>(ErrorCode::conflict));
        EXPECT_EQ(error.message, 0x42U);
        EXPECT_EQ(outcome_.drop, Drop::none);
        EXPECT_EQ(rib_.version(), version);
        return false;
    }

    void remove(std::uint32_t number) {
        ASSERT_TRUE(rib_.deregister_agent(test::agent(number), nullptr));
    }
};

TEST_F(registrar_socket, refuses_another_id_in_every_state_of_the_holder) {
    ASSERT_TRUE(claims(1));
    for (const auto state : {AgentState::running, AgentState::draining, AgentState::stopped}) {
        ASSERT_TRUE(rib_.set_state(test::agent(1), state));
        EXPECT_FALSE(claims(2));
    }
    EXPECT_TRUE(claims(1)) << "the holder itself may register again";
    EXPECT_TRUE(claims(2, 40'001));
}

TEST_F(registrar_socket, lets_ids_share_a_socket_without_the_flag) {
    ASSERT_TRUE(claims(1));
    EXPECT_TRUE(enrol(kPadding, 2).registered);
}

TEST_F(registrar_socket, counts_a_static_agent_on_another_port_of_the_router) {
    Registration fixed;
    fixed.agent = test::agent(1);
    fixed.origin = Origin::configured;
    fixed.endpoint = {.ip = test::ipv4(test::kSenderNumber),
                      .udp_port = 40'000,
                      .mac = test::mac(77),
                      .port = kPort - 1};
    ASSERT_TRUE(rib_.register_agent(fixed, now_));
    EXPECT_FALSE(claims(2));
}

TEST_F(registrar_socket, waits_for_messages_in_flight_after_a_removal_or_a_move) {
    ASSERT_TRUE(claims(1));
    remove(1);
    ASSERT_TRUE(claims(2, 40'001));
    ASSERT_TRUE(claims(2, 40'002));
    now_ += VacatedSockets::kKeptMs - 1;
    EXPECT_FALSE(claims(3));
    EXPECT_FALSE(claims(3, 40'001));
    ++now_;
    EXPECT_TRUE(claims(3));
    EXPECT_TRUE(claims(3, 40'001));
}

TEST_F(registrar_socket, lets_an_agent_return_at_once_unless_it_shared_the_socket) {
    ASSERT_TRUE(claims(1));
    remove(1);
    ASSERT_TRUE(claims(1));
    ASSERT_TRUE(enrol(kPadding, 2).registered);
    remove(2);
    remove(1);
    EXPECT_FALSE(claims(1));
}

TEST_F(registrar_socket, answers_although_the_rate_of_errors_is_used_up) {
    RegistrarOptions silent = options();
    silent.error_rate = {0, 0};
    registrar_.set_options(silent);
    ASSERT_TRUE(claims(1));
    EXPECT_FALSE(claims(2));
}

}  // namespace

}  // namespace posthaste::controlplane
