// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include "routing/capability/capability_name.h"
#include "tools/gate/offers.h"

namespace posthaste::gate {
namespace {

using namespace std::string_view_literals;
using routing::Tlv;

class GateOffers : public testing::Test {
  protected:
    void add(Tlv type, std::string_view value) {
        std::vector<std::uint8_t> frame = make_hello({{1}}, 0);
        frame[sizeof(routing::WireHeader)] = std::to_underlying(type);
        frame[sizeof(routing::WireHeader) + 1] = static_cast<std::uint8_t>(value.size());
        std::ranges::copy(value, &frame[sizeof(routing::WireHeader) + 2]);
        offers.add(frame);
    }

    bool may_include(std::string_view name) {
        return offers.may_include(routing::capability_id(name));
    }

    Offers offers;
};

TEST_F(GateOffers, the_names_of_all_registers_count) {
    add(Tlv::capability_name, "plain");
    add(Tlv::capability, "\0\x32\0\x64weighted"sv);
    add(Tlv::capability, "abc");  // too short
    add(Tlv::agent_name, "other");
    EXPECT_TRUE(may_include("plain"));
    EXPECT_TRUE(may_include("weighted"));
    EXPECT_FALSE(may_include("other"));
}

TEST_F(GateOffers, a_pattern_may_match_any_name) {
    add(Tlv::pattern, "\0\0\x32\0\x64tool/*"sv);
    add(Tlv::capability_name, "plain");
    EXPECT_TRUE(may_include("tool/search"));
}

TEST_F(GateOffers, announced_offers_may_have_any_name) {
    add(Tlv{71}, "hash");
    EXPECT_TRUE(may_include("later"));
}

TEST_F(GateOffers, no_name_is_lost_beyond_the_limit) {
    for (std::size_t i = 0; i < 2 * Offers::kNamesMax; ++i) {
        add(Tlv::capability_name, std::to_string(i / 2));
    }
    EXPECT_FALSE(may_include("last"));
    add(Tlv::capability_name, "one-more");
    add(Tlv::capability_name, "last");
    EXPECT_TRUE(may_include("last"));
}

}  // namespace
}  // namespace posthaste::gate
