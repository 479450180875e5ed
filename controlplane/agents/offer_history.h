// SPDX-License-Identifier: BSD-3-Clause
// OfferHistory: when the providers of each capability last changed. Its size is fixed: names share
// buckets, and all patterns share one, so it may report a change too many but misses none.
// Control thread only; pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "controlplane/completeness/completeness.h"
#include "routing/base/big_endian.h"
#include "routing/capability/offer.h"

namespace posthaste::controlplane {

class OfferHistory {
  public:
    struct Changes {
        std::uint64_t removed_ms = 0;  // 0: never
        std::uint64_t updated_ms = 0;  // a provider was added, has moved or has changed
        std::uint64_t lost_ms = 0;     // one was removed while its router was out or restarting

        // Whether they may hide the receiver of a message sent at `sent_ms` or later. A removed
        // provider may be alive, and may have registered where this router does not know it yet.
        [[nodiscard]] bool affect(std::uint64_t sent_ms, std::uint64_t now_ms) const noexcept {
            const std::uint64_t recent_ms = now_ms - std::min(now_ms, Completeness::kSettleMs);
            return removed_ms >= std::min(sent_ms, recent_ms) ||
                   updated_ms >= std::max(sent_ms, recent_ms);
        }
    };

    static constexpr std::size_t kBuckets = 16'384;

    // The id of a name is a hash.
    [[nodiscard]] static std::size_t bucket(const routing::AgentId& id) noexcept {
        return routing::read_u32(std::span(id.bytes).last(4)) % kBuckets;
    }

    void note(routing::OfferKind kind,
              const routing::AgentId& id,
              bool removed,
              std::uint64_t now_ms) noexcept {
        Changes& changes = of(kind, id);
        (removed ? changes.removed_ms : changes.updated_ms) = now_ms;
    }

    void note_lost(routing::OfferKind kind,
                   const routing::AgentId& id,
                   std::uint64_t now_ms) noexcept {
        of(kind, id).lost_ms = now_ms;
    }

    [[nodiscard]] const Changes& of_name(const routing::AgentId& id) const noexcept {
        return names_[bucket(id)];
    }

    [[nodiscard]] const Changes& of_patterns() const noexcept { return patterns_; }

  private:
    [[nodiscard]] Changes& of(routing::OfferKind kind, const routing::AgentId& id) noexcept {
        return kind == routing::OfferKind::name ? names_[bucket(id)] : patterns_;
    }

    std::vector<Changes> names_ = std::vector<Changes>(kBuckets);
    Changes patterns_;
};

}  // namespace posthaste::controlplane
