// SPDX-License-Identifier: BSD-3-Clause
// Catalog: the commands, metrics and health checks of all classes of modules.
#pragma once

#include <span>
#include <vector>

#include "controlplane/core/module_interface.h"

namespace posthaste::controlplane {

class Catalog {
  public:
    explicit Catalog(std::vector<const ModuleInterface*> interfaces);

    // Sorted by path.
    [[nodiscard]] Commands commands() const noexcept { return commands_; }

    [[nodiscard]] std::span<const Metric> metrics() const noexcept { return metrics_; }

    [[nodiscard]] std::span<const HealthCheck> health_checks() const noexcept { return checks_; }

    [[nodiscard]] std::span<const FindingKind> finding_kinds() const noexcept { return kinds_; }

    // `command` is one of commands().
    [[nodiscard]] const ModuleInterface& interface_of(const Command& command) const;

  private:
    std::vector<const ModuleInterface*> interfaces_;
    std::vector<Command> commands_;
    std::vector<Metric> metrics_;
    std::vector<HealthCheck> checks_;
    std::vector<FindingKind> kinds_;
};

}  // namespace posthaste::controlplane
