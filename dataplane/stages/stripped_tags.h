// SPDX-License-Identifier: BSD-3-Clause
// Puts VLAN tags that a NIC has stripped back into their frames. Runs on the lcore.
//
// The router never asks for stripping, but the host can turn it on for a virtual function. All
// later steps read the tag from the frame, and would take such a frame for an untagged one.
#pragma once

#include <rte_mbuf_core.h>

#include <cstdint>
#include <span>

namespace posthaste::dataplane {

// In `ol_flags` of a frame whose tag is missing.
inline constexpr std::uint64_t kStrippedTagFlags =
    RTE_MBUF_F_RX_VLAN_STRIPPED | RTE_MBUF_F_RX_QINQ_STRIPPED;

// A frame that had two tags, or has no room for one, gets a VLAN id that no port can have. It is
// then dropped as wrong_vlan.
void restore_stripped_tags(std::span<rte_mbuf* const> frames) noexcept;

}  // namespace posthaste::dataplane
