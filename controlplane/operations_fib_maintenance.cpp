// SPDX-License-Identifier: BSD-3-Clause
// Operations: commands about discovery, used routes and rekeying, and to withdraw and
// restore routers.
#include <algorithm>

#include "controlplane/operations.h"
#include "dataplane/stages/route_use.h"

namespace posthaste::controlplane {

namespace {

// Samples by age, in powers of two of milliseconds, without empty rows.
Json ages_of(const routing::AccessLog& log) {
    Json rows = Json::array();
    const auto ages = log.ages();
    for (std::size_t bits = 0; bits < ages.size(); ++bits) {
        if (ages[bits] != 0) {
            const std::uint64_t from = bits == 0 ? 0 : std::uint64_t{1} << (bits - 1);
            rows.push_back({{"from_ms", from}, {"samples", ages[bits]}});
        }
    }
    return rows;
}

}  // namespace

Outcome Operations::show_discovery() {
    const routing::Discovery& discovery = router_.fib_maintenance->discovery();
    const routing::DiscoveryCounts& counts = discovery.counts();
    return Json{{"in_flight", discovery.in_flight()},
                {"in_flight_max", discovery.options().in_flight_max},
                {"requests_per_second", discovery.options().requests_per_second},
                {"timeout_ms", discovery.options().timeout_ms},
                {"wanted", counts.wanted},
                {"requested", counts.requested},
                {"suppressed", counts.suppressed},
                {"rate_limited", counts.rate_limited},
                {"refused", counts.refused},
                {"answered", counts.answered},
                {"unanswered", counts.unanswered},
                {"displaced", counts.displaced},
                {"late", counts.late}};
}

Outcome Operations::show_top(unsigned count) {
    Json rows = Json::array();
    for (const FibMaintenance::Used& used :
         router_.fib_maintenance->most_used(count, router_.now_ms())) {
        const bool local = used.entry->kind == routing::RouteKind::local;
        rows.push_back(
            {{"agent", used.entry->agent.to_text()},
             {"kind", local ? "local" : "remote"},
             {"used_ms", used.use.used_ms},
             {"changed_ms", used.use.changed_ms},
             {"frames_estimated", std::uint64_t{used.use.uses} * dataplane::kUseSampling}});
    }
    const routing::AccessLog& log = router_.fib_maintenance->access();
    Json answer{{"agents", std::move(rows)},
                {"sampled_one_in", dataplane::kUseSampling},
                {"samples", log.samples()},
                {"outdated", log.outdated()},
                {"ages", ages_of(log)},
                {"warmed", router_.fib_maintenance->warmed()},
                {"still_to_warm", router_.fib_maintenance->still_to_warm()}};
    answer.update(*top(count));
    return answer;
}

Outcome Operations::show_rekey() {
    const Rekeying& rekeying = router_.fib_maintenance->rekeying();
    const bool ever = rekeying.state() != Rekeying::State::never;
    const bool ended = ever && rekeying.state() != Rekeying::State::running;
    return Json{{"state", name_of(rekeying.state())},
                {"reason", ever ? Json(rekeying.reason()) : Json(nullptr)},
                {"took_ms",
                 ended ? Json(rekeying.ended_at_ms() - rekeying.started_at_ms()) : Json(nullptr)},
                {"rekeyed", router_.fib->rekeyed_count()},
                {"spilled", router_.fib->spilled_count()},
                {"spilled_max", rekeying.spilled_bound()}};
}

Outcome Operations::rekey() {
    const auto started = router_.fib_maintenance->rekeying().start("operator", router_.now_ms());
    if (!started.has_value()) {
        return refuse(code::conflict, started.error());
    }
    return Json{{"outcome", "started"}};
}

Outcome Operations::withdraw_router(const std::string& router, bool withdrawn) {
    const auto index = router_.router_table->find_router(router);
    if (!index.has_value()) {
        return refuse(code::not_found, "no router " + router);
    }
    const bool changes = router_.router_table->routers()[*index].withdrawn != withdrawn;
    router_.router_table->set_withdrawn(*index, withdrawn);
    const char* const done = withdrawn ? "withdrawn" : "restored";
    return Json{{"router", router}, {"outcome", changes ? done : "unchanged"}};
}

}  // namespace posthaste::controlplane
