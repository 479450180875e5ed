// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/stripped_tags.h"

#include <rte_ether.h>
#include <rte_mbuf.h>

#include <array>
#include <cstring>

namespace posthaste::dataplane {

namespace {

constexpr std::uint16_t kVlanIdMask = 0x0fff;
constexpr std::uint16_t kReservedVlanId = 0x0fff;  // IEEE 802.1Q
constexpr std::size_t kMacAddressBytes = 2 * std::size_t{RTE_ETHER_ADDR_LEN};

// Unlike rte_vlan_insert(), this also handles a driver's external buffers.
void restore_stripped_tag(rte_mbuf& frame) noexcept {
    // iavf sets this flag for a single tag too, with an outer tag of 0.
    const bool had_two = (frame.ol_flags & RTE_MBUF_F_RX_QINQ_STRIPPED) != 0 &&
                         (frame.vlan_tci_outer & kVlanIdMask) != 0;
    frame.ol_flags &= ~kStrippedTagFlags;
    // VLAN 0 only carries a priority. A shorter frame is dropped anyway.
    if ((!had_two && (frame.vlan_tci & kVlanIdMask) == 0) ||
        frame.data_len < kMacAddressBytes + RTE_VLAN_HLEN) {
        return;
    }
    char* const start = rte_pktmbuf_prepend(&frame, RTE_VLAN_HLEN);
    if (start != nullptr) {
        std::memmove(start, start + RTE_VLAN_HLEN, kMacAddressBytes);
    }
    const std::array<rte_be16_t, 2> tag = {
        RTE_BE16(RTE_ETHER_TYPE_VLAN),
        rte_cpu_to_be_16(had_two || start == nullptr ? kReservedVlanId : frame.vlan_tci)};
    std::memcpy(rte_pktmbuf_mtod(&frame, char*) + kMacAddressBytes, tag.data(), sizeof tag);
}

}  // namespace

void restore_stripped_tags(std::span<rte_mbuf* const> frames) noexcept {
    for (rte_mbuf* const frame : frames) {
        if ((frame->ol_flags & kStrippedTagFlags) != 0) [[unlikely]] {
            restore_stripped_tag(*frame);
        }
    }
}

}  // namespace posthaste::dataplane
