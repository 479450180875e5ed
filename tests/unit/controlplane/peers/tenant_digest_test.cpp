// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/tenant_digest.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

namespace {

std::vector<TenantConfig> two_tenants() {
    std::vector<TenantConfig> tenants(2);
    tenants[0].name = "billing";
    tenants[0].ids = {"b111*", "b222*"};
    tenants[0].secrets = {"one", "two"};
    tenants[1].name = "vision";
    tenants[1].secrets = {"three"};
    return tenants;
}

TEST(tenant_digest, order_and_the_settings_of_one_router_do_not_count) {
    auto other = two_tenants();
    std::ranges::reverse(other[0].ids);
    std::ranges::reverse(other[0].secrets);
    other[0].ports = {"edge7"};
    other[0].agents_max = 5;
    other[0].secret_file = "elsewhere";
    std::ranges::reverse(other);
    EXPECT_EQ(digest_of(other), digest_of(two_tenants()));
}

TEST(tenant_digest, rules_and_secrets_differ_apart) {
    const TenantDigest digest = digest_of(two_tenants());
    auto other = two_tenants();
    std::swap(other[0].secrets, other[1].secrets);
    EXPECT_EQ(digest_of(other).rules, digest.rules);
    EXPECT_NE(digest_of(other).secrets, digest.secrets);
    other = two_tenants();
    std::swap(other[0].ids, other[1].ids);
    EXPECT_NE(digest_of(other).rules, digest.rules);
    EXPECT_EQ(digest_of(other).secrets, digest.secrets);
}

TEST(tenant_digest, access_rules_count_as_rules) {
    auto other = two_tenants();
    other[0].accept_from = {"vision"};
    const TenantDigest guarded = digest_of(other);
    EXPECT_TRUE(guarded.has_other_rules(digest_of(two_tenants())));
    other[0].accept_from = {"vision", "billing"};
    EXPECT_EQ(digest_of(other), guarded);
    other[0].enforce = false;
    EXPECT_TRUE(digest_of(other).has_other_rules(guarded));
}

}  // namespace

}  // namespace posthaste::controlplane
