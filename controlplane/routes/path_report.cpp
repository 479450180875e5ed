// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/path_report.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/config/joined.h"

namespace posthaste::controlplane {

namespace {

bool is_partial_path(const RouterPath& path) {
    return path.facts.state == PathState::up && path.facts.working_port != 0;
}

bool carries_messages(const RouterSlot& router, const RouterPath& path) {
    return path.in_use() && router.in_use() && !router.detour;
}

std::string_view path_state_name(PathState state) {
    return kPathStateNames[static_cast<std::size_t>(state)];
}

// The state of the best path to the address; null if there is no path.
Json state_at(const RouterSlot& router, const std::optional<routing::IpAddress>& address) {
    std::optional<PathState> best;
    for (const RouterPath& path : router.paths.all()) {
        if (path.to.address == address &&
            (!best || best == PathState::down || path.facts.state == PathState::up)) {
            best = path.facts.state;
        }
    }
    return best ? Json(path_state_name(*best)) : Json(nullptr);
}

}  // namespace

std::optional<std::uint16_t> PathReport::mtu_of(const RouterSlot& router) const {
    std::optional<std::uint16_t> least;
    for (const RouterPath& path : router.paths.all()) {
        if (const auto mtu = probes_.mtu_of(path.adjacency); mtu && path.in_use()) {
            least = std::min(least.value_or(*mtu), *mtu);
        }
    }
    return least;
}

void PathReport::add_rows(const RouterSlot& router, Json& rows) const {
    for (const RouterPath& path : router.paths.all()) {
        const auto mtu = probes_.mtu_of(path.adjacency);
        const PathTests::Counts counts = tests_.counts_of(path.adjacency);
        rows.push_back(
            {{"router", router.config.name},
             {"address", path.to.address.to_text()},
             {"port", config_.ports[path.to.port].name},
             {"next_hop", path.to.next_hop().to_text()},
             {"state", is_partial_path(path) ? "partial" : path_state_name(path.facts.state)},
             {"in_use", carries_messages(router, path)},
             {"missed", router.paths.is_missed(path, router.configured)},
             {"mtu", mtu ? Json(*mtu) : Json(nullptr)},
             {"tests", counts.tests},
             {"answers", counts.answers}});
    }
}

void PathReport::add_summary(const RouterSlot& router, Json& row) const {
    const auto mtu = mtu_of(router);
    const auto is_used = [&router](const RouterPath& path) {
        return carries_messages(router, path);
    };
    row["path"] = state_at(router, router.config.address);
    row["second_path"] = state_at(router, router.config.second_address);
    row["on_second_path"] = router.paths.main().to.address != router.config.address;
    row["path_mtu"] = mtu ? Json(*mtu) : Json(nullptr);
    row["paths_in_use"] = std::ranges::count_if(router.paths.all(), is_used);
}

void PathReport::add_to_snapshot(const RouterSlot& router, Json& row) const {
    std::vector<std::string> missed;
    std::vector<std::string> partial;
    for (const RouterPath& path : router.paths.all()) {
        const std::string name = to_text(config_, path.to);
        const PathTests::Counts counts = tests_.counts_of(path.adjacency);
        row["up_by_path"][name] = path.facts.state == PathState::up;
        row["in_use_by_path"][name] = carries_messages(router, path);
        row["partial_by_path"][name] = is_partial_path(path);
        row["tests_by_path"][name] = counts.tests;
        row["answers_by_path"][name] = counts.answers;
        if (router.paths.is_missed(path, router.configured)) {
            missed.push_back(name);
        } else if (is_partial_path(path)) {
            partial.push_back(name);
        }
    }
    row["path_down"] = !router.out && !missed.empty();
    row["missed_paths"] = joined(missed);
    row["partial_paths"] = joined(partial);
    row["path_mtu_bytes"] = mtu_of(router).value_or(0);
}

}  // namespace posthaste::controlplane
