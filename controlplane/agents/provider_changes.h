// SPDX-License-Identifier: BSD-3-Clause
// ProviderChanges: the latest changes of large provider sets, by name. Names share buckets, so it
// may report a change too many. It misses none without saying so. Control thread only; pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "controlplane/agents/offer_history.h"
#include "routing/capability/provider.h"

namespace posthaste::controlplane {

class ProviderChanges {
  public:
    static constexpr std::size_t kLoggedMax = 65'536;
    static constexpr std::size_t kReportedMax = 512;

    // `provider` is as it was before a change, or as it is after one.
    void add(const routing::AgentId& name,
             const routing::Provider& provider,
             std::uint64_t now_ms) {
        Link& latest = latest_[OfferHistory::bucket(name)];
        log_.push_back({provider, latest});
        latest = {first_ + log_.size() - 1, now_ms};
        if (log_.size() > kLoggedMax) {
            log_.pop_front();
            ++first_;
        }
    }

    // The name has changed without a call of add().
    void skip(const routing::AgentId& name, std::uint64_t now_ms) noexcept {
        latest_[OfferHistory::bucket(name)] = {0, now_ms};
    }

    // nullopt: some changes from that time on are not in the log, or there are too many.
    [[nodiscard]] std::optional<std::vector<routing::Provider>> since(const routing::AgentId& name,
                                                                      std::uint64_t at_ms) const {
        std::vector<routing::Provider> providers;
        for (Link link = latest_[OfferHistory::bucket(name)];
             link.at_ms != 0 && link.at_ms >= at_ms;
             link = log_[link.number - first_].previous) {
            if (link.number < first_ || providers.size() == kReportedMax) {
                return std::nullopt;
            }
            providers.push_back(log_[link.number - first_].provider);
        }
        return providers;
    }

  private:
    struct Link {
        std::uint64_t number = 0;  // of the change; 0: it was skipped
        std::uint64_t at_ms = 0;   // 0: there is no change
    };

    struct Change {
        routing::Provider provider;
        Link previous;  // in its bucket
    };

    std::deque<Change> log_;
    std::uint64_t first_ = 1;  // the number of the first change in the log
    std::vector<Link> latest_ = std::vector<Link>(OfferHistory::kBuckets);
};

}  // namespace posthaste::controlplane
