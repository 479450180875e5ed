// SPDX-License-Identifier: BSD-3-Clause
// Capabilities: builds the capability index that lcores read, from the FibWriter's offers. It also
// answers queries and other routers' questions about providers. Control thread only.
//
// It follows the changes that the FibWriter reports. [capabilities] sets the limits.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "controlplane/agents/former_providers.h"
#include "controlplane/agents/offer_history.h"
#include "controlplane/agents/provider_changes.h"
#include "controlplane/agents/providers_here.h"
#include "controlplane/agents/query.h"
#include "controlplane/config/config.h"
#include "controlplane/process/spare_threads.h"
#include "controlplane/routes/router_table.h"
#include "routing/access/access_rules.h"
#include "routing/base/qsbr_domain.h"
#include "routing/capability/provider_sets.h"
#include "routing/lookup/fib.h"
#include "routing/rib/access_log.h"
#include "routing/rib/capability_index.h"
#include "routing/rib/discovery.h"
#include "routing/rib/rib.h"
#include "routing/selection/selection_cache.h"

namespace posthaste::controlplane {

class Patterns;

class Capabilities final : public Directory, public ProvidersHere {
  public:
    // All arguments must outlive this object. No lcore may read the index when it is destroyed.
    Capabilities(routing::Rib& rib,
                 routing::Fib& fib,
                 routing::QsbrDomain& qsbr,
                 const RouterTable& router_table,
                 const routing::AccessLog& access,
                 SpareThreads& spare_threads,
                 Completeness& completeness,
                 const Config& config);

    // Takes changed offers into the index. The Fib must already have their agents. Returns the
    // patterns that gained their first or lost their last provider. Their numbers stay valid until
    // publish().
    [[nodiscard]] std::vector<std::uint32_t> take_changes(
        std::span<const routing::OfferChange> changes, std::uint64_t now_ms);
    // Publishes the changes that are due to the lcores. The work of all calls in a cycle is
    // bounded.
    void publish(std::uint64_t now_ms);

    void begin_cycle() noexcept { cycle_begins_ = true; }

    // Publishes all changes that were taken, however long that takes. For the start.
    void publish_all(std::uint64_t now_ms);

    void set_options(const CapabilitiesConfig& config);

    // Workers may have chosen providers by other settings until now.
    void note_configured(std::uint64_t now_ms) noexcept { configured_ms_ = now_ms; }

    // Queries show only the providers that these rules let the asker use.
    void set_access_rules(std::span<const routing::AccessRule> rules);

    [[nodiscard]] const routing::AccessRules& access_rules() const noexcept {
        return *access_rules_;
    }

    // `patterns` is searched for names that no agent offers. It must outlive the last call of
    // providers().
    void match_by(Patterns& patterns) noexcept { patterns_ = &patterns; }

    // `discovery` asks other routers. It must outlive the last call of discover().
    void discover_by(routing::Discovery& discovery) noexcept { discovery_ = &discovery; }

    [[nodiscard]] const routing::ProviderSet* providers(std::string_view name,
                                                        std::uint64_t now_ms) override;
    [[nodiscard]] routing::Listeners listeners(std::string_view name,
                                               std::uint64_t now_ms) const override;
    void discover(std::string_view name, std::uint64_t now_ms) override;
    [[nodiscard]] bool hides(const routing::Provider& provider, std::uint64_t asker) const override;
    [[nodiscard]] routing::Load load(const routing::Provider& provider) const override;
    [[nodiscard]] const routing::RouterMask& routers() const override;
    [[nodiscard]] bool is_live_member(std::uint16_t router) const override;
    [[nodiscard]] std::uint64_t out_for_ms(const routing::Provider& provider,
                                           std::uint64_t now_ms) const override;
    [[nodiscard]] std::uint64_t settled_for_ms(const routing::Provider& provider,
                                               std::uint64_t now_ms) const override;
    [[nodiscard]] std::uint64_t unchanged_for_ms(const routing::Provider& provider,
                                                 std::uint64_t now_ms) const override;
    [[nodiscard]] bool has_lost_router_since(std::uint64_t at_ms) const override;
    [[nodiscard]] bool has_changed_providers(const Query& query,
                                             std::uint64_t now_ms) const override;
    [[nodiscard]] routing::Missing missing(const Query& query,
                                           const routing::ProviderSet* set,
                                           std::uint64_t now_ms) override;
    [[nodiscard]] bool is_complete(const Query& query,
                                   const routing::ProviderSet& set,
                                   std::uint64_t now_ms) const override;
    [[nodiscard]] std::optional<std::vector<const routing::Provider*>> possible_choices(
        const Query& query,
        const routing::ProviderSet& set,
        std::uint64_t conversation,
        std::uint64_t now_ms) const override;
    [[nodiscard]] Formers formers(const Query& query, std::uint64_t now_ms) const override;
    [[nodiscard]] std::string_view router_name(std::uint16_t router) const override;

    [[nodiscard]] bool prefers_local_providers() const override { return local_first_; }

    [[nodiscard]] std::vector<routing::AgentId> providers_here(const routing::AgentId& key,
                                                               std::size_t count) const override;

    [[nodiscard]] const FormerProviders& former_providers() const noexcept { return formers_; }

    [[nodiscard]] routing::ProviderSets& sets() noexcept { return sets_; }

    [[nodiscard]] const routing::ProviderSets& sets() const noexcept { return sets_; }

    [[nodiscard]] const routing::SelectionCache& selections() const noexcept { return selections_; }

    [[nodiscard]] routing::CapabilityIndex& index() noexcept { return index_; }

    [[nodiscard]] const routing::CapabilityIndex& index() const noexcept { return index_; }

  private:
    // The latest time for which a router was out of service.
    struct Outage {
        std::uint64_t began_ms = 0;
        std::uint64_t ended_ms = 0;  // UINT64_MAX: it lasts
    };

    [[nodiscard]] std::uint32_t set_in_fib(const routing::AgentId& id) const;
    void follow_outages(std::uint64_t now_ms);
    void note_former(const routing::OfferChange& change, std::uint64_t now_ms);
    void log_change(const routing::OfferChange& change, std::uint64_t now_ms);
    // nullopt: they are not known.
    [[nodiscard]] std::optional<std::vector<routing::Provider>> changes_since(
        std::string_view name, std::uint64_t at_ms) const;
    [[nodiscard]] bool has_unreachable_provider(const routing::ProviderSet& set) const;
    [[nodiscard]] bool may_use_patterns(std::string_view name, std::uint64_t sent_ms) const;

    routing::Rib& rib_;
    const routing::Fib& fib_;
    const RouterTable& router_table_;
    const routing::AccessLog& access_;
    Completeness& completeness_;
    bool local_first_;
    std::uint64_t publish_ms_;
    Patterns* patterns_ = nullptr;
    routing::Discovery* discovery_ = nullptr;
    OfferHistory history_;
    FormerProviders formers_;
    ProviderChanges changes_;
    std::uint64_t configured_ms_ = 0;
    std::vector<Outage> outages_;  // by router
    std::uint64_t router_changes_ = 0;
    bool cycle_begins_ = true;
    std::unique_ptr<const routing::AccessRules> access_rules_ =
        std::make_unique<const routing::AccessRules>();
    routing::ProviderSets sets_;
    routing::SelectionCache selections_;
    routing::CapabilityIndex index_;
};

}  // namespace posthaste::controlplane
