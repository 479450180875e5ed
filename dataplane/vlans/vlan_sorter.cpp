// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/vlans/vlan_sorter.h"

#include <rte_mbuf.h>

#include <algorithm>
#include <bit>

#include "routing/base/check.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

namespace {

// Returns the VLAN id; 0 if untagged. A frame too short for a tag may yield any id, which is
// harmless: the `parse` stage drops such a frame later.
unsigned vlan_of(const rte_mbuf& frame) noexcept {
    namespace outer = routing::outer;
    const std::uint32_t tag = std::byteswap(outer::load<std::uint32_t>(
        rte_pktmbuf_mtod(&frame, const std::uint8_t*) + outer::kEthertype));
    return tag >> 16 == outer::kEthertypeTag ? tag & 0x0fff : 0;
}

}  // namespace

VlanSorter::VlanSorter(std::uint16_t port, std::span<const VlanPort> others) {
    waiting_.push_back({.port = port});
    for (const VlanPort& other : others) {
        CHECK(other.vlan < kVlans);
        place_of_[other.vlan] = static_cast<std::uint8_t>(waiting_.size());
        waiting_.push_back({.port = other.port});
    }
}

void VlanSorter::add(std::span<rte_mbuf* const> frames) noexcept {
    Waiting* const ports = waiting_.data();
    for (rte_mbuf* const frame : frames) {
        Waiting& port = ports[place_of_[vlan_of(*frame)]];
        DCHECK(port.count < port.frames.size());
        port.frames[port.count++] = frame;
    }
}

VlanSorter::Batch VlanSorter::take(unsigned least, unsigned most) noexcept {
    DCHECK(least > 0 && most <= kBurstMax);
    for (Waiting& port : waiting_) {
        if (port.count < least) {
            continue;
        }
        const std::span<rte_mbuf*> all = std::span(port.frames).first(port.count);
        if (port.count <= most) {
            port.count = 0;
            return {port.port, all};
        }
        std::ranges::copy(all.first(most), batch_.begin());
        std::ranges::copy(all.subspan(most), port.frames.begin());
        port.count -= most;
        return {port.port, std::span(batch_).first(most)};
    }
    return {};
}

}  // namespace posthaste::dataplane
