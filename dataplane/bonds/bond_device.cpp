// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/bonds/bond_device.h"

#include <rte_errno.h>
#include <rte_eth_bond.h>
#include <rte_eth_bond_8023ad.h>
#include <rte_ethdev.h>
#include <rte_version.h>

#include <algorithm>
#include <array>
#include <bit>

#include "dataplane/ports/device_setup.h"
#include "dataplane/ports/port_text.h"

namespace posthaste::dataplane {

namespace {

#if RTE_VERSION >= RTE_VERSION_NUM(23, 11, 0, 0)
using LacpInfo = struct rte_eth_bond_8023ad_member_info;
constexpr auto kAddMember = rte_eth_bond_member_add;
constexpr auto kRemoveMember = rte_eth_bond_member_remove;
constexpr auto kMembersWithLink = rte_eth_bond_active_members_get;
constexpr auto kReadLacp = rte_eth_bond_8023ad_member_info;
#else
using LacpInfo = struct rte_eth_bond_8023ad_slave_info;
constexpr auto kAddMember = rte_eth_bond_slave_add;
constexpr auto kRemoveMember = rte_eth_bond_slave_remove;
constexpr auto kMembersWithLink = rte_eth_bond_active_slaves_get;
constexpr auto kReadLacp = rte_eth_bond_8023ad_slave_info;
#endif

std::unexpected<std::string> refused(const char* what, int error) {
    return std::unexpected(std::string("the bonding driver cannot ") + what +
                           (error == -1 ? "; its log has the cause" : ": " + why(error)));
}

std::uint8_t policy_of(BondHash hash) {
    constexpr std::array<std::uint8_t, 3> kPolicies = {
        BALANCE_XMIT_POLICY_LAYER2, BALANCE_XMIT_POLICY_LAYER23, BALANCE_XMIT_POLICY_LAYER34};
    return kPolicies[static_cast<std::size_t>(hash)];
}

MemberStatus lacp_status(const LacpInfo& info) {
    if ((info.actor_state & (STATE_DEFAULTED | STATE_EXPIRED)) != 0) {
        return {.state = MemberState::no_partner};
    }
    LacpPartner partner{.system = {},
                        .key = rte_be_to_cpu_16(info.partner.key),
                        .port = rte_be_to_cpu_16(info.partner.port_number)};
    std::copy_n(info.partner.system.addr_bytes, RTE_ETHER_ADDR_LEN, partner.system.bytes.begin());
    const bool distributes = (info.actor_state & STATE_DISTRIBUTING) != 0;
    return {distributes ? MemberState::active : MemberState::negotiating, partner};
}

}  // namespace

BondDevice::~BondDevice() {
    if (ethdev_ == kNoEthdev) {
        return;
    }
    hooks_.clear();
    (void)rte_eth_dev_stop(ethdev_);
    (void)rte_eth_dev_close(ethdev_);
    (void)rte_eth_bond_free(name_.c_str());
}

BondDevice::Done BondDevice::create(const PortOptions& options, const Port& model) {
    static unsigned serial = 0;
    name_ = "net_bonding_ph" + std::to_string(serial++);
    // The driver rejects SOCKET_ID_ANY, so use the mbuf pool's NUMA node, which has memory.
    const int node = std::max(options.pool->socket_id, rte_socket_id_by_idx(0));
    const int made =
        rte_eth_bond_create(name_.c_str(),
                            settings_.lacp ? BONDING_MODE_8023AD : BONDING_MODE_ACTIVE_BACKUP,
                            static_cast<std::uint8_t>(node));
    if (made < 0) {
        return refused("create the bond", made);
    }
    ethdev_ = static_cast<std::uint16_t>(made);
    rte_ether_addr address{};
    std::ranges::copy(model.mac().bytes, std::begin(address.addr_bytes));
    if (const int rc = rte_eth_bond_mac_address_set(ethdev_, &address); rc != 0) {
        return refused("set the MAC address", rc);
    }
    // While the bond has no members, all-multicast and promiscuous mode can be enabled whatever the
    // members support. The driver copies both modes to a member that becomes active.
    if (rte_eth_allmulticast_get(model.ethdev()) == 1) {
        (void)rte_eth_allmulticast_enable(ethdev_);
    }
    if (options.promiscuous) {
        (void)rte_eth_promiscuous_enable(ethdev_);
    }
    return settings_.lacp ? set_up_lacp() : Done{};
}

BondDevice::Done BondDevice::set_up_lacp() const {
    rte_eth_bond_8023ad_conf conf{};
    int rc = rte_eth_bond_8023ad_conf_get(ethdev_, &conf);
    // How long LACP waits for more links before it aggregates. The default of 2 s helps to choose
    // among aggregators, but the bonding driver has only one.
    conf.aggregate_wait_timeout_ms = 100;
    conf.update_timeout_ms = 20;  // period of the LACP state machines
    conf.tx_period_ms = 334;      // LACP allows three frames a second
    if (settings_.fast_rate) {
        // QueueHooks makes the partner send an LACP frame every second (the fast rate). The bonding
        // driver is unaware of that and still uses its long timeout, so shorten that timeout to
        // three such intervals.
        constexpr std::uint32_t kThreeFramesMs = 3'000;
        conf.long_timeout_ms = kThreeFramesMs;
        conf.short_timeout_ms = kThreeFramesMs - 1;
    }
    rc = rc != 0 ? rc : rte_eth_bond_8023ad_setup(ethdev_, &conf);
    rc = rc != 0 ? rc : rte_eth_bond_xmit_policy_set(ethdev_, policy_of(settings_.hash));
    return rc == 0 ? Done{} : refused("set up LACP", rc);
}

BondDevice::Done BondDevice::configure(const PortOptions& options, const Port& model) const {
    rte_eth_dev_info info{};
    std::uint16_t mtu = 0;
    int rc = rte_eth_dev_get_mtu(model.ethdev(), &mtu);
    rc = rc != 0 ? rc : rte_eth_dev_info_get(ethdev_, &info);
    if (rc != 0) {
        return refused("configure the bond", rc);
    }
    DeviceSetup setup = model.setup();
    setup.members = members_.load(std::memory_order_relaxed);
    rte_eth_conf& conf = setup.conf;
    conf.intr_conf = {};
    // Use the lower of the device's and the configured MTU, since af_packet always reports 1500.
    conf.rxmode.mtu = std::min(mtu, options.mtu);
    conf.rxmode.offloads &= info.rx_offload_capa;
    conf.txmode.offloads &= info.tx_offload_capa;
    conf.rx_adv_conf.rss_conf.rss_hf &= info.flow_type_rss_offloads;
    Done done = set_up_device(ethdev_, setup);
    if (!done && (conf.link_speeds & RTE_ETH_LINK_SPEED_FIXED) != 0) {
        // The bonding driver refuses a fixed speed that its members accept but do not advertise.
        conf.link_speeds &= ~RTE_ETH_LINK_SPEED_FIXED;
        done = set_up_device(ethdev_, setup);
    }
    return done;
}

BondDevice::Done BondDevice::start(const PortOptions& options, const Port& model) {
    if (auto done = configure(options, model); !done) {
        return done;
    }
    if (!settings_.lacp && !hooks_.empty_backups(ethdev_, model.rx_queues(), members_)) {
        return refused("get a receive callback", rte_errno);
    }
    const int rc = rte_eth_dev_start(ethdev_);
    return rc == 0 ? Done{} : refused("start the bond", rc);
}

BondDevice::Done BondDevice::add(std::uint16_t member) {
    if (const int rc = kAddMember(ethdev_, member); rc != 0) {
        return refused("add the member", rc);
    }
    members_.fetch_or(std::uint64_t{1} << member, std::memory_order_release);
    return {};
}

void BondDevice::remove(std::uint16_t member) {
    const std::uint64_t bit = std::uint64_t{1} << member;
    const std::uint64_t others = members_.fetch_and(~bit, std::memory_order_release) & ~bit;
    if (!settings_.lacp && others != 0) {
        // Make another member the active one before the removal: the bonding driver would fail over
        // only after waiting for the leaving member. Also, when all links are down, the driver
        // keeps polling its primary member even after that member's removal.
        auto next = static_cast<std::uint16_t>(std::countr_zero(others));
        for (std::uint16_t other = 0; other < RTE_MAX_ETHPORTS; ++other) {
            const bool is_better = (others >> other & 1) != 0 && has_link(other) &&
                                   (!has_link(next) || other == rte_eth_bond_primary_get(ethdev_));
            next = is_better ? other : next;
        }
        prefer(next);
    }
    preferred_ = kNoEthdev;
    // Silence the log: the driver tries to free the member's queues, which ethdev rightly refuses
    // for a running device, with an error message.
    const int level = rte_log_get_level(static_cast<std::uint32_t>(rte_eth_dev_logtype));
    (void)rte_log_set_level(static_cast<std::uint32_t>(rte_eth_dev_logtype), RTE_LOG_CRIT);
    (void)kRemoveMember(ethdev_, member);
    (void)rte_log_set_level(static_cast<std::uint32_t>(rte_eth_dev_logtype),
                            static_cast<std::uint32_t>(level));
}

void BondDevice::prefer(std::uint16_t member) noexcept {
    preferred_ = member;
    (void)rte_eth_bond_primary_set(ethdev_, member);
}

bool BondDevice::has_link(std::uint16_t member) const noexcept {
    std::array<std::uint16_t, RTE_MAX_ETHPORTS> linked{};
    const int count = kMembersWithLink(ethdev_, linked.data(), linked.size());
    return std::count(linked.begin(), linked.begin() + std::max(count, 0), member) > 0;
}

MemberStatus BondDevice::status_of(std::uint16_t member) const noexcept {
    if (!settings_.lacp && has_link(member)) {
        const bool is_active = rte_eth_bond_primary_get(ethdev_) == member;
        return {.state = is_active ? MemberState::active : MemberState::standby};
    }
    LacpInfo info{};
    return settings_.lacp && kReadLacp(ethdev_, member, &info) == 0 ? lacp_status(info)
                                                                    : MemberStatus{};
}

}  // namespace posthaste::dataplane
