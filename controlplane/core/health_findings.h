// SPDX-License-Identifier: BSD-3-Clause
// The model of health. `check`, /readyz, `cluster check`, the metric health_findings, the alerts
// and the status page all show these findings.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/command/protocol.h"

namespace posthaste::controlplane {

// The worst first.
enum class Severity : std::uint8_t {
    critical,  // messages or agents are refused or lost
    warning,
};

[[nodiscard]] constexpr std::string_view name_of(Severity severity) noexcept {
    return severity == Severity::critical ? "critical" : "warning";
}

// The checks that a finding fails, besides `check`. Each value includes those before it.
enum class Fails : std::uint8_t {
    check_only,
    cluster_check,  // an upgrade must not go on to the next router
    readiness,      // /readyz: agents should use another router
};

// A module lists its kinds in ModuleInterface::findings.
struct FindingKind {
    std::string_view code;  // never changes: programs and alert rules read it
    Severity severity = Severity::warning;
    Fails fails = Fails::check_only;  // the minimum; see fails_cluster_check()
    std::string_view cause{};         // for the reference
    std::string_view fix{};  // for the reference: Markdown, with links from tools/docs/reference

    [[nodiscard]] constexpr bool fails_cluster_check() const noexcept {
        return severity == Severity::critical || fails >= Fails::cluster_check;
    }
};

struct Finding {
    FindingKind kind;
    std::string text;  // one sentence with the cause and the cure
};

class HealthFindings {
  public:
    void add(const FindingKind& kind, std::string text) {
        const auto after = std::ranges::find_if(findings_, [&kind](const Finding& finding) {
            return finding.kind.severity > kind.severity;
        });
        findings_.insert(after, {kind, std::move(text)});
    }

    // The worst first, and otherwise in the order of add().
    [[nodiscard]] std::span<const Finding> all() const noexcept { return findings_; }

  private:
    std::vector<Finding> findings_;
};

// Judges a module's part of the snapshot. Pure, so a finding ends with its cause.
using HealthCheck = void (*)(const Json& snapshot, HealthFindings& found);

}  // namespace posthaste::controlplane
