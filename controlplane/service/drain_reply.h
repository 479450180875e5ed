// SPDX-License-Identifier: BSD-3-Clause
// DrainReply: one run of `drain`, which waits until the agents have left. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "controlplane/command/streaming_reply.h"
#include "controlplane/config/config.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/service/maintenance.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class DrainReply final : public StreamingReply {
  public:
    static constexpr std::size_t kListedMax = 100;

    struct Parts {
        const Config& config;
        const ControlClock& clock;
        const routing::Rib& rib;
        const Maintenance& maintenance;
    };

    DrainReply(const Parts& parts, std::uint64_t wait_ms)
        : parts_(parts), until_ms_(parts.clock.now_ms() + wait_ms) {}

    // {result: "drained"|"incomplete", agents: how many are still here,
    //  stayed: [{agent, name: string|null, port, address}], at most kListedMax}
    // refused: no other member is ready. conflict: `undrain` has ended the drain.
    [[nodiscard]] std::optional<Answer> next() override;

    [[nodiscard]] bool is_endless() const override { return false; }

  private:
    Parts parts_;
    std::uint64_t until_ms_;
    bool has_begun_ = false;
};

}  // namespace posthaste::controlplane
