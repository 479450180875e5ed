// SPDX-License-Identifier: BSD-3-Clause
#include "routing/lookup/host_table.h"

#include <gtest/gtest.h>

using posthaste::routing::Endpoint;
using posthaste::routing::HostTable;

namespace {

// These have the same hash, since they differ in the MAC address only.
Endpoint colliding_host(std::uint8_t number) {
    Endpoint host{.ip = {{0xfd}, posthaste::routing::Family::ipv6}, .port = 20};
    host.mac.bytes[5] = number;
    return host;
}

}  // namespace

TEST(host_table, agents_of_one_host_share_a_record) {
    HostTable table(1'000);
    Endpoint first = colliding_host(1);
    Endpoint second = first;
    first.udp_port = 5'000;
    second.udp_port = 5'001;
    const std::uint32_t number = HostTable::number_of(first, table.acquire(first));
    EXPECT_NE(number, HostTable::kNone);
    EXPECT_EQ(HostTable::number_of(second, table.acquire(second)), number);
    EXPECT_EQ(table.at(number), colliding_host(1));
}

TEST(host_table, a_record_is_reused_after_its_last_user_only) {
    HostTable table(1'000);
    for (std::uint8_t host = 1; host <= HostTable::kPlaces; ++host) {
        ASSERT_EQ(table.acquire(colliding_host(host)), host);
    }
    ASSERT_EQ(table.acquire(colliding_host(3)), 3);
    const Endpoint late = colliding_host(99);
    EXPECT_EQ(HostTable::number_of(late, table.acquire(late)), HostTable::kNone);
    table.release(colliding_host(3), 3);
    EXPECT_EQ(table.acquire(late), HostTable::kNoPlace);
    table.release(colliding_host(3), 3);
    EXPECT_EQ(table.acquire(colliding_host(5)), 5) << "found behind the free record";
    EXPECT_EQ(table.at(HostTable::number_of(late, table.acquire(late))), late);
}
