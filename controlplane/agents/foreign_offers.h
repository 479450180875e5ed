// SPDX-License-Identifier: BSD-3-Clause
// ForeignOffers: keeps offers out of the index of capabilities if they fall under `exclusive` of
// another tenant than their agent's. Control thread only.
//
// All changes of offers pass it on their way from the FibWriter to the index. So it does not matter
// where an agent is from: a registration, the store, an earlier process or another router. The
// agent keeps its offer, which is in use again when the rule is gone.
//
// It has at most one record for each offer of an agent, and providers_max bounds those.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "controlplane/config/config.h"
#include "routing/lookup/fib.h"
#include "routing/pattern/exclusive_names.h"
#include "routing/rib/capability_index.h"
#include "routing/rib/fib_writer.h"

namespace posthaste::controlplane {

class ForeignOffers {
  public:
    struct Record {
        routing::Provider provider;
        std::uint64_t owner = 0;  // the exclusive tenant, as in Credentials
        bool is_barred = false;   // false: that tenant has enforce = no
    };

    // By the number of the offer in the upper half, and the agent slot.
    using Records = std::map<std::uint64_t, Record>;

    // All arguments but `config` must outlive the object.
    ForeignOffers(routing::Rib& rib,
                  const routing::Fib& fib,
                  routing::FibWriter& writer,
                  const Config& config);

    // If the rules have changed, the next calls of take_changes() judge all offers again.
    void configure(const Config& config);

    // The FibWriter's changes, as the index must have them.
    [[nodiscard]] std::vector<routing::OfferChange> take_changes();

    [[nodiscard]] bool is_reviewing() const noexcept { return next_slot_.has_value(); }

    // Patterns that only barred agents offer by now. Call it after the index has published.
    [[nodiscard]] std::vector<std::uint32_t> take_unserved(const routing::CapabilityIndex& index);

    [[nodiscard]] const Records& records() const noexcept { return records_; }

    [[nodiscard]] static std::uint32_t offer_of(std::uint64_t key) noexcept {
        return static_cast<std::uint32_t>(key >> 32);
    }

    [[nodiscard]] const routing::ExclusiveNames& enforced() const noexcept { return enforced_; }

    // Records with this owner.
    [[nodiscard]] std::size_t count_of(std::uint64_t owner) const;

  private:
    [[nodiscard]] std::optional<Record> judge(std::uint32_t offer,
                                              const routing::Provider& provider) const;
    void review_some();
    void apply_rules(routing::OfferChange& change);

    routing::Rib& rib_;
    const routing::Fib& fib_;
    routing::FibWriter& writer_;
    routing::ExclusiveNames enforced_;
    routing::ExclusiveNames counted_;
    Records records_;
    std::map<std::uint64_t, std::size_t> by_owner_;
    std::set<std::uint32_t> watched_;         // patterns that may lose their last provider
    std::optional<std::uint32_t> next_slot_;  // of the review; nullopt: none runs
};

}  // namespace posthaste::controlplane
