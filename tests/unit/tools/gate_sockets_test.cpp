// SPDX-License-Identifier: BSD-3-Clause
// What a connection sends and receives before and after the router has accepted its UDP socket.
#include <gtest/gtest.h>

#include "tools/gate/socket_check.h"
#include "tools/gate/sources.h"

namespace posthaste::gate {
namespace {

class GateSockets : public testing::Test {
  protected:
    using Type = routing::Type;
    using Bytes = std::vector<std::uint8_t>;

    static constexpr routing::AgentId kOwn{{1}};
    static constexpr routing::AgentId kOther{{2}};
    static constexpr std::uint64_t kConversation = 7;

    static routing::WireHeader& head(Bytes& frame) {
        return *reinterpret_cast<routing::WireHeader*>(frame.data());
    }

    static Bytes request(const routing::AgentId& source, Type type = Type::register_agent) {
        Bytes frame = make_hello(source, 0);
        head(frame).type = std::to_underlying(type);
        head(frame).conversation = kConversation;
        return frame;
    }

    static Bytes to(const routing::AgentId& destination,
                    Type type,
                    Type acknowledged = Type::register_agent) {
        Bytes frame = request(routing::kRouterId, type);
        head(frame).destination = destination;
        head(frame).performative = std::to_underlying(acknowledged);
        return frame;
    }

    static Bytes to_capability() {
        Bytes frame = to(kOther, Type::message);
        head(frame).addressing_strategy = 1;
        return frame;
    }

    static void enrol(Sources& connection, const routing::AgentId& id) {
        Bytes frame = request(id);
        frame[sizeof(routing::WireHeader)] = std::to_underlying(routing::Tlv::public_key);
        frame[sizeof(routing::WireHeader) + 1] = 32;
        ASSERT_TRUE(connection.allows(frame, {}));
        ASSERT_TRUE(connection.follow(to(id, Type::ack), {}));
    }

    Sources::Owners owners;
    Sources sources{owners};
    SocketCheck check;
};

TEST_F(GateSockets, messages_pass_only_while_the_connection_owns_an_id) {
    ASSERT_TRUE(sources.allows(request(kOwn), {}));
    EXPECT_FALSE(sources.receives(to_capability()));
    EXPECT_FALSE(sources.receives(to(kOwn, Type::message)));
    enrol(sources, kOwn);
    EXPECT_TRUE(sources.receives(to_capability()));
    EXPECT_TRUE(sources.receives(to(kOwn, Type::message)));
    EXPECT_FALSE(sources.receives(to(kOther, Type::message)));
    std::ignore = sources.follow(to(kOwn, Type::ack, Type::deregister), {});
    EXPECT_FALSE(sources.receives(to_capability()));

    enrol(sources, kOwn);
    Sources successor(owners);
    enrol(successor, kOwn);
    EXPECT_FALSE(sources.receives(to_capability()));
    successor.disown();
    EXPECT_FALSE(successor.receives(to_capability()));
    EXPECT_FALSE(successor.receives(to(kOwn, Type::message)));
    EXPECT_TRUE(owners.empty());
}

TEST_F(GateSockets, responses_pass_only_for_the_requests_of_the_connection) {
    ASSERT_TRUE(sources.allows(request(kOwn), {}));
    for (const Type type : {Type::ack, Type::error, Type::query_reply}) {
        Bytes response = to(kOwn, type);
        EXPECT_TRUE(sources.receives(response));
        head(response).conversation = kConversation + 1;
        EXPECT_FALSE(sources.receives(response));
        EXPECT_FALSE(sources.receives(to(kOther, type)));
    }
    ASSERT_TRUE(sources.allows(request(kOther, Type::hello), {}));
    EXPECT_TRUE(sources.receives(to(kOther, Type::error)));
    EXPECT_TRUE(sources.receives(to(kOther, Type::cookie)));
}

TEST_F(GateSockets, the_socket_is_checked_unless_another_id_may_be_the_connections_own) {
    EXPECT_TRUE(sources.checks_socket());
    enrol(sources, kOwn);
    EXPECT_TRUE(sources.checks_socket());
    enrol(sources, kOther);
    EXPECT_FALSE(sources.checks_socket());
    std::ignore = sources.follow(to(kOther, Type::ack, Type::deregister), {});
    EXPECT_FALSE(sources.checks_socket());  // the router remembers it for a moment
    std::ignore = sources.follow(to(kOwn, Type::ack, Type::deregister), {});
    EXPECT_TRUE(sources.checks_socket());
}

TEST_F(GateSockets, another_id_waits_for_the_response_to_the_first) {
    check.begin(request(kOwn), {});
    EXPECT_FALSE(check.blocks(request(kOwn), {}));
    ASSERT_TRUE(check.blocks(request(kOther), {}));
    ASSERT_TRUE(check.hold(request(kOther)));
    EXPECT_TRUE(check.is_refused_by(to(kOwn, Type::error)));
    EXPECT_FALSE(check.is_refused_by(to(kOther, Type::error)));
    check.follow(to(kOther, Type::ack));
    EXPECT_TRUE(check.release().empty());
    check.follow(to(kOwn, Type::cookie));
    EXPECT_EQ(check.release(), request(kOther));
    EXPECT_FALSE(check.is_refused_by(to(kOwn, Type::error)));
}

TEST_F(GateSockets, held_registers_are_limited_in_size_and_time) {
    check.begin(request(kOwn), {});
    std::size_t held_bytes = 0;
    while (check.hold(request(kOther))) {
        held_bytes += request(kOther).size();
        ASSERT_LE(held_bytes, SocketCheck::kHeldBytesMax);
    }
    const link::Time late = link::Time{} + SocketCheck::kPatience;
    check.begin(request(kOwn), late);  // a retransmission does not extend the wait
    EXPECT_FALSE(check.blocks(request(kOther), late));
    EXPECT_TRUE(check.release().empty());
}

}  // namespace
}  // namespace posthaste::gate
