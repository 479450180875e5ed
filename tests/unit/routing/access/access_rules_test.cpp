// SPDX-License-Identifier: BSD-3-Clause
#include "routing/access/access_rules.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace posthaste::routing {
namespace {

TenantIndex tenant_at(const AccessRules& rules, const std::string& name) {
    return rules.index_of(tenant_number(name));
}

TEST(AccessRules, WithoutTheKeyEveryoneMaySend) {
    const AccessRules rules(std::vector<AccessRule>{{"a"}, {"b"}}, {});
    EXPECT_FALSE(rules.any());
    for (const TenantIndex from : {kNoTenant, kUnknownTenant, tenant_at(rules, "a")}) {
        EXPECT_EQ(rules.judge(from, tenant_at(rules, "b")), AccessVerdict::allowed);
    }
}

TEST(AccessRules, AListAdmitsWhatItNamesAndTheTenantItself) {
    const AccessRules rules(std::vector<AccessRule>{{"own", {"own"}, true, "f.ini:3"},
                                                    {"one", {"own", "@anonymous"}},
                                                    {"all", {"@tenants"}, false}},
                            {});
    const auto admitted = [&rules](const std::string& to) {
        std::string marks;
        for (const TenantIndex from : {tenant_at(rules, "own"),
                                       tenant_at(rules, "one"),
                                       tenant_at(rules, "all"),
                                       rules.index_of(0),
                                       tenant_at(rules, "stranger")}) {
            marks += "ycn"[static_cast<std::size_t>(rules.judge(from, tenant_at(rules, to)))];
        }
        return marks;
    };
    EXPECT_EQ(admitted("own"), "ynnnn");
    EXPECT_EQ(admitted("one"), "yynyn");
    EXPECT_EQ(admitted("all"), "yyycc");
    EXPECT_EQ(admitted("stranger"), "yyyyy");
    EXPECT_EQ(rules.rule_of(tenant_at(rules, "own"))->place, "f.ini:3");
    EXPECT_EQ(rules.rule_of(kNoTenant), nullptr);
}

TEST(AccessRules, TenantsKeepTheirIndexWhileOthersComeAndGo) {
    AccessRules rules(std::vector<AccessRule>{{"stays", {"stays"}}}, {});
    const TenantIndex stays = tenant_at(rules, "stays");
    for (int round = 0; round < 5; ++round) {
        std::vector<AccessRule> next;
        next.reserve(256);
        for (int i = 0; i < 255; ++i) {
            next.push_back({std::to_string(round) + "-" + std::to_string(i)});
        }
        next.push_back({"stays", {next[7].tenant}});
        rules = AccessRules(next, rules);
        ASSERT_EQ(tenant_at(rules, "stays"), stays);
        for (std::size_t i = 0; i < 255; ++i) {
            const TenantIndex index = tenant_at(rules, next[i].tenant);
            ASSERT_EQ(rules.rule_of(index)->tenant, next[i].tenant);
            EXPECT_EQ(rules.accepts(index, stays), i == 7);
        }
    }
}

}  // namespace
}  // namespace posthaste::routing
