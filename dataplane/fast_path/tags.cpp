// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/tags.h"

#include "dataplane/stages/tag_check.h"

namespace posthaste::dataplane {

POSTHASTE_AVX2_AES void prefetch_slots(const FastBurst& fast, LaneMask lanes) noexcept {
    for (const unsigned lane : lanes) {
        routing::prefetch_line(&fast.tables.fib.slot_of_entry(fast.senders.entry[lane]));
    }
}

POSTHASTE_AVX2_AES void prefetch_keys(FastBurst& fast, LaneMask lanes) noexcept {
    const routing::Fib& fib = fast.tables.fib;
    for (const unsigned lane : lanes) {
        fast.sender_slot[lane] = fib.slot_of_entry(fast.senders.entry[lane]);
    }
    for (const unsigned lane : lanes) {
        fib.session_keys().prefetch(fast.sender_slot[lane]);
    }
    // For up to 8 frames, prefetch the leases of the heartbeats' senders early, along with the
    // keys. Otherwise they are first prefetched in verify_tags().
    for (const unsigned lane : lanes.count() <= 8 ? lanes & fast.heartbeats : LaneMask()) {
        fib.prefetch_lease(fast.sender_slot[lane]);
    }
}

POSTHASTE_AVX2_AES void verify_tags(FastBurst& fast,
                                    LaneMask lanes,
                                    routing::TagBatch& batch) noexcept {
    Burst& burst = fast.burst;
    const routing::Fib& fib = fast.tables.fib;
    LaneMask untagged;
    LaneMask tagged;
    // Keys are prefetched again, 16 frames ahead, since a CPU drops some prefetches.
    LaneMask ahead = lanes - LaneMask::first(16);
    for (const unsigned lane : lanes) {
        if (ahead.any()) {
            fib.session_keys().prefetch(fast.sender_slot[*ahead.begin()]);
            ahead.clear(*ahead.begin());
        }
        const routing::SessionKey key = fib.session_keys().get(fast.sender_slot[lane]);
        const TagDemand demand = tag_demand(fast.header(lane), key, fast.port.wants_keys);
        if (fast.heartbeats.has(lane)) {
            fib.prefetch_lease(fast.sender_slot[lane]);
            if (demand == TagDemand::verify && has_new_udp_port(burst.message[lane], key))
                [[unlikely]] {
                continue;
            }
        }
        if (demand == TagDemand::verify) [[likely]] {
            batch.set(lane, {key.bytes, burst.message[lane], fast.bytes[lane]});
            tagged.set(lane);
        } else if (demand == TagDemand::none) {
            untagged.set(lane);
        }
    }
    burst.verified = untagged | LaneMask(batch.verify(tagged.bits()));
    fast.leave(lanes - burst.verified, SlowReason::sender);
}

}  // namespace posthaste::dataplane
