// SPDX-License-Identifier: BSD-3-Clause
// LeftOutOffers: the set of offers that were accepted, but are not in the workers' tables. Control
// thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "routing/capability/missing_offers.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class LeftOutOffers {
  public:
    // Offers that are tracked, in about 20 MB. With more, every name may be affected.
    static constexpr std::size_t kTrackedMax = 131'072;

    // Replaces the left-out offers of `owner`, which is the id of an agent or of a pattern. Beyond
    // kTrackedMax, an offer of every name is added if `may_overflow`, until end_overflow().
    void put(const routing::AgentId& owner,
             std::span<const routing::Offer> offers,
             bool may_overflow = false);
    void remove(const routing::AgentId& owner);

    void end_overflow() { remove({}); }

    // Logs why the offers of an agent of `router` were refused, at most once a minute.
    void report(const routing::RibError& why, const std::string& router, std::uint64_t now_ms);

    [[nodiscard]] bool may_match(std::string_view name) const;

    // The configuration key whose limit has last kept offers out.
    [[nodiscard]] std::string_view limit() const noexcept { return limit_; }

    [[nodiscard]] const std::shared_ptr<routing::MissingOffers>& for_workers() const noexcept {
        return for_workers_;
    }

  private:
    std::map<routing::AgentId, std::vector<std::uint64_t>> keys_of_;  // see MissingOffers::key_of()
    std::map<std::uint64_t, std::uint32_t> owners_with_;              // by key
    std::shared_ptr<routing::MissingOffers> for_workers_ =
        std::make_shared<routing::MissingOffers>();
    std::size_t tracked_ = 0;
    std::string_view limit_;
    std::uint64_t next_log_ms_ = 0;
};

}  // namespace posthaste::controlplane
