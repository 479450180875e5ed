// SPDX-License-Identifier: BSD-3-Clause
// AdviceModule: collects the advice of all modules for the checks and the metrics, and logs its
// changes. Control thread only.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "controlplane/config/advice.h"
#include "controlplane/core/module.h"
#include "controlplane/core/modules.h"

namespace posthaste::controlplane {

class AdviceModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        const Modules& modules;
    };

    static const ModuleInterface kInterface;
    static constexpr std::array kPhases{Phase::every_second};

    explicit AdviceModule(const Parts& parts) : parts_(parts) {}

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;
    void report(Json& snapshot) override;

    // Without the advice that the configuration ignores.
    [[nodiscard]] std::vector<Advice> current() const;

  private:
    Parts parts_;
    std::set<std::string> logged_;  // by Advice::name()
};

}  // namespace posthaste::controlplane
