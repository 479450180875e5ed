// SPDX-License-Identifier: BSD-3-Clause
// The punt rings and the inject ring: frames from one lcore to the control thread, and back.
//
// All are bounded single-producer single-consumer rings with elements of 16 bytes. Ownership of the
// mbuf passes with the element. If a punt ring is full, or the port has used its share of it, the
// lcore drops the frame as punt_full. If the inject ring is full, the control thread retries or
// drops the frame.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include "dataplane/burst/burst.h"
#include "dataplane/stages/punt_ring.h"
#include "dataplane/stages/spsc_ring.h"
#include "routing/frame/drop.h"

struct rte_mbuf;

namespace posthaste::dataplane {

enum class InjectKind : std::uint8_t {
    transmit,  // send the frame on `port` as it is
    resubmit,  // run the frame through the pipeline again, as if received on `port`
};

struct alignas(16) Injected {
    rte_mbuf* frame = nullptr;
    std::uint16_t port = 0;
    InjectKind kind = InjectKind::transmit;
};

static_assert(sizeof(Injected) == 16);

// One ring for each PuntClass.
using PuntRings = std::array<PuntRing, kPuntClassCount>;

// Advertisements are few, so their ring is small.
[[nodiscard]] constexpr std::uint32_t punt_ring_frames(PuntClass of, std::uint32_t frames) {
    return of == PuntClass::vrrp ? std::min<std::uint32_t>(frames, 127) : frames;
}

// The classes that resolve an address, a route or a capability.
[[nodiscard]] constexpr bool is_resolution(PuntClass of) {
    return of == PuntClass::neighbour || of == PuntClass::hold || of == PuntClass::capability;
}

// Each ring holds at least punt_ring_frames() frames of this number of ports. `resolution_max`
// limits the rings of those classes.
[[nodiscard]] inline PuntRings make_punt_rings(std::uint32_t frames,
                                               std::size_t ports = 1,
                                               std::uint32_t resolution_max = UINT32_MAX) {
    const auto size = [frames, resolution_max](PuntClass of) {
        return is_resolution(of) ? std::min(frames, resolution_max) : punt_ring_frames(of, frames);
    };
    return [ size, ports ]<std::size_t... of>(std::index_sequence<of...>) {
        return PuntRings{PuntRing(size(static_cast<PuntClass>(of)), ports)...};
    }
    (std::make_index_sequence<kPuntClassCount>());
}

// Runs the stage: puts punted lanes into their ring. If the ring is full the lane is dropped as
// punt_full, or as unknown_agent if it has no route. Afterwards the mbufs of punted lanes must not
// be read.
void punt(Burst& burst, PuntRings& rings) noexcept;

extern template class SpscRing<Injected>;

}  // namespace posthaste::dataplane
