// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/priority_caps.h"

#include "dataplane/stages/priority_cap.h"

namespace posthaste::dataplane {

void cap_sender_priorities(const FastBurst& fast, LaneMask lanes) noexcept {
    const routing::PriorityCaps& caps = fast.forwarding.priority_caps;
    // Without source checks, senders may be unknown or attached to another router, so the tenants
    // cannot be taken from `fast.senders`.
    if (!fast.checks_sources()) {
        return lower_priorities(lanes, fast.burst.message, {caps, fast.tables.fib});
    }
    const std::uint16_t* const tenants = fast.tables.fib.tenants();
    std::array<std::uint16_t, kBurstMax> tenant;
    for (const unsigned lane : lanes) {  // a short loop, so that its cache misses overlap
        tenant[lane] = tenants[fast.senders.entry[lane]];
    }
    for (const unsigned lane : lanes) {
        if (const std::uint8_t cap = caps.of(tenant[lane]);
            fast.header(lane).priority_level() > cap) {
            set_priority_level(fast.burst.message[lane], cap);
        }
    }
}

}  // namespace posthaste::dataplane
