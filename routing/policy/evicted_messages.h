// SPDX-License-Identifier: BSD-3-Clause
// EvictedMessages: the hashes of long messages whose state was evicted while a receiver may still
// have some of their fragments. Such a message must not be searched anew: its sender could show the
// router other bytes than the receiver has. 8 bytes for each. One thread uses it.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "routing/base/mix.h"
#include "routing/policy/holdings.h"
#include "routing/policy/policy.h"

namespace posthaste::routing {

class EvictedMessages {
  public:
    EvictedMessages(std::size_t bytes, unsigned ports)
        : buckets_(std::max<std::size_t>(bytes / sizeof(Bucket), 1)),
          of_one_port_(ports > 1 ? kEntries * 3 / 4 : kEntries - 2) {}

    // Remembers the hash until that time, or up to a second longer. False: there is no room, or
    // the rest is for others. `asking` needs the room of the message.
    [[nodiscard]] bool add(std::uint64_t hash,
                           std::uint16_t port,
                           Holder asking,
                           std::uint32_t until_ms,
                           std::uint32_t now_ms) noexcept {
        std::uint64_t* unused = nullptr;
        unsigned own = 0;
        for (std::uint64_t& entry : buckets_[place_of(hash)].entries) {
            if (!is_live(entry, now_ms)) {
                unused = &entry;
            } else if ((entry >> kTimeBits & kPortMask) == port) {
                ++own;
            }
        }
        if (unused == nullptr || own >= entries_for(asking, now_ms)) {
            return false;
        }
        caused_.change(asking, 0, 1);
        *unused = hash << kHashShift | (port & kPortMask) << kTimeBits | tick_of(until_ms);
        is_used_ = true;
        return true;
    }

    [[nodiscard]] bool has(std::uint64_t hash, std::uint32_t now_ms) const noexcept {
        return is_used_ &&
               std::ranges::any_of(buckets_[place_of(hash)].entries, [&](std::uint64_t entry) {
                   return (entry ^ hash << kHashShift) >> kHashShift == 0 && is_live(entry, now_ms);
               });
    }

  private:
    static constexpr unsigned kEntries = 16;  // of a bucket
    // An entry has a part of the hash, the port and the time.
    static constexpr unsigned kHashShift = 22;
    static constexpr std::uint64_t kPortMask = 63;
    static constexpr unsigned kTimeBits = 16;
    static constexpr std::uint16_t kTicksMax = 64;  // that an entry lies ahead

    struct alignas(128) Bucket {
        std::array<std::uint64_t, kEntries> entries{};
    };

    [[nodiscard]] static std::uint16_t tick_of(std::uint32_t ms) noexcept {
        return static_cast<std::uint16_t>(ms >> 10);
    }

    [[nodiscard]] static bool is_live(std::uint64_t entry, std::uint32_t now_ms) noexcept {
        return entry != 0 && static_cast<std::uint16_t>(entry - tick_of(now_ms)) < kTicksMax;
    }

    // A bucket keeps one entry for tenants that have caused few evictions, and one for such
    // senders.
    [[nodiscard]] unsigned entries_for(Holder asking, std::uint32_t now_ms) noexcept {
        if (now_ms - halved_ms_ >= kLongMessageMs) {
            halved_ms_ = now_ms;
            caused_.halve();
        }
        const auto [of_tenant, of_sender] = caused_.of(asking);
        const std::size_t few = buckets_.size() / 2;
        return of_one_port_ + (of_tenant <= few ? 2 : of_sender <= few ? 1 : 0);
    }

    [[nodiscard]] std::size_t place_of(std::uint64_t hash) const noexcept {
        return scaled(static_cast<std::uint32_t>(mix(hash)),
                      static_cast<std::uint32_t>(buckets_.size()));
    }

    std::vector<Bucket> buckets_;
    unsigned of_one_port_;  // entries in a bucket
    Holdings caused_;
    std::uint32_t halved_ms_ = 0;
    bool is_used_ = false;
};

}  // namespace posthaste::routing
