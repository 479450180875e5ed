// SPDX-License-Identifier: BSD-3-Clause
// ProviderList: a range of the providers of a ProviderSet, in the order of the set. A view, valid
// as long as the set.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>

#include "routing/capability/provider.h"
#include "routing/capability/provider_layer.h"

namespace posthaste::routing {

class ProviderList {
  public:
    class Iterator {
      public:
        using iterator_category = std::forward_iterator_tag;
        using value_type = Provider;
        using difference_type = std::ptrdiff_t;
        using pointer = const Provider*;
        using reference = const Provider&;

        Iterator() = default;

        Iterator(const Provider* rows, const ProviderLayer* layer, std::uint32_t index) noexcept
            : rows_(rows),
              layer_(layer),
              index_(index),
              place_(layer == nullptr ? ProviderLayer::Place{.base_row = index}
                                      : layer->place_of(index)) {}

        const Provider& operator*() const noexcept {
            return is_recent() ? layer_->recent().rows[place_.recent_row] : rows_[place_.base_row];
        }

        const Provider* operator->() const noexcept { return &**this; }

        Iterator& operator++() noexcept {
            ++(is_recent() ? place_.recent_row : place_.base_row);
            ++index_;
            if (layer_ != nullptr && has_bit(layer_->removed_bits(), place_.base_row)) {
                place_ = layer_->place_of(index_);
            }
            return *this;
        }

        Iterator operator++(int) noexcept {
            const Iterator before = *this;
            ++*this;
            return before;
        }

        friend bool operator==(const Iterator& a, const Iterator& b) noexcept {
            return a.index_ == b.index_;
        }

      private:
        [[nodiscard]] bool is_recent() const noexcept {
            return layer_ != nullptr && layer_->index_of_recent(place_.recent_row) == index_;
        }

        const Provider* rows_ = nullptr;
        const ProviderLayer* layer_ = nullptr;
        std::uint32_t index_ = 0;
        ProviderLayer::Place place_;
    };

    // `rows`: of the base. `layer` may be null.
    ProviderList(const Provider* rows,
                 const ProviderLayer* layer,
                 std::uint32_t from,
                 std::uint32_t count) noexcept
        : rows_(rows), layer_(layer), from_(from), count_(count) {}

    [[nodiscard]] std::size_t size() const noexcept { return count_; }

    [[nodiscard]] bool empty() const noexcept { return count_ == 0; }

    [[nodiscard]] Iterator begin() const noexcept { return {rows_, layer_, from_}; }

    [[nodiscard]] Iterator end() const noexcept { return {rows_, nullptr, from_ + count_}; }

    [[nodiscard]] const Provider& operator[](std::size_t i) const noexcept {
        return *Iterator(rows_, layer_, from_ + static_cast<std::uint32_t>(i));
    }

    // At most `most` providers, without the first `skipped`.
    [[nodiscard]] ProviderList part(std::size_t skipped, std::size_t most) const noexcept {
        const auto skip = static_cast<std::uint32_t>(std::min(skipped, size()));
        return {
            rows_, layer_, from_ + skip, static_cast<std::uint32_t>(std::min(most, size() - skip))};
    }

  private:
    const Provider* rows_;
    const ProviderLayer* layer_;
    std::uint32_t from_;
    std::uint32_t count_;
};

}  // namespace posthaste::routing
