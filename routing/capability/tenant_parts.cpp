// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/tenant_parts.h"

#include <algorithm>
#include <map>
#include <utility>

#include "routing/capability/changed_providers.h"

namespace posthaste::routing {

namespace {

// Making such a part again costs little more than a layer, and workers search it faster.
constexpr std::size_t kPartWithoutLayerMax = 32;
// A larger worn part is merged with the whole set, perhaps on another thread.
constexpr std::size_t kPartMergedAtOnceMax = 4'096;

using ChangesByTenant = std::map<std::uint16_t, std::vector<ProviderChange>>;

bool stays_of_one_tenant(const ProviderSet* before, std::span<const ProviderChange> changes) {
    const auto added = std::ranges::find(changes, false, &ProviderChange::remove);
    if (before != nullptr && before->is_shared()) {
        return false;
    }
    if (added == changes.end()) {
        return true;
    }
    const bool is_empty = before == nullptr || before->providers().empty();
    const std::uint16_t tenant = is_empty ? added->provider.tenant : before->tenant();
    return std::all_of(added, changes.end(), [tenant](const ProviderChange& change) {
        return change.remove || change.provider.tenant == tenant;
    });
}

// An agent leaves the part that has it, and joins the one that its last change names.
ChangesByTenant sort_by_tenant(const ProviderSet* before, std::span<const ProviderChange> changes) {
    ChangesByTenant sorted;
    for (const ProviderChange& change : before == nullptr ? changes.first(0) : changes) {
        if (const Provider* const row =
                before->of_slot(change.provider.agent_slot, &change.provider.agent)) {
            sorted[row->tenant].push_back({.remove = true, .provider = *row});
        }
    }
    for (const Provider* const added : ChangedProviders(changes).added_to({})) {
        sorted[added->tenant].push_back({.provider = *added});
    }
    return sorted;
}

std::unique_ptr<const ProviderSet> next_version(const ProviderSet* part,
                                                std::span<const ProviderChange> changes,
                                                TenantParts::Layers layers) {
    if (part == nullptr || layers == TenantParts::Layers::merge ||
        part->providers().size() <= kPartWithoutLayerMax) {
        return ProviderSet::make(part, changes);
    }
    auto next = ProviderSet::update(*part, changes);
    return next->is_worn() && next->providers().size() <= kPartMergedAtOnceMax
               ? ProviderSet::make(next.get(), {})
               : std::move(next);
}

}  // namespace

std::shared_ptr<const TenantParts> TenantParts::after(const ProviderSet* before,
                                                      std::span<const ProviderChange> changes,
                                                      Layers layers) {
    if (stays_of_one_tenant(before, changes)) {
        return nullptr;
    }
    const bool was_shared = before != nullptr && before->is_shared();
    const auto next = was_shared ? std::make_shared<TenantParts>(before->parts())
                                 : std::make_shared<TenantParts>();
    if (!was_shared && before != nullptr && !before->providers().empty()) {
        const auto owners = std::make_shared<Owners>();
        next->add(std::make_unique<const ProviderSet>(*before), *owners);
        next->owners_[before->tenant() % kGroups] = owners;
    }
    ChangesByTenant sorted = sort_by_tenant(before, changes);
    for (const TenantPart& part :
         next->all().first(layers == Layers::merge ? next->all().size() : 0)) {
        if (part.has_layer) {
            sorted.try_emplace(part.tenant);
        }
    }
    next->copied_ = 0;
    for (const auto& [tenant, its_changes] : sorted) {
        next->change(tenant, its_changes, layers);
    }
    return next->parts_.size() < 2 ? nullptr : next;
}

void TenantParts::change(std::uint16_t tenant,
                         std::span<const ProviderChange> changes,
                         Layers layers) {
    const auto part = std::ranges::lower_bound(parts_, tenant, {}, &TenantPart::tenant);
    const bool exists = part != parts_.end() && part->tenant == tenant;
    auto next = next_version(exists ? part->set : nullptr, changes, layers);
    copied_ += next->layer() != nullptr ? next->layer()->rows() : next->providers().size();
    std::shared_ptr<const Owners>& group = owners_[tenant % kGroups];
    const auto owners =
        group == nullptr ? std::make_shared<Owners>() : std::make_shared<Owners>(*group);
    if (exists) {
        remove(part, *owners);
    }
    if (!next->providers().empty()) {
        add(std::move(next), *owners);
    }
    group = owners->empty() ? nullptr : owners;
}

void TenantParts::add(std::shared_ptr<const ProviderSet> set, Owners& owners) {
    const TenantPart part{.set = set.get(),
                          .local_running = set->totals().local_running,
                          .tenant = set->tenant(),
                          .has_layer = set->layer() != nullptr,
                          .is_worn = set->is_worn()};
    parts_.insert(std::ranges::lower_bound(parts_, part.tenant, {}, &TenantPart::tenant), part);
    if (part.tenant < TenantFilter::kLowSlots) {
        low_[part.tenant / 64] |= std::uint64_t{1} << part.tenant % 64;
        words_ = std::max<std::size_t>(words_, part.tenant / 64 + 1);
    }
    worn_ += part.is_worn ? 1 : 0;
    bytes_ += kBytesPerPart + set->memory_bytes();
    allocated_ += kBytesPerPart + set->allocated_bytes();
    owners.push_back(std::move(set));
}

void TenantParts::remove(std::vector<TenantPart>::iterator part, Owners& owners) {
    if (part->tenant < TenantFilter::kLowSlots) {
        low_[part->tenant / 64] &= ~(std::uint64_t{1} << part->tenant % 64);
    }
    worn_ -= part->is_worn ? 1 : 0;
    bytes_ -= kBytesPerPart + part->set->memory_bytes();
    allocated_ -= kBytesPerPart + part->set->allocated_bytes();
    std::erase_if(owners, [part](const auto& set) { return set.get() == part->set; });
    parts_.erase(part);
}

}  // namespace posthaste::routing
