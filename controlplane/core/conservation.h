// SPDX-License-Identifier: BSD-3-Clause
// Conservation: checks that every received frame was counted exactly once, and that every mbuf
// is back in its pool.
//
// Call it after the workers have stopped and the ports are closed. Before that, bursts and
// device rings hold mbufs.
#pragma once

#include <cstdint>
#include <string>

#include "controlplane/config/config.h"
#include "controlplane/core/frame_io.h"
#include "controlplane/core/pools.h"
#include "controlplane/core/workers.h"

namespace posthaste::controlplane {

struct Conservation {
    // lcores: received + resubmitted + copied == sent + punted + dropped
    std::uint64_t received = 0;
    std::uint64_t resubmitted = 0;
    std::uint64_t copied = 0;
    std::uint64_t sent = 0;
    std::uint64_t punted = 0;
    std::uint64_t dropped = 0;
    // control thread: punted == consumed + resubmitted + control_dropped
    std::uint64_t consumed = 0;
    std::uint64_t control_resubmitted = 0;
    std::uint64_t control_dropped = 0;
    std::uint64_t mbufs_out = 0;  // not back in their pools

    [[nodiscard]] bool holds() const noexcept;
    [[nodiscard]] std::string to_text() const;
};

[[nodiscard]] Conservation check_conservation(const Config& config,
                                              const Workers& workers,
                                              const FrameIo& io,
                                              const Pools& pools);

}  // namespace posthaste::controlplane
