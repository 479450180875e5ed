// SPDX-License-Identifier: BSD-3-Clause
// PuntRing: an SpscRing of punted frames from one worker to the control thread, shared fairly by
// the ports.
//
// An eighth of the ring is a reserve, divided equally among the ports. So a port that sends more
// than the control thread can serve does not keep out the frames of another port. Likewise, an
// agent with many frames in the ring leaves the last sixteenth to other agents.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/stages/spsc_ring.h"
#include "routing/base/counter.h"

struct rte_mbuf;

namespace posthaste::dataplane {

struct alignas(16) Punted {
    rte_mbuf* frame = nullptr;
    std::uint16_t ingress = 0;  // port index
    // If `why` is PuntClass::hold: the next hop whose MAC address the frame waits for. With
    // kNoAdjacency, it waits instead for other routers to say where an agent is registered.
    std::uint16_t adjacency = routing::kNoAdjacency;
    PuntClass why = PuntClass::neighbour;
    std::uint8_t sender = 0;  // identifies the sender: a hash of the source agent id or socket
};

static_assert(sizeof(Punted) == 16);

extern template class SpscRing<Punted>;

class PuntRing {
  public:
    PuntRing(unsigned capacity, std::size_t ports)
        : ring_(capacity),
          reserve_(ports > 1 ? ring_.capacity() / kReservePart : 0),
          part_(std::max<std::uint64_t>(reserve_ / std::max<std::size_t>(ports, 1), 1)) {}

    // Producer only. False: the ring is full, or its free slots are reserved for other ports.
    [[nodiscard]] bool push(const Punted& item) noexcept {
        const std::size_t port = item.ingress;
        const unsigned free = ring_.capacity() - ring_.size();
        if (free <= reserve_ && has_used_its_part(port)) {
            return false;
        }
        if (!ring_.push(item)) {
            return false;
        }
        if (port < pushed_.size()) {
            pushed_[port].add(1);
        }
        ++pushed_by_[item.sender];
        return true;
    }

    // Producer only. Whether the ring is nearly full and `sender` (a Punted::sender hash) already
    // has its quota of frames in it. `places`: the number of queued frames at which the ring counts
    // as full for the frame's PuntClass.
    [[nodiscard]] bool has_used_its_share(std::uint8_t sender, unsigned places) const noexcept {
        return size() + capacity() / 16 >= std::min(places, capacity() - reserve_) &&
               pushed_by_[sender] - popped_by_[sender].read() >=
                   std::max(kBurstMax, capacity() / 16);
    }

    // Producer only. Whether the port has at least as many frames queued as it has reserved slots.
    [[nodiscard]] bool has_used_its_part(std::size_t port) const noexcept {
        return port < pushed_.size() && pushed_[port].read() - popped_[port].read() >= part_;
    }

    // Consumer only; returns the count.
    [[nodiscard]] unsigned pop(std::span<Punted> out) noexcept {
        const unsigned count = ring_.pop(out);
        for (const Punted& item : out.first(count)) {
            popped_by_[item.sender].add(1);
            if (item.ingress < popped_.size()) {
                popped_[item.ingress].add(1);
            }
        }
        return count;
    }

    [[nodiscard]] unsigned size() const noexcept { return ring_.size(); }

    [[nodiscard]] unsigned capacity() const noexcept { return ring_.capacity(); }

  private:
    static constexpr unsigned kReservePart = 8;
    static constexpr std::size_t kPortsMax = 32;  // only this many ports get reserved ring slots

    SpscRing<Punted> ring_;
    unsigned reserve_;
    std::uint64_t part_;  // reserved slots per port
    // Frames per port. The producer writes pushed_, and the consumer popped_.
    std::array<routing::Counter, kPortsMax> pushed_{};
    std::array<routing::Counter, kPortsMax> popped_{};
    // Frames per Punted::sender. The producer writes pushed_by_, and the consumer popped_by_.
    std::array<std::uint64_t, 256> pushed_by_{};
    std::array<routing::Counter, 256> popped_by_{};
};

}  // namespace posthaste::dataplane
