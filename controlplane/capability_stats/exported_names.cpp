// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/capability_stats/exported_names.h"

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

void ExportedNames::configure(const std::set<OfferKey>& listed,
                              std::size_t names_max,
                              std::span<const routing::TenantSlot> tenants) {
    constexpr unsigned kReservePercent = 50;
    for (const OfferKey& offer : listed) {
        table_.try_emplace(offer, std::make_shared<CapabilitySeries>());
    }

    quotas_ = {};
    quotas_.set_limits(names_max, kReservePercent);
    quotas_.set_members(tenants);
    // TenantShares reserves nothing if there are very many tenants for its places.
    per_tenant_max_ = tenants.size() > 1 ? std::max<std::size_t>(names_max * 3 / 4, 1) : names_max;
    unlisted_ = 0;
    for (auto at = table_.begin(); at != table_.end();) {
        CapabilitySeries& series = *at->second;
        series.is_listed = listed.contains(at->first);
        const bool stays =
            series.is_listed || (series.reported_ms != 0 && take_quota(series.tenant));
        at = stays ? std::next(at) : table_.erase(at);
    }
}

bool ExportedNames::take_quota(routing::TenantSlot tenant) {
    if (quotas_.room_for(tenant, quotas_.places() - unlisted_) == 0 ||
        quotas_.taken_by(tenant) >= per_tenant_max_) {
        return false;
    }
    quotas_.add(tenant);
    ++unlisted_;
    return true;
}

ExportedNames::SeriesPtr ExportedNames::admit(const OfferKey& offer,
                                              routing::TenantSlot tenant,
                                              std::uint64_t now_ms) {
    SeriesPtr series = series_of(offer);
    if (series == other_) {
        if (!take_quota(tenant)) {
            overflows_until_ms_ = now_ms + kRetentionMs;
            return series;
        }
        series = table_[offer] = std::make_shared<CapabilitySeries>();
    }
    if (series->reported_ms == 0) {
        series->tenant = tenant;
    }
    series->reported_ms = series->offered_ms = std::max<std::uint64_t>(now_ms, 1);
    return series;
}

const ExportedNames::SeriesPtr& ExportedNames::series_of(const OfferKey& offer) const {
    const auto found = table_.find(offer);
    return found == table_.end() ? other_ : found->second;
}

bool ExportedNames::sweep(const std::function<bool(const OfferKey&)>& has_providers,
                          std::uint64_t now_ms) {
    constexpr unsigned kNamesPerCall = 32;
    auto at = table_.lower_bound(sweep_from_);
    for (unsigned left = kNamesPerCall; left > 0 && at != table_.end(); --left) {
        CapabilitySeries& series = *at->second;
        if (has_providers(at->first)) {
            series.offered_ms = now_ms;
        }
        const bool yields = now_ms < overflows_until_ms_ && quotas_.unused_part(series.tenant) == 0;
        const std::uint64_t used_ms = yields ? series.reported_ms : series.offered_ms;
        if (series.is_listed || !series.stats.gauges.is_idle() || now_ms < used_ms + kRetentionMs) {
            ++at;
            continue;
        }
        quotas_.remove(series.tenant);
        --unlisted_;
        at = table_.erase(at);
    }
    sweep_from_ = at == table_.end() ? OfferKey{} : at->first;
    return at != table_.end();
}

}  // namespace posthaste::controlplane
