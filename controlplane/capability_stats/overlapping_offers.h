// SPDX-License-Identifier: BSD-3-Clause
// OverlappingOffers: finds providers for a listed capability that no agent offers under exactly
// that text. A listed glob is served by the names that it matches, and a listed name by the
// patterns that match it. One object is one pass over all offers. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/capability_stats/request_stats.h"
#include "routing/pattern/name_automaton.h"

namespace posthaste::controlplane {

class OverlappingOffers {
  public:
    // By listed capability: the most providers that one overlapping offer has.
    using Providers = std::map<OfferKey, std::size_t>;

    explicit OverlappingOffers(const std::vector<OfferKey>& listed);

    // Returns the work that it took, in comparisons of names.
    std::size_t add(const OfferKey& offer, std::size_t providers);

    [[nodiscard]] const Providers& providers() const noexcept { return providers_; }

  private:
    struct Listed {
        OfferKey offer;
        std::string example;  // a name that it stands for
        std::optional<routing::NameAutomaton> automaton{};
    };

    std::vector<Listed> listed_;
    Providers providers_;
};

}  // namespace posthaste::controlplane
