// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/provider_union.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace posthaste::routing {

namespace {

constexpr std::size_t kLookupsPerFeed = 4 * ProviderUpdates::kStepChangesMax;

// The agent's row with the highest priority, and then weight. Null: no part has it.
const Provider* best_row(ProviderUnion::Parts parts, const AgentId& agent, std::uint32_t slot) {
    const Provider* best = nullptr;
    for (const ProviderSet* const part : parts) {
        const Provider* const row = part->of_slot(slot, &agent);
        if (row != nullptr && (best == nullptr || std::tie(row->priority, row->weight) >
                                                      std::tie(best->priority, best->weight))) {
            best = row;
        }
    }
    return best;
}

}  // namespace

std::unique_ptr<const ProviderSet> ProviderUnion::start(Parts parts) {
    batches_.clear();
    backlog_ = 0;
    const ProviderSet* largest = nullptr;
    std::size_t rows = 0;
    for (const ProviderSet* const part : parts) {
        rows += part->providers().size();
        if (largest == nullptr || part->providers().size() > largest->providers().size()) {
            largest = part;
        }
    }
    if (largest == nullptr || rows <= ProviderUpdates::kStepChangesMax) {
        return ProviderSet::make_union(parts);
    }
    for (const ProviderSet* const part : parts) {
        if (part != largest && !part->providers().empty()) {
            batches_.push_back({.all = std::make_unique<const ProviderSet>(*part)});
            backlog_ += part->providers().size();
        }
    }
    return std::make_unique<const ProviderSet>(*largest);
}

void ProviderUnion::note(Changes changes) {
    if (!changes->empty()) {
        backlog_ += changes->size();
        batches_.push_back({.changes = std::move(changes)});
    }
}

// Rows with an agent slot that the agent no longer has are left out: their parts will lose them.
std::size_t ProviderUnion::feed(Parts parts, const SlotOf& slot_of, ProviderUpdates& updates) {
    std::size_t lookups = 0;
    for (std::size_t agents = 0;
         agents < ProviderUpdates::kStepChangesMax && backlog_ > 0 && lookups < kLookupsPerFeed;
         ++agents) {
        Batch& batch = batches_.front();
        const bool of_set = batch.all != nullptr;
        const Provider changed =
            of_set ? batch.all->providers()[batch.done] : (*batch.changes)[batch.done].provider;
        if (++batch.done == (of_set ? batch.all->providers().size() : batch.changes->size())) {
            batches_.pop_front();
        }
        --backlog_;
        lookups += parts.size();
        const std::optional<std::uint32_t> slot = slot_of(changed.agent);
        const Provider* const best = slot ? best_row(parts, changed.agent, *slot) : nullptr;
        if (best == nullptr || best->agent_slot != changed.agent_slot) {
            updates.add({.remove = true, .provider = changed});
        }
        if (best != nullptr) {
            updates.add({.remove = false, .provider = *best});
        }
    }
    return lookups;
}

}  // namespace posthaste::routing
