// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/provider_changes.h"

#include <gtest/gtest.h>

#include "routing/capability/capability_name.h"

namespace posthaste::controlplane {
namespace {

TEST(provider_changes, are_all_reported_or_none) {
    const routing::AgentId name = routing::capability_id("work");
    const auto count_since = [&](const ProviderChanges& changes, std::uint64_t at_ms) {
        const auto found = changes.since(name, at_ms);
        return found ? static_cast<int>(found->size()) : -1;
    };
    ProviderChanges changes;
    changes.skip(name, 10);
    changes.add(name, {}, 20);
    changes.add(name, {}, 30);
    EXPECT_EQ(count_since(changes, 10), -1);
    EXPECT_EQ(count_since(changes, 11), 2);
    EXPECT_EQ(count_since(changes, 30), 1);
    for (std::size_t i = 1; i < ProviderChanges::kLoggedMax; ++i) {
        changes.add(routing::capability_id("other"), {}, 40);
    }
    EXPECT_EQ(count_since(changes, 20), -1) << "that change has left the log";
    EXPECT_EQ(count_since(changes, 21), 1);
    EXPECT_EQ(count_since(changes, 31), 0);
}

}  // namespace
}  // namespace posthaste::controlplane
