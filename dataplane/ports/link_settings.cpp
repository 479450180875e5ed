// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/link_settings.h"

#include <rte_ethdev.h>

#include <algorithm>
#include <cerrno>

#include "dataplane/ports/drivers.h"
#include "dataplane/ports/port_text.h"

namespace posthaste::dataplane {

namespace {

// 0 if this DPDK release does not know the speed. `speed` is an index of kNicSpeedNames.
std::uint32_t link_speed_flag(std::size_t speed) {
    constexpr std::array<std::uint32_t, kNicSpeedNames.size()> kMbps = {
        0, 1'000, 2'500, 5'000, 10'000, 25'000, 40'000, 50'000, 100'000, 200'000, 400'000};
    return rte_eth_speed_bitflag(kMbps[speed], RTE_ETH_LINK_FULL_DUPLEX);
}

// Many other drivers list speeds in speed_capa, but silently ignore link_speeds.
bool applies_link_speed(const DriverTraits& traits) {
    constexpr std::array<std::string_view, 6> kPrefixes = {
        "net_bnxt", "net_e1000", "net_i40e", "net_ice", "net_igc", "net_ixgbe"};
    return std::ranges::count(kPrefixes, traits.prefix) > 0;
}

std::string fec_setting(Fec fec) {
    return "fec = " + std::string(kFecNames[static_cast<std::size_t>(fec)]);
}

}  // namespace

tl::expected<std::uint32_t, std::string> link_speeds_for(const rte_eth_dev_info& info,
                                                         NicSpeed speed,
                                                         Fec fec) {
    const DriverTraits& traits = traits_of(info.driver_name);
    const bool kernel_owns_link =
        traits.cards.binding == Binding::kernel_driver || traits.has_packet_sockets;
    const std::string unsupported =
        std::string(" is not supported with the driver ") + info.driver_name + "; remove the key" +
        (kernel_owns_link ? ", and configure the interface with ethtool" : "");
    if (fec != Fec::unchanged && (kernel_owns_link || traits.needs_address)) {
        return tl::unexpected(fec_setting(fec) + unsupported);
    }
    if (speed == NicSpeed::automatic) {
        return std::uint32_t{RTE_ETH_LINK_SPEED_AUTONEG};
    }
    const auto index = static_cast<std::size_t>(speed);
    const std::string setting = "link_speed = " + std::string(kNicSpeedNames[index]);
    if (!applies_link_speed(traits)) {
        return tl::unexpected(setting + unsupported);
    }
    if ((info.speed_capa & link_speed_flag(index)) == 0) {
        std::string allowed = "auto";
        for (std::size_t other = 1; other < kNicSpeedNames.size(); ++other) {
            if ((info.speed_capa & link_speed_flag(other)) != 0) {
                allowed.append(", ").append(kNicSpeedNames[other]);
            }
        }
        return tl::unexpected(setting + " is not supported by the NIC; allowed: " + allowed);
    }
    // Slower links are usually BASE-T, which must negotiate. They advertise only this speed.
    return link_speed_flag(index) | (speed >= NicSpeed::g10 ? RTE_ETH_LINK_SPEED_FIXED : 0U);
}

tl::expected<void, std::string> set_fec(std::uint16_t ethdev, Fec fec) {
    if (fec == Fec::unchanged) {
        return {};
    }
    constexpr std::array<std::uint32_t, kFecNames.size()> kMasks = {
        0,
        RTE_ETH_FEC_MODE_CAPA_MASK(AUTO),
        RTE_ETH_FEC_MODE_CAPA_MASK(NOFEC),
        RTE_ETH_FEC_MODE_CAPA_MASK(BASER),
        RTE_ETH_FEC_MODE_CAPA_MASK(RS)};
    const int rc = rte_eth_fec_set(ethdev, kMasks[static_cast<std::size_t>(fec)]);
    if (rc == -ENOTSUP) {
        return tl::unexpected(
            fec_setting(fec) +
            " is not supported by the driver in this DPDK release; remove the key");
    }
    if (rc != 0) {
        return tl::unexpected(fec_setting(fec) + " is refused by the NIC: " + why(rc) +
                              "; choose a mode that it supports at this link speed");
    }
    return {};
}

}  // namespace posthaste::dataplane
