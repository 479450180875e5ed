// SPDX-License-Identifier: BSD-3-Clause
// TenantParts: the providers of a name that several tenants offer, in one ProviderSet for each
// tenant. Immutable.
//
// Workers narrow a set to the parts that accept the sender, and then select. A part changes only
// with its own providers, so no tenant can move another's conversations. The versions of a set
// share the parts that have not changed.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "routing/base/tenant_filter.h"
#include "routing/capability/provider_set.h"

namespace posthaste::routing {

struct TenantPart {
    const ProviderSet* set = nullptr;  // not empty
    std::uint32_t local_running = 0;   // a copy, so that counting refusals reads no set
    std::uint16_t tenant = 0;
    bool has_layer = false;
    bool is_worn = false;
};

// The providers of a set that accept a sender.
struct AcceptingProviders {
    const ProviderSet* set = nullptr;      // null: none does
    const TenantFilter* filter = nullptr;  // null: all of `set` do
};

class TenantParts {
  public:
    // Memory besides that of the sets, with the allocator's rounding: once, and for each part.
    static constexpr std::size_t kBytes = 448;
    static constexpr std::size_t kBytesPerPart = 112;

    enum class Layers : std::uint8_t { keep, merge };

    // The parts of `before`, which may be null, after the changes. Null: there are fewer than two.
    [[nodiscard]] static std::shared_ptr<const TenantParts> after(
        const ProviderSet* before, std::span<const ProviderChange> changes, Layers layers);

    // Ascending by tenant.
    [[nodiscard]] std::span<const TenantPart> all() const noexcept { return parts_; }

    // Calls visit(TenantPart) for the parts that accept. It reads no others.
    template <typename Visit>
    void for_accepting(const TenantFilter& filter, const Visit& visit) const noexcept {
        const TenantPart* first = parts_.data();
        for (std::size_t word = 0; word < words_; ++word) {
            const std::uint64_t present = low_[word];
            for (auto left = present & ~filter.low_refusing[word]; left != 0; left &= left - 1) {
                visit(first[std::popcount(present & ~left & (left - 1))]);
            }
            first += std::popcount(present);
        }
        for (; first != parts_.data() + parts_.size(); ++first) {
            if (filter.accepts(first->tenant)) {
                visit(*first);
            }
        }
    }

    struct Accepting {
        std::size_t count = 0;
        std::size_t index = 0;  // of the part, if it is the only one
    };

    [[nodiscard]] Accepting accepting(const TenantFilter& filter) const noexcept {
        std::size_t passed = 0;
        std::size_t accepting = 0;
        std::size_t last = 0;
        for (std::size_t word = 0; word < words_; ++word) {
            const std::uint64_t present = low_[word];
            const std::uint64_t left = present & ~filter.low_refusing[word];
            const auto below = static_cast<std::size_t>(std::popcount(present & (left - 1)));
            last = left != 0 ? passed + below : last;
            accepting += static_cast<std::size_t>(std::popcount(left));
            passed += static_cast<std::size_t>(std::popcount(present));
        }
        for (; passed < parts_.size(); ++passed) {
            if (filter.accepts(parts_[passed].tenant)) {
                last = passed;
                ++accepting;
            }
        }
        return {accepting, last};
    }

    void prefetch() const noexcept {
        prefetch_line(this);
        prefetch_line(&low_.back());
    }

    // Whether a part is worn, and too large to be merged at once.
    [[nodiscard]] bool is_worn() const noexcept { return worn_ != 0; }

    // The providers that were copied to make this version.
    [[nodiscard]] std::size_t copied() const noexcept { return copied_; }

    [[nodiscard]] std::size_t memory_bytes() const noexcept { return bytes_; }

    [[nodiscard]] std::size_t allocated_bytes() const noexcept { return allocated_; }

  private:
    // A new version copies one group's references, and not those of all parts.
    using Owners = std::vector<std::shared_ptr<const ProviderSet>>;
    static constexpr std::size_t kGroups = 16;

    void change(std::uint16_t tenant, std::span<const ProviderChange> changes, Layers layers);
    void add(std::shared_ptr<const ProviderSet> set, Owners& owners);
    void remove(std::vector<TenantPart>::iterator part, Owners& owners);

    std::vector<TenantPart> parts_;
    std::size_t words_ = 0;         // of low_; the others are 0
    TenantFilter::LowSlots low_{};  // a bit for each tenant with a part
    std::array<std::shared_ptr<const Owners>, kGroups> owners_;
    std::size_t worn_ = 0;  // parts
    std::size_t copied_ = 0;
    std::size_t bytes_ = kBytes;
    std::size_t allocated_ = kBytes;
};

[[nodiscard]] inline AcceptingProviders narrow(const ProviderSet& set,
                                               const TenantFilter& filter) noexcept {
    if (!set.is_shared()) {
        return {filter.accepts(set.tenant()) || set.providers().empty() ? &set : nullptr};
    }
    const std::span parts = set.parts().all();
    const auto [count, index] = set.parts().accepting(filter);
    if (count <= 1) {
        return {count == 0 ? nullptr : parts[index].set};
    }
    return {&set, count == parts.size() ? nullptr : &filter};
}

// Calls visit(TenantPart) for each tenant that has providers in the set.
template <typename Visit>
void for_each_part(const ProviderSet& set, const Visit& visit) {
    if (set.is_shared()) {
        for (const TenantPart& part : set.parts().all()) {
            visit(part);
        }
    } else if (!set.providers().empty()) {
        visit(TenantPart{&set, static_cast<std::uint32_t>(set.local().size()), set.tenant()});
    }
}

}  // namespace posthaste::routing
