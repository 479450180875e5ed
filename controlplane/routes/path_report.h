// SPDX-License-Identifier: BSD-3-Clause
// The paths to a router as commands, metrics and health checks show them. Control thread only.
#pragma once

#include <cstdint>
#include <optional>

#include "controlplane/command/outcome.h"
#include "controlplane/routes/mtu_probes.h"
#include "controlplane/routes/router_table.h"

namespace posthaste::controlplane {

class PathReport {
  public:
    PathReport(const Config& config, const PathTests& tests, const MtuProbes& probes)
        : config_(config), tests_(tests), probes_(probes) {}

    // Appends a row of `show paths` for each path.
    void add_rows(const RouterSlot& router, Json& rows) const;
    // Sets the keys about paths in the router's row of `show routers`.
    void add_summary(const RouterSlot& router, Json& row) const;
    // Sets further keys in that row, for metrics and health checks.
    void add_to_snapshot(const RouterSlot& router, Json& row) const;

  private:
    // The least of the paths in use. nullopt: none of them is up.
    [[nodiscard]] std::optional<std::uint16_t> mtu_of(const RouterSlot& router) const;

    const Config& config_;
    const PathTests& tests_;
    const MtuProbes& probes_;
};

}  // namespace posthaste::controlplane
