// SPDX-License-Identifier: BSD-3-Clause
// Tables: the Fib and the provider sets of a population in one layout, as the control thread would
// have filled them.
#pragma once

#include <array>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "dataplane/stages/cache_samples.h"
#include "dataplane/worker.h"
#include "routing/base/qsbr_domain.h"
#include "routing/capability/provider_sets.h"
#include "routing/capability/provider_updates.h"
#include "routing/lookup/cache_admission.h"
#include "routing/lookup/fib.h"
#include "tools/benchmark/forward/population.h"
#include "tools/benchmark/forward/scenario.h"
#include "tools/benchmark/forward/selections.h"

namespace posthaste::tools {

// Fills a partial route table from a worker's samples, as the control thread does.
class SampledAdmission {
  public:
    explicit SampledAdmission(routing::Fib& fib) : admission_(fib) {}

    void turn(dataplane::Worker& worker,
              const controlplane::LookupConfig& config,
              std::uint64_t now_ms) {
        admission_.set_lifetimes(
            {.local_ms = config.local_ttl_ms, .remote_ms = config.remote_ttl_ms});
        std::array<dataplane::RouteUse, 256> uses;
        while (const unsigned count = worker.sample_ring().pop(uses)) {
            dataplane::pass_cache_samples(std::span(uses).first(count), admission_, now_ms);
        }
        admission_.turn(now_ms);
    }

  private:
    routing::CacheAdmission admission_;
};

class Tables {
  public:
    [[nodiscard]] static std::expected<std::unique_ptr<Tables>, std::string> create(
        const routing::FibOptions& options,
        const controlplane::CapabilitiesConfig& capabilities,
        const Population& population,
        const Layout& layout,
        routing::QsbrDomain& qsbr);

    // Gives every sender kSendersKey, in a new session: its message ids may begin again.
    void begin_sessions() noexcept;

    // A receiver moves to another UDP port.
    void move_receiver();
    // In the next capability, one provider leaves, and the one that left before returns. As in the
    // router, a large set gets a layer, which is merged from time to time.
    void replace_provider();

    [[nodiscard]] routing::Fib& fib() noexcept { return *fib_; }

    [[nodiscard]] SampledAdmission& admission() noexcept { return admission_; }

    [[nodiscard]] Selections& selections() noexcept { return *selections_; }

    [[nodiscard]] const routing::ProviderSets& sets() const noexcept { return sets_; }

  private:
    Tables(std::unique_ptr<routing::Fib> fib,
           const Population& population,
           const Layout& layout,
           routing::QsbrDomain& qsbr);
    std::expected<void, std::string> add_agents();
    std::expected<void, std::string> add_capabilities();
    [[nodiscard]] routing::Provider provider_of(std::uint32_t capability, std::uint32_t i) const;

    Population population_;
    Layout layout_;
    std::unique_ptr<routing::Fib> fib_;
    SampledAdmission admission_{*fib_};
    routing::ProviderSets sets_;
    std::optional<Selections> selections_;
    std::vector<std::uint32_t> sender_slots_;
    std::vector<std::uint32_t> set_numbers_;         // by capability
    std::vector<routing::ProviderUpdates> updates_;  // by capability
    std::uint32_t moved_ = 0;
    std::uint32_t replaced_ = 0;
};

}  // namespace posthaste::tools
