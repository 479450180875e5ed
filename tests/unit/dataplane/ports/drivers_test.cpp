// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/drivers.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <iomanip>
#include <sstream>
#include <string>

#include "dataplane/ports/port_text.h"
#include "tests/support/source_root.h"

namespace posthaste::dataplane {
namespace {

TEST(drivers, each_row_has_a_source_and_is_found_by_its_name) {
    for (const DriverTraits& row : all_drivers()) {
        EXPECT_NE(row.source.find('/'), std::string_view::npos) << row.prefix;
        EXPECT_EQ(&traits_of(row.prefix), &row) << "an earlier row hides " << row.prefix;
        EXPECT_LE(row.habits.descriptors_min, kCardDescriptorsMin) << row.prefix;
    }
}

TEST(drivers, only_an_ixgbe_nic_with_a_module_cage_is_restarted_without_link) {
    constexpr unsigned kX520Sfp = 0x10fb;
    constexpr unsigned kX540Copper = 0x1528;
    EXPECT_TRUE(traits_of("ixgbe").habits.misses_new_module(kX520Sfp));
    EXPECT_FALSE(traits_of("ixgbe").habits.misses_new_module(kX540Copper));
    EXPECT_FALSE(traits_of("ixgbe_vf").habits.misses_new_module(0));
    EXPECT_FALSE(traits_of("i40e").habits.misses_new_module(0));
}

TEST(drivers, an_error_code_of_a_nic_is_not_shown_as_a_system_error) {
    EXPECT_EQ(why(-EINVAL), "Invalid argument");
    EXPECT_EQ(why(0x4000'0000),
              "the NIC, or the host of a virtual function, has refused the request (driver code "
              "1073741824)");
}

TEST(drivers, a_name_may_lack_net) {
    EXPECT_EQ(traits_of("mlx5_pci").prefix, "net_mlx5");
    EXPECT_EQ(traits_of("virtio_user0").prefix, "net_virtio_user");
}

TEST(drivers, only_those_with_a_cheap_and_reliable_descriptor_status_are_asked) {
    for (const char* const name : {"e1000_em", "e1000_igb_vf", "i40e", "iavf", "ice", "ixgbe_vf"}) {
        EXPECT_TRUE(traits_of(name).habits.has_descriptor_status) << name;
    }
    for (const char* const name : {"mlx5_pci", "bnxt", "qede", "axgbe", "netvsc", "bonding"}) {
        EXPECT_FALSE(traits_of(name).habits.has_descriptor_status) << name;
    }
}

TEST(drivers, a_card_with_its_own_binding_is_found_by_its_ids) {
    const auto prefix = [](unsigned vendor, unsigned device) {
        const DriverTraits* const row = driver_of_card(vendor, device);
        return row == nullptr ? "" : row->prefix;
    };
    EXPECT_EQ(prefix(0x8086, 0x1572), "net_i40e");
    EXPECT_EQ(prefix(0x8086, 0x10fb), "") << "82599";
    EXPECT_EQ(prefix(0x15b3, 0x1007), "net_mlx4");
    EXPECT_EQ(prefix(0x15b3, 0x1fff), "net_mlx5") << "a later model";
    EXPECT_EQ(prefix(0, 0), "");
}

// The rows of CARDS in service_steps.py.
std::string rows_for_the_service() {
    constexpr std::size_t kIdsPerLine = 14;
    std::ostringstream text;
    text << std::hex << std::setfill('0');
    for (const DriverTraits& row : all_drivers()) {
        if (row.cards.binding == Binding::any_module) {
            continue;
        }
        text << "    (0x" << row.cards.vendor << ", \"";
        for (std::size_t i = 0; i < row.cards.devices.size(); ++i) {
            text << (i == 0 ? "" : " ") << (i > 0 && i % kIdsPerLine == 0 ? "\"\n     \"" : "")
                 << std::setw(4) << row.cards.devices[i];
        }
        const bool is_long = row.cards.devices.size() > 5;
        text << (is_long ? "\",\n     \"" : "\", \"") << modules_of(row.cards) << "\"),  # "
             << row.prefix << '\n';
    }
    return text.str();
}

TEST(drivers, the_service_has_the_bindings_of_the_table) {
    const std::string path =
        std::string(support::source_root()) + "/tools/packaging/service_steps.py";
    std::ostringstream file;
    file << std::ifstream(path).rdbuf();
    std::string script = file.str();
    const std::size_t name = script.find("\nCARDS: ");
    ASSERT_NE(name, std::string::npos);
    const std::size_t begin = script.find('\n', name + 1) + 1;
    const std::size_t bytes = script.find("\n)\n", name) + 1 - begin;
    if (std::getenv("POSTHASTE_WRITE_GOLDEN") != nullptr) {
        std::ofstream(path) << script.replace(begin, bytes, rows_for_the_service());
    } else {
        EXPECT_EQ(script.substr(begin, bytes), rows_for_the_service())
            << "POSTHASTE_WRITE_GOLDEN=1 writes the rows";
    }
}

}  // namespace
}  // namespace posthaste::dataplane
