// SPDX-License-Identifier: BSD-3-Clause
// MemberHealth: gives `cluster check` the findings of all routers. Control thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace posthaste::controlplane {

// It owns its texts, since a later release may send codes that this one does not know.
struct RouterFinding {
    std::string code;
    std::string text;
    bool is_critical = false;
    bool fails_cluster_check = false;
    bool is_advice = false;  // see config/advice.h; the other two are false then

    friend bool operator==(const RouterFinding&, const RouterFinding&) = default;
};

using RouterFindings = std::vector<RouterFinding>;

class MemberHealth {
  public:
    MemberHealth() = default;
    MemberHealth(const MemberHealth&) = delete;
    MemberHealth& operator=(const MemberHealth&) = delete;
    virtual ~MemberHealth() = default;

    // Asks all routers that answer such questions for their findings.
    virtual void ask_for_findings() = 0;
    // The router's latest answer; nullopt: it has answered no question since that time.
    [[nodiscard]] virtual std::optional<RouterFindings> findings_of(
        const std::string& router, std::uint64_t since_ms) const = 0;
    [[nodiscard]] virtual RouterFindings own_findings() const = 0;
};

}  // namespace posthaste::controlplane
