// SPDX-License-Identifier: BSD-3-Clause
// Which member of an active-backup bond is active. Like a PCI NIC, and unlike a kernel interface,
// a net_null device stays in the bond while it has no link.
#include "dataplane/bonds/bond.h"

#include <gtest/gtest.h>
#include <rte_alarm.h>
#include <rte_ethdev.h>

#include <atomic>

#include "tests/component/dataplane/port_bench.h"
#include "tests/support/eventually.h"

namespace posthaste::dataplane {
namespace {

class ActiveBackup : public PortTest {
  protected:
    void TearDown() override {
        bond_.reset();
        PortTest::TearDown();
    }

    void open(const std::string& preferred) {
        auto opened = Bond::open(options(""),
                                 {.settings = {.lacp = false},
                                  .members = {"net_null0", "net_null1", "net_null2"},
                                  .preferred = preferred});
        ASSERT_TRUE(opened) << opened.error();
        bond_ = std::move(*opened);
        for (std::size_t member = 0; member < bond_->size(); ++member) {
            await_link(member, true);
        }
    }

    // net_null has a link while it runs. Returns when the bonding driver has handled the change.
    void set_link(std::size_t member, bool up) {
        const std::uint16_t ethdev = bond_->devices()[member]->ethdev();
        ASSERT_EQ(up ? rte_eth_dev_start(ethdev) : rte_eth_dev_stop(ethdev), 0);
        await_link(member, up);
    }

    void await_link(std::size_t member, bool up) {
        ASSERT_TRUE(support::eventually([&] {
            bond_->refresh();
            return is_usable((*bond_)[member].status.state) == up;
        }));
        await_interrupt_thread();
        bond_->refresh();
    }

    static void await_interrupt_thread() {
        static std::atomic<bool> has_run;
        has_run = false;
        ASSERT_EQ(rte_eal_alarm_set(
                      1, [](void*) { has_run = true; }, nullptr),
                  0);
        ASSERT_TRUE(support::eventually([] { return has_run.load(); }));
    }

    void remove(std::size_t member) {
        bond_->set_excluded(member, true);
        const auto step = bond_->next_step(0);
        ASSERT_TRUE(step.has_value() && step->kind == MemberStep::Kind::leave);
        bond_->begin(*step);
        ASSERT_TRUE(bond_->run(*step));
        bond_->end(*step, true, 0);
        bond_->refresh();
    }

    [[nodiscard]] bool is_active(std::size_t member) const {
        return (*bond_)[member].status.state == MemberState::active;
    }

  private:
    std::unique_ptr<Bond> bond_;
};

TEST_F(ActiveBackup, does_not_fail_back_after_a_member_was_removed) {
    ASSERT_NO_FATAL_FAILURE(open(""));
    ASSERT_TRUE(is_active(0));
    remove(2);
    set_link(0, false);
    ASSERT_TRUE(is_active(1));
    set_link(0, true);
    EXPECT_TRUE(is_active(1));
}

TEST_F(ActiveBackup, fails_back_to_the_configured_primary_after_another_member_was_removed) {
    ASSERT_NO_FATAL_FAILURE(open("net_null1"));
    ASSERT_TRUE(is_active(1));
    set_link(1, false);
    remove(2);
    ASSERT_TRUE(is_active(0));
    set_link(1, true);
    EXPECT_TRUE(is_active(1));
}

}  // namespace
}  // namespace posthaste::dataplane
