// SPDX-License-Identifier: BSD-3-Clause
// ProviderLayer: how a ProviderSet differs from its base. Immutable.
//
// It has a small run with the providers that were added or changed, and it lists the rows of the
// base that were removed or changed. An index counts the remaining rows of both runs in the order
// of a set. Making a layer takes time for its own rows, for each router and priority, and for
// copying one bit per row of the base.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "routing/capability/provider.h"
#include "routing/capability/provider_run.h"

namespace posthaste::routing {

class ProviderLayer {
  public:
    // The next row of each run, from some index on.
    struct Place {
        std::uint32_t base_row = 0;
        std::uint32_t recent_row = 0;
    };

    // `before` is a layer of the same base, or null. The base must outlive the layer.
    ProviderLayer(const ProviderRun& base,
                  const ProviderLayer* before,
                  std::span<const ProviderChange> changes);

    [[nodiscard]] const ProviderRun& recent() const noexcept { return *recent_; }

    // A bit for each row of the base. Null: no row is removed.
    [[nodiscard]] const std::uint64_t* removed_bits() const noexcept {
        return removed_.empty() ? nullptr : removed_bits_.data();
    }

    // Recent and removed rows.
    [[nodiscard]] std::size_t rows() const noexcept {
        return recent_->rows.size() + removed_.size();
    }

    // Whether so much of the base is removed that choices often meet removed rows.
    [[nodiscard]] bool is_worn() const noexcept;

    // --- of the whole set ---
    [[nodiscard]] const ProviderTotals& totals() const noexcept { return totals_; }

    [[nodiscard]] std::span<const ProviderPool> groups() const noexcept { return groups_; }

    [[nodiscard]] std::span<const std::uint16_t> routers() const noexcept { return routers_; }

    // False also if only removed rows have another weight.
    [[nodiscard]] bool has_equal_weights(bool local_only) const noexcept;

    [[nodiscard]] Place place_of(std::uint32_t index) const noexcept;

    // `recent_row` may be the end of the run, whose index no provider has.
    [[nodiscard]] std::uint32_t index_of_recent(std::uint32_t recent_row) const noexcept {
        return indexes_[recent_row];
    }

    // For a provider of the set.
    [[nodiscard]] std::uint32_t index_of(const Provider& provider) const noexcept;

    [[nodiscard]] std::size_t memory_bytes() const noexcept;

  private:
    friend class RouterMembers;

    void remove_rows(std::span<const ProviderChange> changes);
    void place_recent(const ProviderLayer* before);
    void add_up();
    void join_groups();
    void join_routers();
    // The rows of the base before this one that are not removed.
    [[nodiscard]] std::uint32_t kept_before(std::uint32_t base_row) const noexcept;
    // The part of removed_members_ that lies among these members of the base.
    [[nodiscard]] std::span<const std::uint32_t> removed_of(
        std::span<const std::uint32_t> members) const noexcept;

    const ProviderRun& base_;
    std::shared_ptr<const ProviderRun> recent_;
    ProviderTotals totals_;
    ProviderTotals removed_totals_;
    std::vector<std::uint64_t> removed_bits_;
    std::vector<std::uint32_t> removed_;          // rows of the base, ascending
    std::vector<std::uint32_t> removed_members_;  // places in its router_members, ascending
    std::vector<std::uint32_t> followers_;  // by recent row: the first row of the base after it
    std::vector<std::uint32_t> indexes_;    // by recent row, and one for the end
    std::vector<ProviderPool> groups_;
    std::vector<std::uint16_t> routers_;
};

// The running providers of a set at one router: those of the base, then those of the layer.
class RouterMembers {
  public:
    // `layer` may be null.
    RouterMembers(const ProviderRun& base,
                  const ProviderLayer* layer,
                  std::uint16_t router) noexcept;

    [[nodiscard]] std::uint32_t size() const noexcept {
        return kept() + static_cast<std::uint32_t>(recent_.size());
    }

    [[nodiscard]] const Provider& operator[](std::uint32_t i) const noexcept;
    // The first member in the order of the set that is not listed before `start`, or null.
    [[nodiscard]] const Provider* first_from(const Provider& start) const noexcept;

  private:
    [[nodiscard]] std::uint32_t kept() const noexcept {
        return static_cast<std::uint32_t>(members_.size() - removed_.size());
    }

    const ProviderRun& base_;
    const ProviderLayer* layer_;
    std::span<const std::uint32_t> members_;  // rows of the base
    std::span<const std::uint32_t> removed_;
    std::span<const std::uint32_t> recent_;
};

}  // namespace posthaste::routing
