// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/provider_layer.h"

#include <algorithm>
#include <functional>
#include <iterator>

namespace posthaste::routing {

namespace {

std::uint32_t count_below(std::span<const std::uint32_t> ascending, std::uint32_t limit) noexcept {
    return static_cast<std::uint32_t>(std::ranges::lower_bound(ascending, limit) -
                                      ascending.begin());
}

// The number that is `rank` places after `first`, if the numbers in `gaps` are not counted. The
// gaps are ascending, and none is below `first`.
std::uint32_t skip_gaps(std::span<const std::uint32_t> gaps,
                        std::uint32_t first,
                        std::uint32_t rank) noexcept {
    const auto passed = std::ranges::partition_point(gaps, [&](const std::uint32_t& gap) {
        return gap - static_cast<std::uint32_t>(&gap - gaps.data()) <= first + rank;
    });
    return first + rank + static_cast<std::uint32_t>(passed - gaps.begin());
}

// The first `sorted` numbers are in order already.
void sort_tail(std::vector<std::uint32_t>& numbers, std::size_t sorted) {
    const auto middle = numbers.begin() + static_cast<std::ptrdiff_t>(sorted);
    std::sort(middle, numbers.end());
    std::inplace_merge(numbers.begin(), middle, numbers.end());
}

// -1: the run has no such group.
int priority_of_group(const ProviderRun& run, std::size_t group) noexcept {
    return group < run.groups.size() ? run.rows[run.groups[group].at(0)].priority : -1;
}

}  // namespace

ProviderLayer::ProviderLayer(const ProviderRun& base,
                             const ProviderLayer* before,
                             std::span<const ProviderChange> changes)
    : base_(base),
      recent_(
          ProviderRun::make({.run = before == nullptr ? nullptr : &before->recent()}, changes)) {
    if (before != nullptr) {
        removed_totals_ = before->removed_totals_;
        removed_bits_ = before->removed_bits_;
        removed_ = before->removed_;
        removed_members_ = before->removed_members_;
    }
    remove_rows(changes);
    place_recent(before);
    add_up();
    join_groups();
    join_routers();
}

void ProviderLayer::remove_rows(std::span<const ProviderChange> changes) {
    const std::size_t rows_before = removed_.size();
    const std::size_t members_before = removed_members_.size();
    for (const ProviderChange& change : changes) {
        const Provider* const found =
            base_.find(change.provider.agent_slot, &change.provider.agent, removed_bits());
        if (found == nullptr) {
            continue;
        }
        const auto row = static_cast<std::uint32_t>(found - base_.rows.data());
        removed_bits_.resize(base_.rows.size() / 64 + 1);  // with a clear bit for the end
        removed_bits_[row / 64] |= std::uint64_t{1} << row % 64;
        removed_.push_back(row);
        removed_totals_.add(*found);
        if (!found->local() && found->state == AgentState::running) {
            const auto members = base_.members_at(found->router);
            removed_members_.push_back(
                static_cast<std::uint32_t>(members.data() - base_.router_members) +
                count_below(members, row));
        }
    }
    sort_tail(removed_, rows_before);
    sort_tail(removed_members_, members_before);
}

// The place of a new row in the base lies between those of its neighbours in the layer before.
void ProviderLayer::place_recent(const ProviderLayer* before) {
    const auto old = before == nullptr ? std::span<const Provider>() : before->recent_->rows;
    followers_.reserve(recent_->rows.size());
    indexes_.reserve(recent_->rows.size() + 1);
    std::size_t next = 0;
    std::uint32_t follower = 0;
    std::uint32_t gone = 0;
    for (const Provider& provider : recent_->rows) {
        while (next < old.size() && is_listed_before(old[next], provider)) {
            ++next;
        }
        const std::uint32_t end = next < old.size() ? before->followers_[next] : base_.totals.count;
        if (next < old.size() && !is_listed_before(provider, old[next])) {
            follower = end;
            ++next;
        } else {
            const Provider* const rows = base_.rows.data();
            follower = static_cast<std::uint32_t>(
                std::lower_bound(rows + follower, rows + end, provider, is_listed_before) - rows);
        }
        while (gone < removed_.size() && removed_[gone] < follower) {
            ++gone;
        }
        indexes_.push_back(follower - gone + static_cast<std::uint32_t>(followers_.size()));
        followers_.push_back(follower);
    }
    indexes_.push_back(RingPoint::kEnd);
}

void ProviderLayer::add_up() {
    const auto add = [this](auto total) {
        totals_.*total = base_.totals.*total - removed_totals_.*total + recent_->totals.*total;
    };
    add(&ProviderTotals::count);
    add(&ProviderTotals::local);
    add(&ProviderTotals::local_running);
    add(&ProviderTotals::remote_running);
    add(&ProviderTotals::in_ring);
    add(&ProviderTotals::local_in_ring);
    add(&ProviderTotals::weight);
    add(&ProviderTotals::local_weight);
}

void ProviderLayer::join_groups() {
    const auto kept = [this](std::uint32_t first, std::uint32_t count) {
        return kept_before(first + count) - kept_before(first);
    };
    ProviderPool group{.remote_first = totals_.local};
    for (std::size_t old = 0, young = 0;
         old < base_.groups.size() || young < recent_->groups.size();) {
        const int of_base = priority_of_group(base_, old);
        const int of_recent = priority_of_group(*recent_, young);
        if (of_base >= of_recent) {
            const ProviderPool& part = base_.groups[old++];
            group.count += kept(part.first, part.count);
            group.remote_count += kept(part.remote_first, part.remote_count);
        }
        if (of_recent >= of_base) {
            const ProviderPool& part = recent_->groups[young++];
            group.count += part.count;
            group.remote_count += part.remote_count;
        }
        if (group.size() > 0) {
            groups_.push_back(group);
        }
        group = {.first = group.first + group.count,
                 .remote_first = group.remote_first + group.remote_count};
    }
}

void ProviderLayer::join_routers() {
    std::vector<std::uint16_t> kept;
    kept.reserve(base_.routers.size());
    std::size_t gone = 0;
    for (std::size_t i = 0; i < base_.routers.size(); ++i) {
        std::uint32_t members = base_.router_starts[i + 1] - base_.router_starts[i];
        for (;
             gone < removed_members_.size() && removed_members_[gone] < base_.router_starts[i + 1];
             ++gone) {
            --members;
        }
        if (members > 0) {
            kept.push_back(base_.routers[i]);
        }
    }
    std::ranges::set_union(kept, recent_->routers, std::back_inserter(routers_));
}

bool ProviderLayer::is_worn() const noexcept {
    const auto worn = [this](bool local_only) {
        const bool in_ring =
            removed_totals_.points(local_only) > ProviderRing::kWalk &&
            2 * removed_totals_.points(local_only) > base_.totals.points(local_only);
        const bool by_weight =
            !has_equal_weights(local_only) &&
            removed_totals_.weight_of(local_only) > 2 * totals_.weight_of(local_only);
        return in_ring || by_weight;
    };
    return worn(false) || worn(true);
}

bool ProviderLayer::has_equal_weights(bool local_only) const noexcept {
    const auto count = [local_only](const ProviderRun& run) {
        return run.totals.running(local_only).size();
    };
    const auto weight = [&](const ProviderRun& run) {
        return run.rows[run.totals.running(local_only).at(0)].weight;
    };
    return base_.columns(local_only) == nullptr && recent_->columns(local_only) == nullptr &&
           (count(base_) == 0 || count(*recent_) == 0 || weight(base_) == weight(*recent_));
}

std::uint32_t ProviderLayer::kept_before(std::uint32_t base_row) const noexcept {
    return base_row - count_below(removed_, base_row);
}

ProviderLayer::Place ProviderLayer::place_of(std::uint32_t index) const noexcept {
    const std::uint32_t recent_row = count_below(indexes_, index);
    return {.base_row = skip_gaps(removed_, 0, index - recent_row), .recent_row = recent_row};
}

std::uint32_t ProviderLayer::index_of(const Provider& provider) const noexcept {
    const std::span<const Provider> young = recent_->rows;
    const std::less<> lies_before;
    if (!lies_before(&provider, young.data()) &&
        lies_before(&provider, young.data() + young.size())) {
        return indexes_[static_cast<std::size_t>(&provider - young.data())];
    }
    const auto row = static_cast<std::uint32_t>(&provider - base_.rows.data());
    return kept_before(row) + count_below(followers_, row + 1);
}

std::span<const std::uint32_t> ProviderLayer::removed_of(
    std::span<const std::uint32_t> members) const noexcept {
    if (members.empty()) {
        return {};
    }
    const auto first = static_cast<std::uint32_t>(members.data() - base_.router_members);
    const auto end = first + static_cast<std::uint32_t>(members.size());
    return std::span(removed_members_)
        .first(count_below(removed_members_, end))
        .subspan(count_below(removed_members_, first));
}

std::size_t ProviderLayer::memory_bytes() const noexcept {
    const auto bytes = [](const auto& values) { return values.capacity() * sizeof(values[0]); };
    return sizeof(ProviderLayer) + 2 * ProviderRun::kOwnerBytes + recent_->bytes +
           bytes(removed_bits_) + bytes(removed_) + bytes(removed_members_) + bytes(followers_) +
           bytes(indexes_) + bytes(groups_) + bytes(routers_);
}

RouterMembers::RouterMembers(const ProviderRun& base,
                             const ProviderLayer* layer,
                             std::uint16_t router) noexcept
    : base_(base), layer_(layer), members_(base.members_at(router)) {
    if (layer != nullptr) {
        removed_ = layer->removed_of(members_);
        recent_ = layer->recent().members_at(router);
    }
}

const Provider& RouterMembers::operator[](std::uint32_t i) const noexcept {
    if (layer_ != nullptr && i >= kept()) {
        return layer_->recent().rows[recent_[i - kept()]];
    }
    const auto first = static_cast<std::uint32_t>(members_.data() - base_.router_members);
    return base_.rows[base_.router_members[skip_gaps(removed_, first, i)]];
}

const Provider* RouterMembers::first_from(const Provider& start) const noexcept {
    const auto search = [&](std::uint32_t low, std::uint32_t end) -> const Provider* {
        for (std::uint32_t high = end; low < high;) {
            const std::uint32_t middle = low + (high - low) / 2;
            if (is_listed_before((*this)[middle], start)) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        return low < end ? &(*this)[low] : nullptr;
    };
    const Provider* const old = search(0, kept());
    const Provider* const young = search(kept(), size());
    return old == nullptr || (young != nullptr && is_listed_before(*young, *old)) ? young : old;
}

}  // namespace posthaste::routing
