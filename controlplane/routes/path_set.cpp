// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/path_set.h"

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

void PathSet::replace(std::vector<RouterPath> paths) {
    std::size_t next_main = 0;
    for (std::size_t i = 0; i < paths.size(); ++i) {
        if (const RouterPath* const known = find(paths[i].adjacency)) {
            next_main = known == &main() ? i : next_main;
            paths[i] = *known;
        }
    }
    paths_ = std::move(paths);
    main_ = next_main;
}

bool PathSet::may_be_main(std::size_t index) const noexcept {
    const PathFacts& facts = paths_[index].facts;
    if (index == 0 || facts.state != PathState::untested) {
        return facts.state != PathState::down;
    }
    // A further path may lead nowhere. Without tests, only the links tell which one to take.
    return !facts.is_tested && !paths_[0].facts.has_link;
}

unsigned PathSet::rank_of(const RouterPath& path) const noexcept {
    if (path.facts.state != PathState::up) {
        return 0;
    }
    // If the router itself pauses, all paths are silent. A move would then only break the order.
    const bool is_other_prompt =
        std::ranges::any_of(paths_, [](const RouterPath& other) { return other.facts.is_prompt; });
    if (path.facts.is_silent && (is_other_prompt || !path.in_use())) {
        return 1;
    }
    if (path.facts.is_port_degraded) {
        return path.facts.working_port != 0 ? 2 : 3;
    }
    return path.facts.working_port != 0 ? 4 : 5;
}

bool PathSet::choose(std::span<const PathFacts> facts, std::uint32_t generation) {
    bool changed = false;
    for (std::size_t i = 0; i < paths_.size(); ++i) {
        changed |= paths_[i].facts.working_port != facts[i].working_port;
        paths_[i].facts = facts[i];
        paths_[i].was_up |= facts[i].state == PathState::up;
    }
    if (!may_be_main(main_)) {
        std::size_t next = 0;
        while (next < paths_.size() && !may_be_main(next)) {
            ++next;
        }
        next = next < paths_.size() ? next : 0;
        changed |= std::exchange(main_, next) != next;
    }
    unsigned best = 0;
    for (const RouterPath& path : paths_) {
        best = std::max(best, rank_of(path));
    }
    for (RouterPath& path : paths_) {
        const bool is_wanted = best == 0 ? &path == &main() : rank_of(path) == best;
        if (is_wanted != path.in_use()) {
            path.generation = is_wanted ? generation : 0;
            changed = true;
        }
    }
    return changed;
}

void PathSet::forget_outages() noexcept {
    for (RouterPath& path : paths_) {
        path.was_up = false;
    }
}

const RouterPath* PathSet::find(std::uint16_t adjacency) const noexcept {
    const auto found = std::ranges::find(paths_, adjacency, &RouterPath::adjacency);
    return found == paths_.end() ? nullptr : &*found;
}

const RouterPath& PathSet::direct() const noexcept {
    const auto other = std::ranges::find_if(paths_, &RouterPath::in_use);
    return main().in_use() || other == paths_.end() ? main() : *other;
}

bool PathSet::is_any_up() const noexcept {
    return std::ranges::any_of(
        paths_, [](const RouterPath& path) { return path.facts.state == PathState::up; });
}

std::uint32_t PathSet::generation_to_spread() const noexcept {
    std::uint32_t latest = 0;
    bool are_several = false;
    for (const RouterPath& path : paths_) {
        are_several |= path.in_use() && latest != 0 && path.generation != latest;
        latest = std::max(latest, path.generation);
    }
    return are_several ? latest : 0;
}

bool PathSet::is_missed(const RouterPath& path, bool by_address) const noexcept {
    bool has_next_hop = false;
    bool has_address = !by_address;
    for (const RouterPath& other : paths_) {
        if (other.facts.state != PathState::down) {
            has_next_hop |=
                other.to.port == path.to.port && other.to.next_hop() == path.to.next_hop();
            has_address |= other.to.address == path.to.address;
        }
    }
    return path.facts.state == PathState::down && (path.was_up || !has_next_hop || !has_address);
}

}  // namespace posthaste::controlplane
