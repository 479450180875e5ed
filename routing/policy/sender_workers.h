// SPDX-License-Identifier: BSD-3-Clause
// SenderWorkers: which worker searches the long messages of a sender. Any lcore.
//
// One worker must see all fragments of a message, but a sender can spread them over the receive
// queues. So the first worker that gets one claims the sender, and the others hand theirs over.
// Senders may share a claim, which costs only time.
#pragma once

#include <atomic>
#include <cstdint>
#include <vector>

#include "routing/base/agent_id.h"
#include "routing/lookup/key_hash.h"
#include "routing/policy/policy.h"

namespace posthaste::routing {

class SenderWorkers {
  public:
    explicit SenderWorkers(unsigned workers)
        : hash_(KeyHash::random_key()), claims_(workers > 1 ? kClaims : 0) {}

    // Renews the claim of the worker that asks. `claims`: it takes a sender that nobody has.
    [[nodiscard]] unsigned worker_of(const AgentId& sender,
                                     unsigned asking,
                                     bool claims,
                                     std::uint32_t now_ms) noexcept {
        if (claims_.empty()) {
            return asking;
        }
        std::atomic<std::uint32_t>& claim = claims_[hash_.hash(sender) % kClaims];
        const std::uint32_t own = (now_ms & ~kWorkerBits) | (asking + 1);
        std::uint32_t found = claim.load(std::memory_order_relaxed);
        // The clock of another worker may be a little ahead.
        const bool holds = found != 0 && now_ms + kSlackMs - found < kLongMessageMs + 3 * kSlackMs;
        const bool takes = holds ? (found & kWorkerBits) == asking + 1 : claims;
        if (takes && (found == own ||
                      claim.compare_exchange_strong(found, own, std::memory_order_relaxed))) {
            return asking;
        }
        return holds || takes ? (found & kWorkerBits) - 1 : asking;
    }

  private:
    static constexpr std::size_t kClaims = std::size_t{1} << 18;
    static constexpr std::uint32_t kWorkerBits = 0xff;  // the worker plus 1; the others: the time
    static constexpr std::uint32_t kSlackMs = 5'000;

    KeyHash hash_;
    std::vector<std::atomic<std::uint32_t>> claims_;
};

}  // namespace posthaste::routing
