// SPDX-License-Identifier: BSD-3-Clause
// The flags in the control thread's answers to extended frames.
#include "tests/unit/controlplane/agents/registrar_fixture.h"

namespace posthaste::controlplane {

namespace {

class registrar_flags : public registrar {
  protected:
    unsigned flags() {
        const std::size_t at = test::message_offset(frame_) + 8;
        return static_cast<unsigned>(frame_[at] << 8 | frame_[at + 1]);
    }

    unsigned flags_for(routing::Type type, Bytes payload, std::uint16_t sent) {
        auto spec = test::control_spec(type, std::move(payload));
        spec.flags = sent;
        EXPECT_GT(receive(spec).answer_bytes, 0U);
        return flags();
    }

    unsigned flags_for(routing::Drop why, std::uint16_t sent) {
        test::FrameSpec spec;
        spec.flags = sent | routing::flag::want_error;
        frame_ = test::build(spec);
        const auto bytes = static_cast<std::uint32_t>(frame_.size());
        EXPECT_GT(registrar_.answer_dropped(kPort, edge_, frame_, bytes, why, now_), 0U);
        return flags();
    }
};

}  // namespace

TEST_F(registrar_flags, a_message_that_has_waited_in_vain_is_unreachable) {
    using routing::Drop;
    EXPECT_EQ(flags_for(Drop::unknown_agent, 0x3100), 0x3100U | 512);
    EXPECT_EQ(flags_for(Drop::neighbour_unresolved, 256), 256U | 512);
    EXPECT_EQ(flags_for(Drop::unknown_capability, 256), 256U);
    registrar_.set_unsettled(true);
    EXPECT_EQ(flags_for(Drop::unknown_capability, 256), 256U | 1'024);
    EXPECT_EQ(flags_for(Drop::lifetime, 256), 256U);
    EXPECT_EQ(flags_for(Drop::unknown_agent, 0), 0U);
}

TEST_F(registrar_flags, answers_to_queries_say_that_the_router_is_unsettled) {
    using routing::Type;
    directory_.sets["math"] = routing::ProviderSet::make(nullptr, {});
    const Bytes known = tlv(1, "math") + kPadding;
    registrar_.set_unsettled(true);
    EXPECT_EQ(flags_for(Type::query, known, 256), 256U | 1'024);  // not registered
    EXPECT_EQ(flags_for(Type::register_agent, kPadding, 256), 0U);
    EXPECT_EQ(flags_for(Type::query, known, 256), 256U | 1'024);
    EXPECT_EQ(answer().type, Type::query_reply);
    EXPECT_EQ(flags_for(Type::query, tlv(1, "other") + kPadding, 256), 256U | 1'024);
    EXPECT_EQ(flags_for(Type::query, known, 0), 0U);
    registrar_.set_unsettled(false);
    EXPECT_EQ(flags_for(Type::query, known, 256), 256U);
}

TEST_F(registrar_flags, only_a_query_that_accepts_a_partial_list_gets_one) {
    using routing::Type;
    directory_.sets["math"] = routing::ProviderSet::make(nullptr, {});
    directory_.lacks = routing::Missing::table_full;
    registrar_.set_outage(true);
    EXPECT_EQ(flags_for(Type::register_agent, kPadding, 256), 512U);
    const Bytes name = tlv(1, "math");
    EXPECT_EQ(flags_for(Type::query, name + kPadding, 256), 256U | 512 | 1'024);
    EXPECT_EQ(answer().type, Type::error);
    for (const Bytes& accepts : {Bytes{40, 1, 32}, Bytes{48, 4, 0, 0, 0, 1}}) {
        EXPECT_EQ(flags_for(Type::query, name + accepts + kPadding, 256), 256U | 512 | 1'024);
        EXPECT_EQ(answer().type, Type::query_reply);
    }
    EXPECT_EQ(flags_for(routing::Drop::unknown_capability, 256), 256U | 1'024);
}

}  // namespace posthaste::controlplane
