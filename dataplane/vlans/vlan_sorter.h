// SPDX-License-Identifier: BSD-3-Clause
// VlanSorter: when several ports use one device, each on its own VLAN, this sorts the frames of one
// receive queue by VLAN tag into a batch for each port.
//
// One lcore owns it. Memory is allocated in the constructor only. It holds frames only within one
// iteration of the worker's loop.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "dataplane/burst/lane_mask.h"

struct rte_mbuf;

namespace posthaste::dataplane {

struct VlanPort {
    std::uint16_t port = 0;  // port index
    std::uint16_t vlan = 0;  // 0: untagged
};

class alignas(64) VlanSorter {
  public:
    struct Batch {
        std::uint16_t port = 0;
        std::span<rte_mbuf* const> frames{};
    };

    // `port` owns the device, and gets all frames that are not for one of `others`.
    VlanSorter(std::uint16_t port, std::span<const VlanPort> others);

    // `frames` may hold at most kBurstMax frames. Before calling add() again, call take() until
    // each port has fewer than kBurstMax frames waiting.
    void add(std::span<rte_mbuf* const> frames) noexcept;

    // Finds a port with at least `least` frames waiting, and removes and returns its oldest frames,
    // up to `most`. The batch is empty if no port has that many. It is valid until the next call.
    [[nodiscard]] Batch take(unsigned least, unsigned most) noexcept;

  private:
    static constexpr std::size_t kVlans = 4'096;

    struct alignas(64) Waiting {
        std::uint32_t count = 0;
        std::uint16_t port = 0;
        std::array<rte_mbuf*, 2 * std::size_t{kBurstMax}> frames{};
    };

    std::array<std::uint8_t, kVlans> place_of_{};  // index into waiting_, by VLAN id
    std::array<rte_mbuf*, kBurstMax> batch_{};
    std::vector<Waiting> waiting_;
};

}  // namespace posthaste::dataplane
