// SPDX-License-Identifier: BSD-3-Clause
#include "routing/pattern/glob_tree.h"

#include <array>
#include <utility>

#include "routing/capability/capability_name.h"

namespace posthaste::routing {

// Computes with sets of offsets in one name. Bit i is set if the first i bytes have been matched.
class GlobTree::NameOffsets {
  public:
    using Set = __uint128_t;
    static_assert(kCapabilityNameMax < 8 * sizeof(Set) - 1);

    explicit NameOffsets(std::string_view name) noexcept : end_(Set{1} << name.size()) {
        for (std::size_t at = 0; at < name.size(); ++at) {
            const NameBytes byte = NameBytes::of(name[at]);
            if (!byte.empty()) {
                of_byte_[byte.first_index()] |= Set{1} << at;
                present_ = present_.with(byte);
            }
        }
        in_segments_ = before(NameBytes::of_segments());
        in_name_ = before(NameBytes::all());
    }

    [[nodiscard]] bool has_end(Set reached) const noexcept { return (reached & end_) != 0; }

    // The offsets that the node's step leads to. For a repeated step, the carry of the addition
    // runs from each reached offset to the end of its run of matching bytes.
    [[nodiscard]] Set after(const Node& node, Set reached) const noexcept {
        const Set matching = node.bytes == NameBytes::of_segments() ? in_segments_
                             : node.bytes == NameBytes::all()       ? in_name_
                                                                    : before(node.bytes);
        return node.any_number ? (((reached & matching) + matching) ^ matching) | reached
                               : (reached & matching) << 1;
    }

  private:
    // The offsets at which the name continues with one of these bytes.
    [[nodiscard]] Set before(NameBytes bytes) const noexcept {
        Set offsets = 0;
        for (bytes = bytes.within(present_); !bytes.empty(); bytes = bytes.without_first()) {
            offsets |= of_byte_[bytes.first_index()];
        }
        return offsets;
    }

    Set end_;
    Set in_segments_ = 0;
    Set in_name_ = 0;
    std::array<Set, kNameAlphabet.size()> of_byte_{};
    NameBytes present_;
};

std::uint32_t GlobTree::add_child(std::uint32_t parent, const GlobStep& step) {
    std::uint32_t added = first_unused_;
    if (added == 0) {
        added = static_cast<std::uint32_t>(nodes_.size());
        nodes_.emplace_back();
    }
    first_unused_ = nodes_[added].sibling;
    nodes_[added] = {.bytes = step.bytes,
                     .any_number = step.any_number,
                     .parent = parent,
                     .sibling = std::exchange(nodes_[parent].child, added)};
    ++used_;
    return added;
}

GlobTree::Leaf GlobTree::add(std::span<const GlobStep> steps, std::uint32_t number) {
    std::uint32_t at = 0;
    for (const GlobStep& step : steps) {
        std::uint32_t child = nodes_[at].child;
        while (child != 0 && GlobStep{nodes_[child].bytes, nodes_[child].any_number} != step) {
            child = nodes_[child].sibling;
        }
        at = child != 0 ? child : add_child(at, step);
    }
    const Leaf leaf = add_child(at, {});
    nodes_[leaf].child = number;
    return leaf;
}

void GlobTree::remove(Leaf leaf) {
    nodes_[leaf].child = 0;
    for (std::uint32_t at = leaf; at != 0 && nodes_[at].child == 0; at = nodes_[at].parent) {
        std::uint32_t* link = &nodes_[nodes_[at].parent].child;
        while (*link != at) {
            link = &nodes_[*link].sibling;
        }
        *link = std::exchange(nodes_[at].sibling, std::exchange(first_unused_, at));
        --used_;
    }
}

void GlobTree::match(std::string_view name, std::vector<std::uint32_t>& numbers) const {
    if (used_ == 0 || name.size() > kCapabilityNameMax) {
        return;
    }
    const NameOffsets offsets(name);
    std::vector<std::pair<std::uint32_t, NameOffsets::Set>> open{{0, 1}};
    while (!open.empty()) {
        const auto [parent, reached] = open.back();
        open.pop_back();
        for (std::uint32_t at = nodes_[parent].child; at != 0; at = nodes_[at].sibling) {
            const Node& node = nodes_[at];
            if (node.bytes.empty() && offsets.has_end(reached)) {
                numbers.push_back(node.child);
            } else if (const NameOffsets::Set next = offsets.after(node, reached); next != 0) {
                open.emplace_back(at, next);
            }
        }
    }
}

}  // namespace posthaste::routing
