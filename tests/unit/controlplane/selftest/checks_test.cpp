// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/checks.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>

namespace {

using namespace posthaste;
using namespace posthaste::controlplane::selftest;
using routing::ChecksumHint;

constexpr routing::Mac kSecondMac = {{2, 9, 9, 9, 9, 9}};

// Two good cards with four queues. Faults act on the frames from the first to the second.
struct ModelCable final : Cable {
    const CableEnd& end(Side side) const override { return ends[side]; }

    Link link(Side side) override {
        return {.up = side == 0 || (clock >= up_from_ms && clock < up_until_ms),
                .megabits = 10'000,
                .idle_members = {},
                .standby_members = {}};
    }

    std::vector<Fate> exchange(Side from, std::span<const Probe> probes) override {
        std::vector<Fate> fates;
        for (const Probe& probe : probes) {
            Fate& fate = fates.emplace_back();
            fate.copies = clock >= forwards_from_ms ? 1 : 0;
            fate.intact = true;
            fate.vlan = probe.vlan;
            fate.rx_queue = static_cast<std::uint16_t>(probe.flow / 4 % 4);
            fate.hint = probe.wrong_checksum ? ChecksumHint::bad : ChecksumHint::good;
            if (from == 0) {
                fault(probe, fate);
            }
        }
        return fates;
    }

    void join(Side, std::uint16_t, const routing::IpAddress&) override { has_joined = true; }

    Flood overflow(Side, const Probe&) override { return overflown; }

    Flood load(Side, std::span<const Probe>, std::uint64_t rate, std::uint32_t ms) override {
        clock += ms;
        load_ms += ms;
        const std::uint64_t sent = rate == 0 ? sender_rate : std::min(rate, sender_rate);
        const std::uint64_t received = sent <= lossless_rate ? sent : sent / 2;
        return {.sent = sent * ms / 1'000, .received = received * ms / 1'000, .missed = 0};
    }

    std::uint64_t now_ms() override { return clock; }

    void pause(std::uint32_t ms) override { clock += ms; }

