// SPDX-License-Identifier: BSD-3-Clause
// PathSet: the paths to one router, and the choice of those that carry messages. Control thread
// only; pure.
//
// Messages take all paths that are up, with three exceptions:
// - a path that has been silent for a while, if another one answers meanwhile;
// - a path whose port has a hung transmit queue, if a path on a healthy port answers;
// - a partial path (port_sweep.h), if another one is whole.
// While no path is up, they take the main path.
//
// The main path stays the same for as long as it works. It carries what is not spread: detours
// through this router, and the questions about them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "controlplane/config/ip_routes.h"
#include "controlplane/routes/path_tests.h"

namespace posthaste::controlplane {

struct RouterPath {
    FabricPath to;
    std::uint16_t adjacency = 0;
    PathFacts facts{};             // as at the last choice
    std::uint32_t generation = 0;  // in which it came into use; 0: it is not in use
    bool was_up = false;           // since the start or the last reload

    [[nodiscard]] bool in_use() const noexcept { return generation != 0; }
};

class PathSet {
  public:
    // Replaces the paths. What is known of the remaining ones is kept.
    void replace(std::vector<RouterPath> paths);
    // `facts` has an element for each path. Paths that come into use get `generation`. True:
    // workers must be told.
    bool choose(std::span<const PathFacts> facts, std::uint32_t generation);
    // From now on, a path that is down counts as one that never worked.
    void forget_outages() noexcept;

    // The first one leads to the router's first address.
    [[nodiscard]] std::span<const RouterPath> all() const noexcept { return paths_; }

    // Null if no path has it.
    [[nodiscard]] const RouterPath* find(std::uint16_t adjacency) const noexcept;

    // This and direct() need a path.
    [[nodiscard]] const RouterPath& main() const noexcept { return paths_[main_]; }

    // The main path, or another one while that is not in use.
    [[nodiscard]] const RouterPath& direct() const noexcept;

    // Whether messages can be sent. A first path counts until it is found to be down.
    [[nodiscard]] bool has_way() const noexcept { return may_be_main(main_); }

    [[nodiscard]] bool is_any_up() const noexcept;
    // The latest generation of the paths in use, if they have several; otherwise 0.
    [[nodiscard]] std::uint32_t generation_to_spread() const noexcept;

    // Whether the path is down, but should work. Where each uplink leads to a network of its own, a
    // path to an address in the other network never works. So a path that never answered is missed
    // only if no other one works through its next hop or, with `by_address`, to its address.
    [[nodiscard]] bool is_missed(const RouterPath& path, bool by_address) const noexcept;

  private:
    [[nodiscard]] bool may_be_main(std::size_t index) const noexcept;
    // Higher is better; 0: the path is not up.
    [[nodiscard]] unsigned rank_of(const RouterPath& path) const noexcept;

    std::vector<RouterPath> paths_;
    std::size_t main_ = 0;
};

}  // namespace posthaste::controlplane
