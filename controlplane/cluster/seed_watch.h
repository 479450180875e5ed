// SPDX-License-Identifier: BSD-3-Clause
// SeedWatch: detects that a restarted router would not find its cluster through its seeds. Pure.
//
// A seed may be an alias of a member, such as the address of a load balancer. Only a join shows
// that, so a seed at which no member is known is probed before it counts as lost. So is one
// that has left: after its restart, a sole seed has nobody to join.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace posthaste::controlplane {

class SeedWatch {
  public:
    static constexpr std::uint64_t kCheckMs = 1'000;
    static constexpr std::uint64_t kProbeMs = 3'000;
    static constexpr std::uint64_t kAliasValidMs = 60'000;  // after a successful join
    // Checks, not time, so that a pause of this router does not count. A seed can restart in them.
    static constexpr unsigned kGraceChecks = 12;

    [[nodiscard]] bool is_due(std::uint64_t now_ms) const { return now_ms >= check_at_ms_; }

    // `alias_joins`: the total of MembershipCounters. Returns whether to probe the seeds now.
    [[nodiscard]] bool check(bool lacks_seed, std::uint64_t alias_joins, std::uint64_t now_ms) {
        check_at_ms_ = now_ms + kCheckMs;
        if (std::exchange(alias_joins_, alias_joins) != alias_joins) {
            alias_until_ms_ = now_ms + kAliasValidMs;
        }
        const bool fails = lacks_seed && now_ms >= alias_until_ms_;
        failed_checks_ = fails ? std::min(failed_checks_ + 1, kGraceChecks) : 0;
        if (!fails || now_ms < probe_at_ms_) {
            return false;
        }
        probe_at_ms_ = now_ms + kProbeMs;
        return true;
    }

    [[nodiscard]] bool is_lost() const { return failed_checks_ == kGraceChecks; }

  private:
    std::uint64_t check_at_ms_ = 0;
    std::uint64_t probe_at_ms_ = 0;
    std::uint64_t alias_until_ms_ = 0;
    std::uint64_t alias_joins_ = 0;
    unsigned failed_checks_ = 0;
};

}  // namespace posthaste::controlplane
