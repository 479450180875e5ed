// SPDX-License-Identifier: BSD-3-Clause
// All routers of a cluster must select the same provider for a conversation, also during a rolling
// upgrade. The digests pin the selection of release 1.5.0.
#include <gtest/gtest.h>

#include <map>
#include <vector>

#include "routing/capability/provider_set.h"
#include "tests/support/numbered_id.h"

namespace posthaste::routing {

TEST(sticky_compatibility, selects_the_providers_of_the_last_release) {
    const std::map<std::uint32_t, std::uint64_t> digests = {{1, 0x9fd3feee73eeedee},
                                                            {2, 0x32f4a4e02cb34d3b},
                                                            {9, 0xf0741ba76460ab8d},
                                                            {100, 0xc5f69ec38159038},
                                                            {256, 0x1b55fd0e57f8a58},
                                                            {257, 0xd3c27d189b045e53},
                                                            {5'000, 0x7993f8dd62c0c8c7},
                                                            {100'000, 0xbade97e2d5850761}};
    for (const auto& [providers, expected] : digests) {
        std::vector<ProviderChange> changes;
        for (std::uint32_t i = 1; i <= providers; ++i) {
            changes.push_back({.provider = {.agent = support::numbered_id(i), .agent_slot = i}});
        }
        const auto set = ProviderSet::make(nullptr, changes);
        std::uint64_t digest = 0;
        for (std::uint64_t conversation = 0; conversation < 10'000; ++conversation) {
            const std::uint64_t key = conversation_key(conversation, support::numbered_id(7));
            digest = mix(digest + set->numbered(set->prefetch_choice(key, false))->agent_slot);
        }
        EXPECT_EQ(digest, expected) << providers << " providers";
    }
}

}  // namespace posthaste::routing
