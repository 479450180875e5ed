// SPDX-License-Identifier: BSD-3-Clause
// ProviderUnion: keeps a set equal to ProviderSet::make_union() of other sets, its parts, at the
// cost of their changes. Control thread only.
//
// It is told which agents have changed in a part. It looks each of them up in all parts, and gives
// the result to the union's ProviderUpdates.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "routing/capability/provider_set.h"
#include "routing/capability/provider_updates.h"

namespace posthaste::routing {

class ProviderUnion {
  public:
    using Parts = std::span<const ProviderSet* const>;
    using Changes = std::shared_ptr<const std::vector<ProviderChange>>;
    // The agent slot that an agent has now; nullopt: it is gone.
    using SlotOf = std::function<std::optional<std::uint32_t>(const AgentId&)>;

    // The first version of the union. If the parts are large, it has only the providers of the
    // largest; the others follow by feed().
    [[nodiscard]] std::unique_ptr<const ProviderSet> start(Parts parts);
    // A part has these changes now.
    void note(Changes changes);
    // Looks some of the agents up. Returns the number of lookups.
    std::size_t feed(Parts parts, const SlotOf& slot_of, ProviderUpdates& updates);

    // Agents that feed() has yet to look up.
    [[nodiscard]] std::size_t backlog() const noexcept { return backlog_; }

  private:
    // Agents to look up: those of the changes, or else all of a set.
    struct Batch {
        Changes changes{};
        std::unique_ptr<const ProviderSet> all{};
        std::size_t done = 0;
    };

    std::list<Batch> batches_;
    std::size_t backlog_ = 0;
};

}  // namespace posthaste::routing
