// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/sockets/local_addresses.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "dataplane/sockets/socket_macs.h"

namespace posthaste::dataplane {
namespace {

LocalAddress local_address(const std::string& text, std::uint32_t interface = 0) {
    return {routing::IpAddress::from_text(text).value(), interface};
}

TEST(local_addresses, an_ipv4_address_outlives_the_table) {
    const routing::Mac mac = LocalAddresses().mac_for(local_address("10.0.0.1"));
    EXPECT_FALSE(mac.is_group());
    EXPECT_EQ(LocalAddresses().address_of(mac).value().ip.to_text(), "10.0.0.1");
}

TEST(local_addresses, an_ipv6_address_has_the_same_mac_after_a_restart) {
    const routing::Mac mac = LocalAddresses().mac_for(local_address("fe80::1", 7));
    LocalAddresses restarted;
    EXPECT_FALSE(restarted.address_of(mac));
    EXPECT_NE(restarted.mac_for(local_address("fe80::1", 8)), mac);
    EXPECT_EQ(restarted.mac_for(local_address("fe80::1", 7)), mac);
    EXPECT_EQ(restarted.address_of(mac).value().interface, 7U);
}

TEST(local_addresses, a_full_table_forgets_but_never_gives_a_wrong_address) {
    LocalAddresses table;
    std::vector<routing::Mac> macs;
    const auto numbered = [](unsigned n) { return local_address("fd00::" + std::to_string(n)); };
    for (unsigned n = 0; n < 4 * LocalAddresses::kSlots; ++n) {
        macs.push_back(table.mac_for(numbered(n)));
        ASSERT_TRUE(table.address_of(macs.back()));
    }
    unsigned known = 0;
    for (unsigned n = 0; n < macs.size(); ++n) {
        if (const auto found = table.address_of(macs[n])) {
            EXPECT_EQ(found->ip, numbered(n).ip);
            ++known;
        }
    }
    EXPECT_GT(known, LocalAddresses::kSlots / 2);
    EXPECT_LE(known, LocalAddresses::kSlots);
}

TEST(local_addresses, the_macs_of_other_peers_leave_the_choice_to_the_kernel) {
    EXPECT_FALSE(LocalAddresses().address_of(kSocketPeerMac));
    EXPECT_FALSE(LocalAddresses().address_of(kSocketPeerWithoutGsoMac));
}

}  // namespace
}  // namespace posthaste::dataplane
