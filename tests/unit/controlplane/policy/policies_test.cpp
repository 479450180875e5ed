// SPDX-License-Identifier: BSD-3-Clause
// Goal: policies take each other's place, and hits survive it.
// Method: the test is the control thread, the ForwardingStates and the lcores.
#include "controlplane/policy/policies.h"

#include <gtest/gtest.h>

#include <string_view>

#include "routing/capability/capability_name.h"

using namespace posthaste;
using namespace posthaste::controlplane;

namespace {

class policies : public ::testing::Test {
  protected:
    struct Spec {
        std::string name;
        std::string expression;
        bool caseless = false;
        std::string redirect{};
    };

    static PolicySource source(const std::vector<Spec>& specs) {
        PolicySource result;
        result.path = "box.ini";
        result.ports = {"edge0"};
        result.database_mb = 8;
        for (const Spec& spec : specs) {
            PolicyConfig& policy = result.policies.emplace_back();
            policy.name = spec.name;
            policy.expression = spec.expression;
            policy.flags.caseless = spec.caseless;
            if (!spec.redirect.empty()) {
                policy.action = routing::PolicyAction::redirect;
                policy.redirect = spec.redirect;
            }
        }
        return result;
    }

    // True: current() became another.
    bool reload(const std::vector<Spec>& specs) {
        const auto built = build_policies(source(specs), all.running());
        EXPECT_TRUE(built.has_value());
        all.replace(*built);
        return all.turn();
    }

    static void scan(const routing::PolicySet& set, std::string_view text) {
        routing::PolicyMask matched = 0;
        const auto* const bytes = reinterpret_cast<const std::uint8_t*>(text.data());
        EXPECT_TRUE(set.scan(
            0, set.at(routing::PolicyDirection::in, 0), std::span(bytes, text.size()), matched));
    }

    Policies all;
};

using Hits = std::vector<std::uint64_t>;

}  // namespace

TEST_F(policies, there_are_none_at_first) {
    EXPECT_EQ(all.current(), nullptr);
    EXPECT_FALSE(reload({}));
    EXPECT_EQ(all.current(), nullptr);
    EXPECT_TRUE(all.hits().empty());
}

TEST_F(policies, come_with_the_start_or_a_reload_and_go) {
    all.replace(build_policies(source({{"p", "cat"}})).value());
    EXPECT_TRUE(all.turn());
    EXPECT_EQ(all.current()->rule_count(), 1U);
    EXPECT_TRUE(reload({{"p", "cat"}, {"q", "dog"}}));
    EXPECT_EQ(all.current()->rule_count(), 2U);
    EXPECT_TRUE(reload({}));
    EXPECT_EQ(all.current(), nullptr);
    EXPECT_EQ(all.retired_count(), 0U);
}

TEST_F(policies, what_is_the_same_is_left_alone) {
    reload({{"p", "cat"}});
    const auto before = all.current();
    EXPECT_FALSE(reload({{"p", "cat"}}));
    EXPECT_EQ(all.current(), before);
}

TEST_F(policies, hits_of_rules_that_stay_survive_and_of_others_do_not) {
    reload({{"p", "cat"}, {"q", "dog"}});
    scan(*all.current(), "cat and dog");
    scan(*all.current(), "cat");
    EXPECT_EQ(all.hits(), (Hits{2, 1}));
    // q goes and comes first now; the expression of r is p's, but it is another policy.
    reload({{"r", "cat"}, {"p", "cat"}});
    EXPECT_EQ(all.hits(), (Hits{0, 2}));
    EXPECT_EQ(all.sums()[1].matched, 2U);
    scan(*all.current(), "cat");
    EXPECT_EQ(all.hits(), (Hits{1, 3}));
    // With other flags it is another rule, of the same policy.
    reload({{"p", "cat", true}});
    EXPECT_EQ(all.hits(), (Hits{0}));
    EXPECT_EQ(all.sums()[0].matched, 3U);
    reload({{"p", "cat"}});
    EXPECT_EQ(all.hits(), (Hits{0}));
}

// An lcore may count in the old set for a while: until the last ForwardingState with it is gone.
TEST_F(policies, hits_counted_late_in_a_replaced_set_are_not_lost) {
    reload({{"p", "cat"}});
    std::shared_ptr<const routing::PolicySet> world_one = all.current();
    scan(*world_one, "cat");
    reload({{"q", "x"}, {"p", "cat"}});
    std::shared_ptr<const routing::PolicySet> world_two = all.current();
    scan(*world_one, "cat");
    scan(*world_two, "cat");
    EXPECT_EQ(all.hits(), (Hits{0, 3}));
    reload({{"p", "cat"}, {"q", "x"}});
    EXPECT_EQ(all.retired_count(), 2U);
    scan(*world_one, "cat");
    scan(*world_two, "x cat");
    scan(*all.current(), "x cat");
    EXPECT_EQ(all.hits(), (Hits{6, 2}));
    EXPECT_EQ(all.sums()[0].matched, 6U);
    world_one.reset();
    all.turn();
    EXPECT_EQ(all.retired_count(), 1U);
    world_two.reset();
    all.turn();
    EXPECT_EQ(all.retired_count(), 0U);
    EXPECT_EQ(all.hits(), (Hits{6, 2}));
    EXPECT_EQ(all.sums()[0].matched, 6U);
    EXPECT_EQ(all.sums()[1].matched, 2U);
}

TEST_F(policies, know_the_names_they_redirect_to_while_lcores_have_them) {
    const auto name = [this](std::string_view text) {
        return all.redirect_name(routing::capability_id(text));
    };
    EXPECT_EQ(name("scanner/virus"), "");
    reload({{"p", "cat"}, {"q", "dog", false, "scanner/virus"}});
    EXPECT_EQ(name("scanner/virus"), "scanner/virus");
    EXPECT_EQ(name("scanner/spam"), "");
    auto forwarding = all.current();
    reload({{"q", "dog", false, "scanner/spam"}});
    EXPECT_EQ(name("scanner/spam"), "scanner/spam");
    EXPECT_EQ(name("scanner/virus"), "scanner/virus") << "frames of the old policy come still";
    forwarding.reset();
    all.turn();
    EXPECT_EQ(name("scanner/virus"), "");
}
