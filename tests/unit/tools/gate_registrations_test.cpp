// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include "tools/gate/registrations.h"

namespace posthaste::gate {
namespace {

using namespace std::chrono_literals;
using routing::Type;

class GateRegistrations : public testing::Test {
  protected:
    static std::vector<std::uint8_t> frame_of(Type type, std::uint8_t id, std::uint32_t lease_s) {
        std::vector<std::uint8_t> frame = make_hello({{id}}, 0);
        auto& header = *reinterpret_cast<routing::WireHeader*>(frame.data());
        header.type = header.performative = static_cast<std::uint8_t>(type);
        header.destination = header.source;
        frame[sizeof header] = static_cast<std::uint8_t>(routing::Tlv::lease_ms);
        frame[sizeof header + 1] = 4;
        *reinterpret_cast<routing::Be32*>(&frame[sizeof header + 2]) = lease_s * 1'000;
        return frame;
    }

    bool send(Type type, std::uint8_t id, std::uint32_t lease_s = 0) {
        return table.allows(address, frame_of(type, id, lease_s), now);
    }

    void ack(Type type, std::uint8_t id, std::uint32_t lease_s = 0) {
        table.acknowledged(address, frame_of(type, id, lease_s), now);
    }

    void join(std::uint8_t id, std::uint32_t lease_s) {
        ASSERT_TRUE(send(Type::register_agent, id, lease_s));
        ack(Type::register_agent, id, lease_s);
    }

    std::size_t size_after(link::Duration time) {
        table.expire(now += time);
        return table.size();
    }

    Registrations table{2, 4};
    IpAddress address{.family = routing::Family::ipv4};
    link::Time now = link::Time() + 1h;
};

TEST_F(GateRegistrations, an_id_counts_until_the_granted_lease_expires) {
    send(Type::register_agent, 1, 3'600);
    ack(Type::register_agent, 1, 10);
    join(2, 10);
    EXPECT_EQ(size_after(9s), 2U);
    EXPECT_FALSE(send(Type::register_agent, 3));
    send(Type::heartbeat, 2);
    EXPECT_EQ(size_after(2s), 1U);
    join(3, 5);
    EXPECT_EQ(size_after(9s), 0U);
    ack(Type::heartbeat, 2);
    EXPECT_EQ(table.size(), 1U);
}

TEST_F(GateRegistrations, an_unanswered_register_counts_for_the_requested_lease) {
    send(Type::register_agent, 1, 600);
    send(Type::register_agent, 2, 1);
    send(Type::register_agent, 2, 600);
    ack(Type::register_agent, 2, 1);
    EXPECT_EQ(size_after(599s), 2U);
    EXPECT_EQ(size_after(1s), 0U);
}

TEST_F(GateRegistrations, an_id_is_freed_only_if_all_its_registers_were_refused) {
    join(1, 30);
    send(Type::register_agent, 2);
    send(Type::register_agent, 2);
    table.refused(address, {{1}});
    table.refused(address, {{2}});
    EXPECT_EQ(table.size(), 2U);
    table.refused(address, {{2}});
    EXPECT_EQ(table.size(), 1U);
}

TEST_F(GateRegistrations, a_deregister_frees_the_id_unless_a_register_follows) {
    join(1, 30);
    send(Type::deregister, 1);
    send(Type::register_agent, 1, 30);
    send(Type::deregister, 1);
    ack(Type::deregister, 1);
    EXPECT_EQ(table.size(), 1U);
    ack(Type::register_agent, 1, 30);
    send(Type::deregister, 1);
    ack(Type::deregister, 1);
    EXPECT_EQ(table.size(), 0U);
}

TEST_F(GateRegistrations, an_agent_moves_to_another_address_once_the_router_agrees) {
    join(1, 30);
    now += 1s;
    address.bytes[0] = 1;
    send(Type::register_agent, 1, 30);
    EXPECT_EQ(table.size(), 2U);
    ack(Type::register_agent, 1, 30);
    EXPECT_EQ(table.size(), 1U);
    join(2, 30);
    EXPECT_FALSE(send(Type::register_agent, 3));
}

TEST_F(GateRegistrations, a_full_table_evicts_the_longest_leases) {
    for (std::uint8_t id = 0; id < 10; ++id) {
        address.bytes[0] = id;
        join(id, id < 3 ? 30 : 3'600);
    }
    EXPECT_EQ(table.size(), 4U);
    EXPECT_EQ(table.evictions(), 6U);
    EXPECT_EQ(size_after(30s), 1U);
}

}  // namespace
}  // namespace posthaste::gate
