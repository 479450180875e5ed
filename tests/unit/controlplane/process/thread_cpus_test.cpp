// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/process/thread_cpus.h"

#include <gtest/gtest.h>

#include <fstream>
#include <string>

#include "tests/support/scratch_directory.h"

namespace posthaste::controlplane {
namespace {

using CpuList = std::vector<unsigned>;

HelperCpus helper_cpus_with(const std::string& isolated,
                            const CpuList& available,
                            const CpuList& lcores) {
    const support::ScratchDirectory root;
    std::filesystem::create_directories(root / "sys/devices/system/cpu");
    std::ofstream(root / "sys/devices/system/cpu/isolated") << isolated << '\n';
    return helper_cpus(available, lcores, root.path());
}

TEST(thread_cpus, spare_ones_are_neither_isolated_nor_those_of_lcores) {
    const CpuList all{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11};
    const HelperCpus cpus = helper_cpus_with("2-4,6,10-11", all, {1, 2, 5});
    EXPECT_EQ(cpus.spare, (CpuList{0, 7, 8, 9}));
    EXPECT_EQ(cpus.startup, cpus.spare);
    EXPECT_EQ(helper_cpus_with("", {0, 1, 2}, {1}).spare, (CpuList{0, 2}));
    EXPECT_EQ(helper_cpus({0, 1, 2}, {1}, "/no/such/folder").spare, (CpuList{0, 2}));
}

TEST(thread_cpus, without_a_spare_one_the_startup_uses_those_that_are_not_isolated) {
    const HelperCpus cpus = helper_cpus_with("2-3", {0, 1, 2, 3}, {0, 1, 2});
    EXPECT_EQ(cpus.spare, CpuList{});
    EXPECT_EQ(cpus.startup, (CpuList{0, 1}));
}

}  // namespace
}  // namespace posthaste::controlplane
