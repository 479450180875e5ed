// SPDX-License-Identifier: BSD-3-Clause
// The order of repairs for a NIC, and for the members of a bond.
#include "controlplane/service/repair_escalation.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {
namespace {

class repair_escalation : public testing::Test {
  protected:
    void restart_and_reset(std::size_t nic) {
        EXPECT_EQ(escalation_.next({.nic = nic, .has_spare = true}).repair, NicRepair::restart);
        EXPECT_EQ(escalation_.next({.nic = nic, .has_spare = true}).repair, NicRepair::reset);
    }

    void use_only(std::size_t nic, unsigned seconds = RepairEscalation::kProbationSeconds) {
        for (unsigned second = 0; second < seconds; ++second) {
            escalation_.observe(nic, true, false);
            escalation_.observe(1 - nic, false, false);
        }
    }

    RepairEscalation escalation_{2};
};

TEST_F(repair_escalation, the_last_usable_nic_is_never_excluded) {
    restart_and_reset(0);
    EXPECT_EQ(escalation_.next({}).repair, NicRepair::reset);
    EXPECT_EQ(escalation_.next({.has_spare = true}).repair, NicRepair::exclude);
    EXPECT_FALSE(escalation_.next({.nic = 1}).readmit);
}

TEST_F(repair_escalation, only_uninterrupted_use_proves_a_repair) {
    restart_and_reset(0);
    use_only(0, RepairEscalation::kProbationSeconds - 1);
    escalation_.observe(0, true, true);
    use_only(0, 1);
    use_only(1);
    EXPECT_EQ(escalation_.next({}).repair, NicRepair::reset);
    use_only(0);
    restart_and_reset(0);
}

TEST_F(repair_escalation, a_wrong_guess_is_readmitted_and_a_right_one_stays_out) {
    restart_and_reset(0);
    restart_and_reset(1);
    EXPECT_EQ(escalation_.next({.has_spare = true, .is_guess = true}).repair, NicRepair::exclude);
    const auto swap = escalation_.next({.nic = 1, .is_guess = true});
    EXPECT_EQ(swap.repair, NicRepair::exclude);
    EXPECT_EQ(swap.readmit, 0U);
    use_only(0);
    EXPECT_FALSE(escalation_.next({.is_guess = true}).readmit);
}

}  // namespace
}  // namespace posthaste::controlplane
