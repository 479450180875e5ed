// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/burst/fabric_sources.h"

#include <gtest/gtest.h>

namespace posthaste::dataplane {

TEST(fabric_sources, keeps_the_addresses_that_are_renewed_and_no_others) {
    constexpr std::uint32_t kAddresses = 4'000;
    FabricSources sources(kAddresses, 1);
    for (unsigned round = 0; round < 4; ++round) {
        for (std::uint32_t address = 0; address < kAddresses; address += round == 0 ? 1 : 2) {
            sources.add(FabricSources::key_of_ipv4(address));
        }
        sources.expire(3);
        for (std::uint32_t address = 0; address < 2 * kAddresses; ++address) {
            ASSERT_EQ(sources.has(FabricSources::key_of_ipv4(address)),
                      address < kAddresses && (round < 3 || address % 2 == 0));
        }
    }
}

}  // namespace posthaste::dataplane
