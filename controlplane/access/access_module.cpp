// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/access/access_module.h"

#include <cstring>
#include <utility>

#include "controlplane/access/access_text.h"
#include "controlplane/config/joined.h"
#include "controlplane/config/tenant_rules.h"
#include "routing/capability/capability_name.h"
#include "routing/lookup/key_hash.h"
#include "routing/pattern/name_owners.h"

namespace posthaste::controlplane {

namespace {

using routing::AccessRules;
using routing::TenantIndex;

constexpr std::size_t kWaysSweptPerSecond = 16'384;
static_assert(routing::WaysBack::kEntriesMax / kWaysSweptPerSecond < std::size_t{8} * 3'600);

constexpr std::array kAccessCommands{
    Command{"show access",
            Access::monitor,
            {},
            {},
            "Show each tenant's access rules and the number of frames denied.",
            call<&AccessModule::show_access>()},
};

constexpr MetricSource kAccessByTenant{"/access/tenants", "tenant", "tenant"};
constexpr MetricSource kOfWaysBack{"/access/ways_back"};

// clang-format off
constexpr Metric kAccessMetrics[] = {
    {"access_refused_to_frames", kCounter, kAccessByTenant, "refused_to",
     "Frames to the tenant denied by its accept_from rule."},
    {"access_refused_from_frames", kCounter, kAccessByTenant, "refused_from",
     "Frames from the tenant denied by an access rule."},
    {"access_would_refuse_to_frames", kCounter, kAccessByTenant, "would_refuse_to",
     "Frames to the tenant allowed only because it has enforce = no."},
    {"access_would_refuse_from_frames", kCounter, kAccessByTenant, "would_refuse_from",
     "Frames from the tenant allowed only because the receiver has enforce = no."},
    {"access_ways_back", kGauge, kOfWaysBack, "used",
     "Active reply permissions, which let replies pass an access rule."},
    {"access_ways_back_max", kGauge, kOfWaysBack, "capacity",
     "Capacity of the reply permission table."},
    {"access_ways_back_replaced", kCounter, kOfWaysBack, "replaced",
     "Reply permissions evicted early to make room for new ones."},
    {"access_reply_permissions_evicted_young", kCounter, kOfWaysBack, "evicted_young",
     "Reply permissions evicted within about 30 s of their caller's last frame."},
};
// clang-format on

constexpr MetricGroup kAccessMetricGroups[] = {{117, kAccessMetrics}};

constexpr std::uint64_t kEvictionAlertMs = 60'000;

constexpr FindingKind kReplyPermissionsEvicted{
    "reply_permissions_evicted",
    Severity::warning,
    Fails::check_only,
    "The full reply permission table evicted recently used entries in the last minute.",
    "Raise `[agents] reply_permissions_max`, and restart the router."};
constexpr FindingKind kAccessFindings[] = {kReplyPermissionsEvicted};

void check_reply_permissions(const Json& snapshot, HealthFindings& found) {
    const Json table = snapshot.value("/access/ways_back"_json_pointer, Json::object());
    if (table.value("evicts_young", false)) {
        found.add(kReplyPermissionsEvicted,
                  "the reply permission table of " + table.at("capacity").dump() +
                      " entries evicted recently used entries in the last minute, so replies to "
                      "pending calls may be rejected and retransmitted; raise [agents] "
                      "reply_permissions_max and restart the router");
    }
}

Json access_row(TenantIndex tenant, const AccessRules& rules, const routing::AccessCounts& counts) {
    const routing::AccessRule* const rule = rules.rule_of(tenant);
    const bool guarded = rule != nullptr && rules.is_guarded(tenant);
    const routing::AccessCounts::Totals totals = counts.of(tenant);
    return {{"tenant", tenant_text(rules, tenant)},
            {"accept_from", guarded ? Json(joined(rule->accept_from)) : Json()},
            {"enforce", guarded ? Json(rule->enforce) : Json()},
            {"rule", guarded ? Json(rule->place) : Json()},
            {"refused_to", totals.refused_to},
            {"refused_from", totals.refused_from},
            {"would_refuse_to", totals.counted_to},
            {"would_refuse_from", totals.counted_from}};
}

}  // namespace

const ModuleInterface AccessModule::kInterface{.commands = kAccessCommands,
                                               .metrics = kAccessMetricGroups,
                                               .health = check_reply_permissions,
                                               .findings = kAccessFindings};

std::expected<void, std::string> AccessModule::configure(const Config& config,
                                                         std::uint64_t /*now_ms*/) {
    const auto next = std::make_unique<const AccessRules>(access_rules_of(config), rules_);
    routing::TenantSlots& slots = parts_.rib.tenant_slots();
    for (const routing::AccessRule& rule : next->rules()) {
        if (slots.slot_of(routing::tenant_number(rule.tenant)) == routing::TenantSlots::kNone) {
            return std::unexpected("cannot add tenant " + rule.tenant +
                                   ": this router has seen too many tenant names; restart it");
        }
    }
    if (next->any() && ways_ == nullptr) {
        std::uint64_t secret = 0;
        const routing::KeyHash::Key key = routing::KeyHash::random_key();
        std::memcpy(&secret, &key, sizeof secret);
        ways_ = routing::WaysBack::create(reply_permissions_of(config.agents), secret);
        if (ways_ == nullptr) {
            return std::unexpected(std::string("no memory for the reply permission table"));
        }
    }
    for (std::size_t at = 0; at < routing::kTenantIndexes; ++at) {
        const auto index = static_cast<TenantIndex>(at);
        if (next->number_of(index) != rules_.number_of(index)) {
            counts_->reset(index);
        }
    }
    rules_ = *next;
    parts_.publisher.invalidate_if(table_ != nullptr || rules_.any());
    table_ = rules_.any() ? std::make_shared<routing::AccessTable>(rules_, slots, ways_, counts_)
                          : nullptr;
    routing::ExclusiveNames names = exclusive_names_of(config.tenants, true);
    parts_.publisher.invalidate_if(owners_ != nullptr || !names.empty());
    owners_ =
        names.empty() ? nullptr : std::make_shared<routing::NameOwners>(std::move(names), slots);
    return {};
}

bool AccessModule::poll(Phase /*phase*/, std::uint64_t now_ms) {
    if (ways_ != nullptr) {
        ways_->sweep(kWaysSweptPerSecond, static_cast<std::uint32_t>(now_ms));
        if (const std::uint64_t evicted = ways_->evicted_young(); evicted != evicted_young_) {
            evicted_young_ = evicted;
            alert_ends_ms_ = now_ms + kEvictionAlertMs;
        }
        evicts_young_ = now_ms < alert_ends_ms_;
    }
    return false;
}

void AccessModule::contribute(dataplane::ForwardingState& state) const {
    state.access = table_;
    state.name_owners = owners_;
}

void AccessModule::report(Json& snapshot) {
    const bool has_ways = ways_ != nullptr;
    snapshot["access"] = {{"tenants", *show_access()},
                          {"ways_back",
                           {{"used", has_ways ? ways_->used() : 0},
                            {"capacity", has_ways ? ways_->capacity() : 0},
                            {"replaced", has_ways ? ways_->replaced() : 0},
                            {"evicted_young", has_ways ? ways_->evicted_young() : 0},
                            {"evicts_young", evicts_young_}}}};
}

std::expected<std::string, routing::RibError> AccessModule::tenant_of(
    const routing::AgentId& agent, const routing::Registration& asker, std::uint64_t now_ms) {
    using routing::AccessVerdict;
    using routing::ErrorCode;
    const routing::RibError unknown{ErrorCode::unknown_agent, "no such agent"};
    if (routing::is_capability_key(agent)) {
        return std::unexpected(unknown);
    }
    const routing::FibEntry* const entry = parts_.fib.find(agent);
    if (entry == nullptr) {
        const bool is_asked_for = parts_.publisher.state().asks_routers &&
                                  parts_.maintenance.find(agent, asker.endpoint.port, now_ms) ==
                                      RouteWaits::Answer::awaited;
        return std::unexpected(
            is_asked_for ? routing::RibError{ErrorCode::overloaded, "other routers are being asked"}
                         : unknown);
    }
    const TenantIndex own = rules_.index_of(asker.credentials.tenant);
    const TenantIndex other = rules_.index_of(parts_.rib.tenant_slots().hash_of(entry->tenant));
    if (rules_.judge(own, other) == AccessVerdict::refused &&
        rules_.judge(other, own) == AccessVerdict::refused) {
        return std::unexpected(unknown);
    }
    return other == routing::kNoTenant ? "" : tenant_text(rules_, other);
}

Outcome AccessModule::show_access() {
    Json rows = Json::array();
    for (const routing::AccessRule& rule : rules_.rules()) {
        if (const auto tenant = rules_.find(rule.tenant)) {
            rows.push_back(access_row(*tenant, rules_, *counts_));
        }
    }
    for (const TenantIndex other : {routing::kNoTenant, routing::kUnknownTenant}) {
        const routing::AccessCounts::Totals totals = counts_->of(other);
        if (totals.refused_from + totals.counted_from > 0) {
            rows.push_back(access_row(other, rules_, *counts_));
        }
    }
    return rows;
}

}  // namespace posthaste::controlplane
