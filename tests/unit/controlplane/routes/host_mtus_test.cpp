// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/host_mtus.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {
namespace {

routing::IpAddress host(std::size_t number) {
    return {{10, 0, static_cast<std::uint8_t>(number >> 8), static_cast<std::uint8_t>(number)},
            routing::Family::ipv4};
}

std::optional<std::uint16_t> mtu_in(routing::Family family, std::uint32_t mtu) {
    TooBig report;
    report.to.ip.family = family;
    report.packet_bytes = 1'500;
    report.mtu = mtu;
    return HostMtus::mtu_in(report, 1'500);
}

TEST(host_mtus, a_report_must_name_an_mtu_between_the_floor_and_the_packet) {
    using routing::Family;
    EXPECT_EQ(mtu_in(Family::ipv4, 576), 576);
    EXPECT_EQ(mtu_in(Family::ipv4, 575), std::nullopt);
    EXPECT_EQ(mtu_in(Family::ipv4, 1'500), std::nullopt);
    EXPECT_EQ(mtu_in(Family::ipv4, 0), 1'492) << "the next usual one";
    EXPECT_EQ(mtu_in(Family::ipv6, 1'280), 1'280);
    EXPECT_EQ(mtu_in(Family::ipv6, 1'279), std::nullopt);
    EXPECT_EQ(mtu_in(Family::ipv6, 0), std::nullopt);
    EXPECT_EQ(mtu_in(Family::ipv6, 65'536 + 1'400), std::nullopt);
}

TEST(host_mtus, an_entry_only_goes_down_and_ends_after_five_minutes) {
    HostMtus mtus;
    EXPECT_TRUE(mtus.lower({0, host(1), 1'400}, 0));
    EXPECT_TRUE(mtus.lower({0, host(1), 1'300}, 1'000));
    EXPECT_FALSE(mtus.lower({0, host(1), 1'400}, 2'000));
    EXPECT_FALSE(mtus.expire(300'999));
    EXPECT_EQ(mtus.list(), (std::vector<dataplane::HostMtu>{{0, host(1), 1'300}}));
    EXPECT_TRUE(mtus.expire(301'000));
    EXPECT_TRUE(mtus.list().empty());
}

TEST(host_mtus, a_full_port_replaces_its_own_oldest_entry) {
    HostMtus mtus;
    mtus.lower({1, host(0), 1'400}, 0);
    for (std::size_t i = 0; i <= HostMtus::kHostsMax; ++i) {
        mtus.lower({0, host(i), 1'400}, 1 + i);
    }
    const auto list = mtus.list();
    ASSERT_EQ(list.size(), HostMtus::kHostsMax + 1);
    EXPECT_TRUE(std::ranges::is_sorted(list));
    EXPECT_EQ(list.front().ip, host(1));
    EXPECT_EQ(list.back().port, 1);
}

}  // namespace
}  // namespace posthaste::controlplane
