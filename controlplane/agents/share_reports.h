// SPDX-License-Identifier: BSD-3-Clause
// ShareReports: reports once that a port or a tenant has used its share, however many of its
// requests are refused. Pure; control thread only.
//
// It reports the same again only after a minute without a refusal.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "routing/base/share_used.h"

namespace posthaste::controlplane {

// A port whose requests were refused because it had used its share.
struct PortShareUsed {
    std::uint16_t port = 0;
    routing::ShareUsed share{};
};

class ShareReports {
  public:
    static constexpr std::uint64_t kQuietMs = 60'000;

    // `refused`: refusals since the last call. Returns those to be reported.
    [[nodiscard]] std::vector<PortShareUsed> observe(std::span<const PortShareUsed> refused,
                                                     std::uint64_t now_ms) {
        std::erase_if(reported_, [now_ms](const Reported& reported) {
            return now_ms - reported.refused_ms >= kQuietMs;
        });
        std::vector<PortShareUsed> fresh;
        for (const PortShareUsed& refusal : refused) {
            const auto known =
                std::ranges::find_if(reported_, [&refusal](const Reported& reported) {
                    return reported.port == refusal.port && reported.what == refusal.share.what &&
                           reported.tenant == refusal.share.tenant;
                });
            if (known != reported_.end()) {
                known->refused_ms = now_ms;
                continue;
            }
            reported_.push_back({refusal.port, refusal.share.what, refusal.share.tenant, now_ms});
            fresh.push_back(refusal);
        }
        return fresh;
    }

  private:
    struct Reported {
        std::uint16_t port = 0;
        routing::Shared what = routing::Shared::agents;
        std::optional<std::uint64_t> tenant{};
        std::uint64_t refused_ms = 0;
    };

    std::vector<Reported> reported_;  // at most one for each port, tenant and kind of share
};

}  // namespace posthaste::controlplane
