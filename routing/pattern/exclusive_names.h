// SPDX-License-Identifier: BSD-3-Clause
// ExclusiveNames: the capabilities that tenants keep for themselves, and which offers would attract
// messages to them. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "routing/capability/offer.h"

namespace posthaste::routing {

struct ExclusiveName {
    std::string text;  // a name, or its beginning
    bool is_beginning = false;
    std::string tenant;
    std::uint64_t number = 0;  // of the tenant, as in Credentials

    friend auto operator<=>(const ExclusiveName&, const ExclusiveName&) = default;
};

class ExclusiveNames {
  public:
    ExclusiveNames() = default;
    // Items of different tenants must not overlap.
    explicit ExclusiveNames(std::vector<ExclusiveName> items);

    [[nodiscard]] bool empty() const noexcept { return items_.empty(); }

    // An item of another tenant than `tenant` (0: none) that covers a name of the offer. Null:
    // there is none, or the pattern is not valid.
    [[nodiscard]] const ExclusiveName* against(OfferKind kind,
                                               std::string_view text,
                                               std::uint64_t tenant) const;

    friend bool operator==(const ExclusiveNames& one, const ExclusiveNames& other) {
        return one.items_ == other.items_;
    }

  private:
    static constexpr std::size_t kPatternsKept = 4'096;

    // Indexes of items that a pattern overlaps, of two tenants at most. That is enough to find one
    // that is not the agent's own.
    using Overlaps = std::vector<std::size_t>;

    [[nodiscard]] const ExclusiveName* covering(std::string_view name) const;
    [[nodiscard]] Overlaps overlaps_of(OfferKind kind, std::string_view pattern) const;

    std::vector<ExclusiveName> items_;                            // sorted; none covers another one
    mutable std::unordered_map<std::string, Overlaps> patterns_;  // by kind and text
};

}  // namespace posthaste::routing
