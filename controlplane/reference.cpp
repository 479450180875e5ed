// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/reference.h"

#include <span>
#include <string>
#include <vector>

#include "controlplane/core/table_watch.h"
#include "controlplane/monitoring/limit_rows.h"
#include "controlplane/router_catalog.h"
#include "dataplane/bonds/member_state.h"
#include "dataplane/burst/slow_reason.h"
#include "routing/frame/drop.h"
#include "routing/identity/refusal_cause.h"

namespace posthaste::controlplane {

namespace {

Json term_rows(std::span<const routing::Term> terms) {
    Json rows = Json::array();
    for (const routing::Term& term : terms) {
        rows.push_back({{"name", term.name}, {"meaning", term.meaning}});
    }
    return rows;
}

}  // namespace

Json command_reference() {
    const Names none = [](ValueKind) { return std::vector<std::string>(); };
    Json tree = describe_commands(commands(), none);
    for (std::size_t i = 0; i < commands().size(); ++i) {
        tree["commands"][i]["monitor"] = commands()[i].access == Access::monitor;
    }
    return tree;
}

Json finding_reference() {
    Json rows = Json::array();
    for (const FindingKind& kind : catalog().finding_kinds()) {
        Json fails = Json::array({"check"});
        if (kind.fails_cluster_check()) {
            fails.push_back("cluster check");
        }
        if (kind.fails >= Fails::readiness) {
            fails.push_back("/readyz");
        }
        rows.push_back({{"code", kind.code},
                        {"severity", name_of(kind.severity)},
                        {"cause", kind.cause},
                        {"fix", kind.fix},
                        {"fails", fails}});
    }
    return rows;
}

Json reason_reference() {
    Json all{{"refusals", term_rows(routing::kRefusalCauses)},
             {"bond_members", term_rows(dataplane::kBondMemberStates)},
             {"slow_path", term_rows(dataplane::kSlowReasons)}};
    for (unsigned i = 0; i < dataplane::kSlowReasonCount; ++i) {
        all["slow_path"][i]["counts_for_share"] =
            counts_for_share(static_cast<dataplane::SlowReason>(i));
    }
    for (const routing::DropReason& drop : std::span(routing::kDropReasons).subspan(1)) {
        const bool is_silent = drop.error == routing::ErrorCode::none;
        all["drops"].push_back(
            {{"name", drop.name},
             {"meaning", drop.meaning},
             {"error",
              is_silent ? Json(nullptr)
                        : Json(routing::kErrorNames[static_cast<std::size_t>(drop.error)])}});
    }
    for (const TableKind& table : kTableKinds) {
        all["tables"].push_back({{"name", table.name},
                                 {"key", table.key},
                                 {"entries", table.entries},
                                 {"effect", table.when_full}});
    }
    for (const LimitKind& limit : limit_kinds()) {
        all["limits"].push_back(
            {{"name", limit.name},
             {"key", limit.key.empty() ? Json(nullptr) : Json(limit.key)},
             {"capacity", limit.key.empty() ? Json(limit.fixed) : Json(nullptr)},
             {"note", limit.note},
             {"effect", limit.effect}});
    }
    return all;
}

}  // namespace posthaste::controlplane
