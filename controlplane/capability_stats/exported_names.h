// SPDX-License-Identifier: BSD-3-Clause
// ExportedNames: the capabilities that have their own metric series, and one series for the rest.
// Pure.
//
// Listed names always have a series. Others get one with their first request, up to a cap, half of
// which is reserved in equal parts for the tenants.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>

#include "controlplane/capability_stats/request_stats.h"
#include "routing/base/tenant_shares.h"
#include "routing/identity/tenant_slots.h"

namespace posthaste::controlplane {

struct CapabilitySeries {
    RequestStats stats;
    std::uint64_t reporting_providers = 0;  // that are available
    std::uint64_t reported_ms = 0;
    std::uint64_t offered_ms = 0;    // when it last had a local provider
    routing::TenantSlot tenant = 0;  // whose quota it uses, unless it is listed
    bool is_listed = false;
};

class ExportedNames {
  public:
    // Replicas keep a removed series alive until they have taken their gauges out of it.
    using SeriesPtr = std::shared_ptr<CapabilitySeries>;
    using Table = std::map<OfferKey, SeriesPtr>;

    // How long a name stays without providers, or without requests if other names lack a series and
    // its tenant has used its reserve.
    static constexpr std::uint64_t kRetentionMs = 600'000;

    // Names that still fit keep their counters.
    void configure(const std::set<OfferKey>& listed,
                   std::size_t names_max,
                   std::span<const routing::TenantSlot> tenants);

    // The series for a report. Creates it if the tenant has room, and otherwise returns other().
    [[nodiscard]] SeriesPtr admit(const OfferKey& offer,
                                  routing::TenantSlot tenant,
                                  std::uint64_t now_ms);

    // other() if the name has no series.
    [[nodiscard]] const SeriesPtr& series_of(const OfferKey& offer) const;

    // Examines the next few names, and removes those that have expired. False: the pass has ended.
    [[nodiscard]] bool sweep(const std::function<bool(const OfferKey&)>& has_providers,
                             std::uint64_t now_ms);

    [[nodiscard]] const Table& table() const noexcept { return table_; }

    [[nodiscard]] const SeriesPtr& other() const noexcept { return other_; }

    [[nodiscard]] std::size_t unlisted_count() const noexcept { return unlisted_; }

  private:
    [[nodiscard]] bool take_quota(routing::TenantSlot tenant);

    Table table_;
    SeriesPtr other_ = std::make_shared<CapabilitySeries>();
    routing::TenantShares quotas_;
    std::size_t per_tenant_max_ = 0;
    std::size_t unlisted_ = 0;
    std::uint64_t overflows_until_ms_ = 0;
    OfferKey sweep_from_;
};

}  // namespace posthaste::controlplane
