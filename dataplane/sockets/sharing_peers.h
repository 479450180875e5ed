// SPDX-License-Identifier: BSD-3-Clause
// SharingPeers: the agents and routers that accept shared datagrams (several frames in one UDP
// datagram) from a socket port.
//
// A peer offers this in a request, such as a heartbeat or path test. SocketWriter records the offer
// when it sends the router's response, so rejected requests do not count. Lock-free, for any
// worker. A peer whose entry is overwritten by a hash collision gets one frame per datagram until
// its next offer.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "routing/base/address.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

class SharingPeers {
  public:
    // Lifetime of an entry. Longer than the heartbeat interval of an idle agent.
    static constexpr std::uint64_t kValidMs = 20'000;

    class Key {
      public:
        Key(const routing::IpAddress& ip, std::uint16_t port) noexcept : hash_(port) {
            for (const std::size_t at : {0U, 4U, 8U, 12U}) {
                hash_ = (hash_ ^ hash_ >> 29) * kOdd;
                hash_ ^= routing::outer::load<std::uint32_t>(&ip.bytes[at]);
            }
            hash_ *= kOdd;
        }

      private:
        friend SharingPeers;
        static constexpr std::uint64_t kOdd = 0x9e37'79b9'7f4a'7c15;

        [[nodiscard]] std::size_t slot() const noexcept { return hash_ >> (64 - kSlotBits); }

        [[nodiscard]] std::uint64_t tag() const noexcept { return hash_ << kSlotBits & kTagMask; }

        std::uint64_t hash_;
    };

    // Records whether the peer accepts shared datagrams (`shares`). `is_nearby`: the peer is an
    // agent on loopback or on an uncongested LAN.
    void set(Key peer, bool shares, std::uint64_t now_ms, bool is_nearby = false) noexcept {
        if (shares || has(peer, now_ms)) {
            const std::uint64_t slot =
                peer.tag() | (is_nearby ? kNearby : 0) | seconds(now_ms + kValidMs);
            slots_[peer.slot()].store(shares ? slot : 0, std::memory_order_relaxed);
        }
    }

    [[nodiscard]] bool has(Key peer, std::uint64_t now_ms) const noexcept {
        const std::uint64_t slot = slots_[peer.slot()].load(std::memory_order_relaxed);
        const std::uint64_t left = (slot - seconds(now_ms)) & kTimeMask;
        return (slot & kTagMask) == peer.tag() && left <= seconds(kValidMs) + 1;
    }

    // Returns the `is_nearby` that was passed to set(). Only meaningful if has(peer).
    [[nodiscard]] bool is_nearby(Key peer) const noexcept {
        return (slots_[peer.slot()].load(std::memory_order_relaxed) & kNearby) != 0;
    }

  private:
    static constexpr unsigned kSlotBits = 15;
    // A table entry holds, from high bits to low: hash bits that identify the peer, the kNearby
    // flag, and the expiry time in seconds (24 bits).
    static constexpr std::uint64_t kTimeMask = (1U << 24) - 1;
    static constexpr std::uint64_t kNearby = kTimeMask + 1;
    static constexpr std::uint64_t kTagMask = ~(kNearby | kTimeMask);

    [[nodiscard]] static std::uint64_t seconds(std::uint64_t ms) noexcept {
        return ms / 1'000 & kTimeMask;
    }

    std::array<std::atomic<std::uint64_t>, 1U << kSlotBits> slots_{};
};

}  // namespace posthaste::dataplane