    CableEnd ends[2] = {{"a", {{2, 0, 0, 0, 0, 1}}, 4, 4, 4, true, kSecondMac},
                        {"b", {{2, 0, 0, 0, 0, 2}}, 4, 4, 4, true, kSecondMac}};
    std::function<void(const Probe&, Fate&)> fault = [](const Probe&, Fate&) {};
    std::uint64_t clock = 0;
    std::uint64_t up_from_ms = 0;
    std::uint64_t up_until_ms = UINT64_MAX;
    std::uint64_t forwards_from_ms = 0;
    Flood overflown{.sent = 2'000, .received = 1'000, .missed = 1'000};
    std::uint64_t sender_rate = 8'000'000;
    std::uint64_t lossless_rate = UINT64_MAX;
    std::uint64_t load_ms = 0;
    bool has_joined = false;
};

class selftest_checks : public testing::Test {
  protected:
    selftest_checks() {
        plan.config.ports.resize(2);
        plan.networks = {{7, 9'000}};
        plan.uses_ipv4 = plan.uses_ipv6 = plan.uses_shared_address = true;
        plan.rate_ms = 20'000;
        plan.wait_ms = 40'000;
    }

    // "VERDICT CHECK SUBJECT" of all warnings and failures.
    std::set<std::string> run() {
        std::set<std::string> faults;
        std::string name;
        results.clear();
        run_checks(
            plan,
            cable,
            {[&](const std::string& check, const std::string& subject) {
                 name = check + " " + subject;
             },
             [&](const CheckResult& result) {
                 const bool is_fault = result.verdict >= Verdict::warning;
                 EXPECT_EQ(result.cure.empty(), !is_fault) << result.text;
                 if (is_fault) {
                     faults.insert((result.verdict == Verdict::failed ? "failed " : "warning ") +
                                   name);
                 }
                 CheckResult& worst = results.try_emplace(name, result).first->second;
                 worst = result.verdict > worst.verdict ? result : worst;
             }});
        return faults;
    }

    void expect_only(const std::string& verdict, const std::string& name, const char* words) {
        EXPECT_EQ(run(), std::set<std::string>{verdict + " " + name});
        EXPECT_NE(results[name].text.find(words), std::string::npos) << results[name].text;
    }

    void drop(const std::function<bool(const Probe&)>& is_dropped) {
        cable.fault = [is_dropped](const Probe& probe, Fate& fate) {
            fate.copies = is_dropped(probe) ? 0 : fate.copies;
        };
    }

    Plan plan;
    ModelCable cable;
    std::map<std::string, CheckResult> results;  // the first of the worst, by "CHECK SUBJECT"
};

TEST_F(selftest_checks, good_cards_pass_also_after_a_slow_link_and_spanning_tree) {
    cable.up_from_ms = 9'000;
    cable.forwards_from_ms = 39'000;
    EXPECT_TRUE(run().empty());
    EXPECT_EQ(results["rate b > a"].text,
              "frames of 114 bytes: 8000000 frames/s without loss, 8576 Mbit/s, 85% of the "
              "link; limited by the sender");
}

TEST_F(selftest_checks, a_link_that_is_lost_under_load_fails) {
    cable.up_until_ms = 1'000;
    expect_only("failed", "link b", "lost during the test");
}

TEST_F(selftest_checks, a_network_that_fails_in_one_direction_is_told_from_a_dead_sender) {
    drop([](const Probe&) { return true; });
    expect_only("failed", "network a > b", "in the other direction");
    cable.fault = [](const Probe&, Fate& fate) { fate = {.refused = true}; };
    expect_only("failed", "network a > b", "accept no frames");
    EXPECT_EQ(cable.load_ms, 0U);
}

TEST_F(selftest_checks, a_stripped_tag_and_a_wrong_mac_filter_are_told_from_a_missing_vlan) {
    cable.fault = [](const Probe&, Fate& fate) { fate.vlan = 0; };
    expect_only("failed", "vlan a > b", "frames arrive untagged");
    drop([](const Probe& probe) { return !probe.destination.is_group(); });
    expect_only("failed", "vlan a > b", "broadcasts arrive, but");
    cable.fault = [](const Probe&, Fate& fate) { fate.intact = false; };
    expect_only("failed", "vlan a > b", "corrupted");
}

TEST_F(selftest_checks, the_search_finds_each_mtu) {
    for (unsigned mtu = kShortestPacket; mtu < 9'000; ++mtu) {
        drop([mtu](const Probe& probe) { return probe.ip_bytes > mtu; });
        ASSERT_EQ(check_mtu({cable, 0, 7}, 9'000).passes, mtu);
    }
    drop([](const Probe& probe) { return probe.ip_bytes > 8'996; });
    expect_only("failed", "mtu a > b", "no room for the tag");
}

TEST_F(selftest_checks, a_dead_transmit_queue_is_blamed_on_nothing_else) {
    drop([](const Probe& probe) { return probe.tx_queue == 0; });
    expect_only("failed", "tx-queues a > b", "transmit queue 0 of a");
    EXPECT_EQ(results["rate a > b"].verdict, Verdict::skipped);
}

TEST_F(selftest_checks, poor_spreading_is_named) {
    cable.fault = [](const Probe& probe, Fate& fate) {
        fate.rx_queue = (probe.source_ip.bytes[3] + probe.source_ip.bytes[15]) % 4;
    };
    expect_only("warning", "rx-queues a > b", "not by UDP ports");
    cable.fault = [](const Probe&, Fate& fate) { fate.rx_queue %= 2; };
    expect_only("warning", "rx-queues a > b", "queues 2, 3 of b");
    cable.fault = [turn = 0U](const Probe&, Fate& fate) mutable { fate.rx_queue = ++turn % 4; };
    expect_only("failed", "rx-queues a > b", "reordered");
}

TEST_F(selftest_checks, faults_of_delivery_are_told_apart) {
    drop([](const Probe& probe) { return probe.flow % 3 == 1; });
    expect_only("failed", "delivery a > b", "the same flows");
    cable.fault = [](const Probe&, Fate& fate) { fate.copies = 2; };
    expect_only("failed", "delivery a > b", "more than once");
    cable.fault = [](const Probe& probe, Fate& fate) { fate.intact = probe.flow != 99; };
    expect_only("failed", "delivery a > b", "2 of 512 frames arrive corrupted");
}

TEST_F(selftest_checks, a_filter_fails_only_if_the_file_relies_on_it) {
    drop([](const Probe& probe) { return probe.source == kSecondMac; });
    expect_only("failed", "second-mac a > b", "no frame from a second");
    drop([](const Probe& probe) { return probe.destination == kSecondMac; });
    expect_only("failed", "second-mac a > b", "no frame to a second");
    drop([](const Probe& probe) { return probe.destination.bytes[0] == 0xff; });
    expect_only("failed", "broadcast a > b", "ARP");
    drop([](const Probe& probe) { return probe.destination.bytes[0] == 0x33; });
    expect_only("failed", "multicast a > b", "neighbour discovery");
    drop([](const Probe& probe) { return probe.destination_ip == kVrrpGroup; });
    expect_only("failed", "multicast a > b", "224.0.0.18");
    plan.uses_shared_address = false;
    expect_only("warning", "multicast a > b", "does not use");
}

TEST_F(selftest_checks, a_switch_that_snoops_mld_is_no_fault) {
    drop([this](const Probe& probe) {
        return probe.destination.bytes[0] == 0x33 && !cable.has_joined;
    });
    EXPECT_TRUE(run().empty());
}

TEST_F(selftest_checks, false_verdicts_on_checksums_are_named_and_a_drop_is_not) {
    cable.fault = [](const Probe& probe, Fate& fate) {
        fate.hint = probe.source_ip.family == routing::Family::ipv6 ? ChecksumHint::bad : fate.hint;
    };
    expect_only("failed", "checksums a > b", "drop messages over IPv6");
    cable.fault = [](const Probe&, Fate& fate) { fate.hint = ChecksumHint::good; };
    expect_only("warning", "checksums a > b", "accept damaged messages");
    drop([](const Probe& probe) { return probe.wrong_checksum; });
    EXPECT_TRUE(run().empty());
}

TEST_F(selftest_checks, a_silent_loss_counter_is_a_warning_and_flow_control_is_not) {
    cable.overflown.missed = 899;
    EXPECT_EQ(check_loss_counter({cable, 0, 0}).verdict, Verdict::warning);
    cable.overflown.missed = 900;
    EXPECT_EQ(check_loss_counter({cable, 0, 0}).verdict, Verdict::ok);
    cable.overflown = {.sent = 500, .received = 500, .missed = 0};
    EXPECT_EQ(check_loss_counter({cable, 0, 0}).verdict, Verdict::skipped);
}

TEST_F(selftest_checks, the_rate_is_never_above_the_true_one_and_its_time_is_bounded) {
    for (const std::uint64_t rate : {7'900'000U, 5'000'000U, 3'000'000U, 1'000'000U}) {
        cable.lossless_rate = rate;
        cable.load_ms = 0;
        EXPECT_TRUE(run().empty());
        const std::uint64_t found = results["rate a > b"].figures.at(1).second;
        EXPECT_LE(found, rate);
        EXPECT_GE(found, rate * 9 / 10);
        EXPECT_LE(cable.load_ms, plan.rate_ms);
    }
    cable.lossless_rate = 0;
    EXPECT_EQ(run(), (std::set<std::string>{"warning rate a > b", "warning rate b > a"}));
}

}  // namespace
