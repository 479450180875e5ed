// SPDX-License-Identifier: BSD-3-Clause
// LeftOutOffers: the offers of live routers' agents that are not in this router's capability index,
// so that it can tell for which names it may lack subscribers. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gossip/claims/claim_store.h"
#include "routing/base/growing_map.h"
#include "routing/lookup/keyed_id_hash.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class LeftOutOffers {
  public:
    // Offers that are tracked, in about 15 MB. With more, every name may be affected.
    static constexpr std::size_t kTrackedMax = 131'072;

    explicit LeftOutOffers(const gossip::claims::ClaimStore& store) : store_(store) {}

    // The agent's offers at live routers are left out, until remove() is called for it.
    void add(const routing::AgentId& agent);
    void remove(const routing::AgentId& agent);
    // Logs why the offers of an agent of `router` were refused, at most once a minute.
    void report(const routing::RibError& why, const std::string& router, std::uint64_t now_ms);

    // Whether a left-out offer may be for this name. Patterns are compared by the text before their
    // first wildcard, and a regular expression may match any name.
    [[nodiscard]] bool may_match(std::string_view name) const;

    // The configuration key whose limit has last kept offers out.
    [[nodiscard]] std::string_view limit() const noexcept { return limit_; }

  private:
    template <typename Value>
    using ById = routing::GrowingMap<routing::AgentId, Value, routing::KeyedIdHash>;

    [[nodiscard]] bool has_marked_agents() const noexcept;

    const gossip::claims::ClaimStore& store_;
    // An offer is represented by a hash of its name or of its pattern's prefix.
    ById<std::vector<routing::AgentId>> offers_of_{routing::KeyedIdHash{store_.table().hash()}};
    ById<std::uint32_t> agents_with_{routing::KeyedIdHash{store_.table().hash()}};
    std::size_t tracked_ = 0;
    bool has_untracked_ = false;
    std::string_view limit_;
    std::uint64_t next_log_ms_ = 0;
};

}  // namespace posthaste::controlplane
