// SPDX-License-Identifier: BSD-3-Clause
// Goal: a router whose card asks for a reset goes on with its other ports, keeps its workers off
// the card meanwhile, uses it again afterwards, and loses no buffer. Method: a whole router in this
// process, between devices that always have frames; the reset is this program's own.
#include <gtest/gtest.h>
#include <rte_ethdev.h>

#include <atomic>
#include <cstdint>

#include "controlplane/core/workers.h"
#include "controlplane/ports/ports.h"
#include "tests/support/eal_fixture.h"
#include "tests/support/eal_lcores.h"
#include "tests/support/eventually.h"
#include "tests/support/live_router.h"

namespace {

std::atomic<std::uint64_t> cycles{0};  // of the control thread
std::atomic<unsigned> resets{0};
std::atomic<std::uint64_t> polled_in_reset{0};
std::atomic<std::uint64_t> cycles_a_reset{0};

std::uint64_t frames_of(std::uint16_t ethdev) {
    rte_eth_stats stats{};
    return rte_eth_stats_get(ethdev, &stats) == 0 ? stats.ipackets : 0;
}

}  // namespace

// Takes the place of the library's. It lasts until the control thread has worked for a while, as
// it must, and counts the frames that workers take from the device meanwhile.
extern "C" int rte_eth_dev_reset(std::uint16_t ethdev) {
    const std::uint64_t frames = frames_of(ethdev);
    const std::uint64_t end = cycles + cycles_a_reset;
    EXPECT_TRUE(posthaste::support::eventually([end] { return cycles >= end; }))
        << "the control thread waits for the reset";
    polled_in_reset += frames_of(ethdev) - frames;
    ++resets;
    return rte_eth_dev_stop(ethdev);
}

namespace posthaste::controlplane {
namespace {

Config two_ports() {
    Config config;
    config.eal.hugepages = false;
    config.dataplane.workers = 1;
    config.agents.agents_max = 1'000;
    for (const char* device : {"net_null0", "net_null1"}) {
        PortConfig port;
        port.name = device;
        port.device = device;
        port.addresses = {*routing::Prefix::from_text("10.0.0.1/24")};  // is announced
        config.ports.push_back(port);
    }
    return config;
}

const bool kArguments =
    support::eal_argument("-m" + std::to_string(plan_memory(two_ports()).total_mb())) &&
    support::eal_argument(support::lcores_argument(2));

class device_reset : public testing::Test {
  protected:
    template <typename Condition>
    bool work_until(Condition condition) {
        return support::eventually([&] {
            router_.turn();
            ++cycles;
            return condition();
        });
    }

    [[nodiscard]] std::uint64_t received(std::size_t port) const {
        return router_.module<Workers>()[0].counters().port[port].received.read();
    }

    [[nodiscard]] std::uint64_t tx_discarded(std::size_t port) const {
        return router_.module<Workers>()[0].counters().port[port].tx_discarded.read();
    }

    // What the driver's thread does.
    void ask_for_reset(std::size_t port) {
        dataplane::set_device_state(router_.module<Ports>()[port].device->ethdev(),
                                    dataplane::DeviceState::needs_reset);
    }

    test::LiveRouter router_{two_ports()};
};

TEST_F(device_reset, keeps_workers_off_the_device_and_puts_it_to_use_again) {
    ASSERT_TRUE(work_until([&] { return received(0) > 0 && received(1) > 0; }));
    resets = 0;
    cycles_a_reset = 50;
    ask_for_reset(0);
    ASSERT_TRUE(work_until([&] { return !router_.module<Ports>()[0].up; }));
    const std::uint64_t other = received(1);
    // The reset begins when the worker has discarded what was injected before the pause.
    ASSERT_TRUE(work_until([&] { return resets == 1; }));
    const std::uint64_t discarded = tx_discarded(0);
    ASSERT_TRUE(work_until([&] { return router_.module<Ports>()[0].up; }));
    EXPECT_EQ(resets, 1U);
    EXPECT_EQ(polled_in_reset, 0U);
    EXPECT_GT(received(1), other) << "the other port waits";
    const std::uint64_t before = received(0);
    EXPECT_TRUE(work_until([&] { return received(0) > before; }));
    EXPECT_EQ(tx_discarded(0), discarded)
        << "frames that announce the port were sent before it was up";
}

TEST_F(device_reset, may_be_under_way_when_the_router_ends) {
    resets = 0;
    cycles_a_reset = 0;
    ask_for_reset(0);
    EXPECT_TRUE(work_until([&] { return resets > 0; }));
}

}  // namespace
}  // namespace posthaste::controlplane
