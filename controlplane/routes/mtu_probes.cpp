// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/mtu_probes.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <utility>

namespace posthaste::controlplane {

namespace {

constexpr std::uint32_t kCheckMsMin = 100;  // between two rounds that ICMP asks for

}  // namespace

bool MtuProbes::set_paths(std::span<const Path> paths, std::uint64_t now_ms) {
    std::map<std::uint16_t, State> next;
    std::size_t kept = 0;
    for (const Path& path : paths) {
        // The first rounds of many paths are spread over time.
        State state{.port_mtu = path.port_mtu,
                    .mtu = path.port_mtu,
                    .due_ms = now_ms + next.size() % kConfirmMs};
        if (const auto known = paths_.find(path.adjacency); known != paths_.end()) {
            if (known->second.port_mtu == path.port_mtu) {
                state = std::move(known->second);
                ++kept;
            } else {
                state.round = known->second.round;
            }
        }
        next.emplace(path.adjacency, std::move(state));
    }
    const bool changed = kept != paths_.size() || kept != next.size();
    paths_ = std::move(next);
    next_due_ms_ = now_ms;
    return changed;
}

std::vector<std::uint16_t> MtuProbes::sizes_of_round(const State& path) {
    const std::uint16_t passes = path.search ? path.search->passes : path.mtu;
    std::vector<std::uint16_t> sizes{path.port_mtu};
    if (passes < path.port_mtu) {
        sizes.push_back(static_cast<std::uint16_t>(passes + 1));
    }
    if (path.search) {
        const std::uint32_t range = path.search->fails - passes - 1U;
        for (std::uint32_t step = 1; step < kSteps; ++step) {
            sizes.push_back(static_cast<std::uint16_t>(passes + 1 + range * step / kSteps));
        }
    }
    if (path.mtu > passes || !path.search) {
        sizes.push_back(path.mtu);
    }
    std::ranges::sort(sizes, std::greater());
    sizes.erase(std::unique(sizes.begin(), sizes.end()), sizes.end());
    return sizes;
}

std::vector<MtuProbes::Probe> MtuProbes::take_due(std::uint64_t now_ms, std::size_t room) {
    std::vector<Probe> due;
    if (now_ms < next_due_ms_) {
        return due;
    }
    next_due_ms_ = std::numeric_limits<std::uint64_t>::max();
    for (auto& [adjacency, path] : paths_) {
        if (path.due_ms <= now_ms && due.size() < room) {
            ++path.round;
            path.sizes = sizes_of_round(path);
            path.longest_answered = 0;
            path.sent_ms = now_ms;
            path.due_ms = now_ms + kConfirmMs;
            for (const std::uint16_t bytes : path.sizes) {
                due.push_back({adjacency, path.round, bytes});
            }
            due.push_back({adjacency, path.round, 0});
        }
        next_due_ms_ = std::min(next_due_ms_, path.due_ms);
    }
    return due;
}

void MtuProbes::take_answer(const Probe& probe, std::uint64_t now_ms) {
    const auto found = paths_.find(probe.adjacency);
    if (found == paths_.end() || found->second.round != probe.round) {
        return;
    }
    State& path = found->second;
    if (std::ranges::find(path.sizes, probe.bytes) != path.sizes.end()) {
        path.longest_answered = std::max(path.longest_answered, probe.bytes);
    } else if (probe.bytes == 0 && !path.sizes.empty()) {
        end_round(probe.adjacency, path);
        path.sizes.clear();
        if (path.search) {
            plan(path, now_ms + kSearchMs);
        }
    }
}

void MtuProbes::end_round(std::uint16_t adjacency, State& path) {
    if (!path.search && path.longest_answered == path.mtu) {
        return;
    }
    Search search = path.search.value_or(Search{.passes = std::min(kMtuMin, path.port_mtu)});
    const bool has_risen = path.longest_answered > search.passes;
    search.passes = std::max(search.passes, path.longest_answered);
    if (has_risen && search.fails <= search.passes) {
        search.fails = 0;
    }
    for (const std::uint16_t bytes : path.sizes) {
        if (bytes > search.passes && (search.fails == 0 || bytes < search.fails)) {
            search.fails = bytes;
        }
    }
    search.settled = search.fails == search.passes + 1 && !has_risen ? search.settled + 1 : 0;
    path.search = search;
    if (search.passes == path.port_mtu || search.settled >= kLostMin) {
        path.search.reset();
        if (std::exchange(path.mtu, search.passes) != search.passes) {
            changes_.push_back({adjacency, path.mtu, path.port_mtu});
        }
    }
}

void MtuProbes::check_soon(std::uint16_t adjacency) {
    const auto found = paths_.find(adjacency);
    if (found != paths_.end() && found->second.sizes.empty()) {
        plan(found->second, found->second.sent_ms + kCheckMsMin);
    }
}

void MtuProbes::plan(State& path, std::uint64_t due_ms) {
    path.due_ms = std::min(path.due_ms, due_ms);
    next_due_ms_ = std::min(next_due_ms_, path.due_ms);
}

std::vector<MtuProbes::Change> MtuProbes::take_changes() {
    return std::exchange(changes_, {});
}

std::optional<std::uint16_t> MtuProbes::mtu_of(std::uint16_t adjacency) const {
    const auto found = paths_.find(adjacency);
    return found == paths_.end() ? std::nullopt : std::optional(found->second.mtu);
}

}  // namespace posthaste::controlplane
