// SPDX-License-Identifier: BSD-3-Clause
// GlobTree: matches a name against many globs, without compiling them. Control thread only.
//
// Globs that begin with the same steps share a path in the tree. A match follows each path with the
// set of all name offsets that the path can reach, as one 128-bit word. It therefore never
// backtracks: it visits a node at most once, and only if the steps before that node fit the name.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string_view>
#include <vector>

#include "routing/pattern/pattern.h"

namespace posthaste::routing {

class GlobTree {
  public:
    using Leaf = std::uint32_t;

    // The memory that a glob takes if it shares no node.
    [[nodiscard]] static std::uint32_t bytes_for(std::size_t steps) noexcept {
        return static_cast<std::uint32_t>((steps + 1) * sizeof(Node));
    }

    // `number` is what match() reports for this glob.
    [[nodiscard]] Leaf add(std::span<const GlobStep> steps, std::uint32_t number);
    void remove(Leaf leaf);

    // Appends the numbers of the globs that match, in no particular order.
    void match(std::string_view name, std::vector<std::uint32_t>& numbers) const;

    [[nodiscard]] std::uint64_t bytes() const noexcept { return used_ * sizeof(Node); }

  private:
    class NameOffsets;

    // Index 0 is the root, so in a link it means "none".
    struct Node {
        NameBytes bytes{};  // empty in a leaf
        bool any_number = false;
        std::uint32_t parent = 0;
        std::uint32_t sibling = 0;  // in an unused node: the next unused one
        std::uint32_t child = 0;    // in a leaf: the number of its glob
    };

    [[nodiscard]] std::uint32_t add_child(std::uint32_t parent, const GlobStep& step);

    std::deque<Node> nodes_{1};  // grows without a pause
    std::uint32_t first_unused_ = 0;
    std::uint64_t used_ = 0;  // nodes, without the root
};

}  // namespace posthaste::routing
