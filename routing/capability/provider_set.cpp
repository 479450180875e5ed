// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/provider_set.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "routing/base/malloc_bytes.h"
#include "routing/capability/tenant_parts.h"

namespace posthaste::routing {

ProviderSet::ProviderSet(std::shared_ptr<const ProviderRun> base,
                         std::shared_ptr<const ProviderLayer> layer,
                         std::shared_ptr<const TenantParts> parts) noexcept
    : rings_{base->all, base->local},
      rows_(base->rows.data()),
      base_rows_(base->totals.count),
      base_(std::move(base)),
      layer_(std::move(layer)),
      parts_(std::move(parts)) {
    local_running_ = totals().local_running & 0x7fffffff;
    is_shared_ = parts_ != nullptr ? 1 : 0;
    tenant_ = providers().empty() ? 0 : providers()[0].tenant;
    if (layer_ != nullptr) {
        recent_ = &layer_->recent();
        recent_rows_ = layer_->recent().rows.data();
        removed_ = layer_->removed_bits();
    }
}

std::unique_ptr<const ProviderSet> ProviderSet::make(const ProviderSet* before,
                                                     std::span<const ProviderChange> changes) {
    RunSource source;
    if (before != nullptr) {
        source.run = before->base_.get();
        source.removed = before->removed_;
        if (before->layer_ != nullptr) {
            source.more = before->layer_->recent().rows;
        }
    }
    return std::make_unique<const ProviderSet>(
        ProviderRun::make(source, changes),
        nullptr,
        TenantParts::after(before, changes, TenantParts::Layers::merge));
}

std::unique_ptr<const ProviderSet> ProviderSet::update(const ProviderSet& before,
                                                       std::span<const ProviderChange> changes) {
    auto layer = std::make_shared<const ProviderLayer>(*before.base_, before.layer(), changes);
    if (layer->rows() == 0) {
        layer.reset();  // all that came has gone again
    }
    return std::make_unique<const ProviderSet>(
        before.base_,
        std::move(layer),
        TenantParts::after(&before, changes, TenantParts::Layers::keep));
}

std::unique_ptr<const ProviderSet> ProviderSet::make_union(
    std::span<const ProviderSet* const> sets) {
    std::vector<ProviderChange> all;
    for (const ProviderSet* set : sets) {
        for (const Provider& provider : set->providers()) {
            all.push_back({.remove = false, .provider = provider});
        }
    }
    // The last change of an agent wins.
    std::sort(all.begin(), all.end(), [](const ProviderChange& a, const ProviderChange& b) {
        const auto order = [](const Provider& p) {
            return std::tie(p.agent, p.priority, p.weight);
        };
        return order(a.provider) < order(b.provider);
    });
    return make(nullptr, all);
}

const Provider* ProviderSet::of_slot(std::uint32_t agent_slot,
                                     const AgentId* agent) const noexcept {
    const Provider* const recent =
        layer_ == nullptr ? nullptr : layer_->recent().find(agent_slot, agent, nullptr);
    return recent != nullptr ? recent : base_->find(agent_slot, agent, removed_);
}

std::uint32_t ProviderSet::index_of(const Provider& provider) const noexcept {
    return layer_ == nullptr ? static_cast<std::uint32_t>(&provider - rows_)
                             : layer_->index_of(provider);
}

std::uint32_t ProviderSet::next_remote(std::uint32_t from,
                                       const RouterMask& mask,
                                       bool out) const noexcept {
    constexpr std::uint32_t kNear = 64;  // a scan of so many is cheaper than the search below
    const std::uint32_t end = totals().local + totals().remote_running;
    std::uint32_t at = std::clamp(from, totals().local, end);
    for (const Provider& provider : list(at, std::min(end - at, kNear))) {
        if (mask.out(provider.router) == out) {
            return at;
        }
        ++at;
    }
    if (at == end) {
        return end;
    }
    const Provider& start = providers()[at];
    const Provider* first = nullptr;
    for (const std::uint16_t router : routers()) {
        if (mask.out(router) == out) {
            const Provider* const next = RouterMembers(*base_, layer(), router).first_from(start);
            if (next != nullptr && (first == nullptr || is_listed_before(*next, *first))) {
                first = next;
            }
        }
    }
    return first == nullptr ? end : index_of(*first);
}

std::size_t ProviderSet::available(const RouterMask& mask) const noexcept {
    std::size_t all = std::size_t{local_running_} + totals().remote_running;
    for (const std::uint16_t router : routers()) {
        all -= mask.out(router) ? RouterMembers(*base_, layer(), router).size() : 0;
    }
    return all;
}

bool ProviderSet::is_worn() const noexcept {
    return (layer_ != nullptr && layer_->is_worn()) || (parts_ != nullptr && parts_->is_worn());
}

std::size_t ProviderSet::memory_bytes() const noexcept {
    return sizeof(ProviderSet) + ProviderRun::kOwnerBytes + base_->bytes +
           (layer_ == nullptr ? 0 : layer_->memory_bytes()) +
           (parts_ == nullptr ? 0 : parts_->memory_bytes());
}

std::size_t ProviderSet::allocated_bytes() const noexcept {
    return memory_bytes() - base_->bytes + malloc_bytes(base_->bytes) +
           (parts_ == nullptr ? 0 : parts_->allocated_bytes() - parts_->memory_bytes());
}

}  // namespace posthaste::routing
