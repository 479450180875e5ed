// SPDX-License-Identifier: BSD-3-Clause
// LimitsModule: shows the limits of limit_rows(), and logs when one is reached. It looks once a
// second, so a queue that is full only in between is seen by its refusals alone. Control thread
// only.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "controlplane/core/module.h"
#include "controlplane/core/modules.h"

namespace posthaste::controlplane {

class LimitsModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        const Modules& modules;
    };

    // A limit is logged again when it was not reached for this time.
    static constexpr std::uint64_t kQuietMs = 60'000;

    static const ModuleInterface kInterface;
    static constexpr std::array kPhases{Phase::every_second};

    explicit LimitsModule(const Parts& parts) : parts_(parts) {}

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;
    void report(Json& snapshot) override;

    // [{limit, used: number|null (a rate, or not counted), capacity, refused: number|null (not
    // counted), key: what sets the capacity|null (it is fixed)}]
    [[nodiscard]] Outcome show_limits();

  private:
    struct Seen {
        std::uint64_t refused = 0;
        std::optional<std::uint64_t> reached_ms;
    };

    Parts parts_;
    std::vector<Seen> seen_;  // by row
};

}  // namespace posthaste::controlplane
