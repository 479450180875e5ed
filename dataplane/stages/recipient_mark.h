// SPDX-License-Identifier: BSD-3-Clause
// Recipient mark: remembers in the mbuf which recipient a multicast frame is for while it waits at
// the control thread. Without it, the frame would be copied again when it returns.
//
// The mark is in the flow director field (hash.fdir.hi), which nothing else here uses. An mbuf flag
// says that it is valid; allocating an mbuf clears that flag. The mark is the agent slot of the
// agent's Fib entry, or a router number. It is checked against the provider set when it is read.
#pragma once

#include <rte_mbuf.h>

#include <cstdint>

#include "dataplane/burst/burst.h"

namespace posthaste::dataplane {

inline constexpr std::uint32_t kNoRecipient = 0xffffffff;
inline constexpr std::uint32_t kRouterRecipient = 0x80000000;  // plus its number; else a agent slot

// In the mbuf of a frame that a policy has redirected, in case it is resubmitted. No port is set up
// to report flexible bytes, and allocating an mbuf clears the flag.
inline constexpr std::uint64_t kRedirectedMark = RTE_MBUF_F_RX_FDIR_FLX;

[[nodiscard]] inline bool was_redirected(const Burst& burst, unsigned lane) noexcept {
    return burst.origin == Origin::resubmitted &&
           (burst.frame[lane]->ol_flags & kRedirectedMark) != 0;
}

// The recipient of a multicast lane, from its dst_route.
[[nodiscard]] inline std::uint32_t recipient_of(const Burst& burst, unsigned lane) noexcept {
    const routing::FibEntry* const target = burst.dst_route[lane];
    if (!burst.multicast.has(lane) || target == nullptr) {
        return kNoRecipient;
    }
    return target->kind == routing::RouteKind::local ? target->agent_slot
                                                     : kRouterRecipient | target->router;
}

inline void mark_recipient(rte_mbuf& frame, std::uint32_t recipient) noexcept {
    frame.ol_flags &= ~RTE_MBUF_F_RX_FDIR_ID;
    if (recipient != kNoRecipient) {
        frame.ol_flags |= RTE_MBUF_F_RX_FDIR_ID;
        frame.hash.fdir.hi = recipient;
    }
}

// Only for frames that the control thread returned. In received frames the field may contain
// anything.
[[nodiscard]] inline std::uint32_t marked_recipient(const rte_mbuf& frame) noexcept {
    return (frame.ol_flags & RTE_MBUF_F_RX_FDIR_ID) != 0 ? frame.hash.fdir.hi : kNoRecipient;
}

}  // namespace posthaste::dataplane
