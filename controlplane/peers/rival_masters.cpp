// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/rival_masters.h"

#include <algorithm>
#include <utility>

#include "routing/base/big_endian.h"

namespace posthaste::controlplane {

std::uint64_t group_number(const routing::IpAddress& address, std::uint8_t id) {
    // The last twelve bytes of an IPv4 address are zero.
    std::uint32_t folded = 0;
    for (std::size_t at = address.bytes.size(); at > 0; at -= 4) {
        folded = folded * 31 + routing::read_u32(std::span(address.bytes).subspan(at - 4));
    }
    const std::uint64_t ipv6 = address.family == routing::Family::ipv6 ? 1 : 0;
    return ipv6 << 40 | std::uint64_t{folded} << 8 | id;
}

void RivalMasters::Group::note(const std::string& router, std::uint64_t now_ms) {
    signs.try_emplace(router, Sign{.first_ms = now_ms}).first->second.last_ms = now_ms;
}

void RivalMasters::note_own(std::span<const Served> served, std::uint64_t now_ms) {
    std::map<std::uint64_t, Group> groups;
    for (const Served& own : served) {
        Group& group = groups[own.group];
        if (const auto known = groups_.find(own.group); known != groups_.end()) {
            group = known->second;
            std::erase_if(group.signs, [now_ms](const auto& sign) {
                return now_ms > sign.second.last_ms + kForgetMs;
            });
            if (own.advertisements > group.served.advertisements) {
                group.note({}, now_ms);
            }
        }
        group.served = own;
    }
    groups_ = std::move(groups);
}

void RivalMasters::note_report(const std::string& router,
                               std::span<const std::uint64_t> groups,
                               std::uint64_t now_ms) {
    for (auto& [number, group] : groups_) {
        if (std::ranges::count(groups, number) > 0) {
            group.note(router, now_ms);
        } else if (group.signs.erase(router) > 0) {
            group.signs.erase(std::string());  // the advertisements were probably that router's
        }
    }
}

std::vector<RivalMasters::Rival> RivalMasters::rivals() const {
    std::vector<Rival> found;
    for (const auto& [number, group] : groups_) {
        const std::size_t before = found.size();
        // The nameless sign comes last, and counts only if no other does.
        for (auto at = group.signs.rbegin(); at != group.signs.rend(); ++at) {
            const bool lasts = at->second.last_ms >= at->second.first_ms + kLastsMs;
            if (lasts && (!at->first.empty() || found.size() == before)) {
                found.push_back({group.served.address, at->first});
            }
        }
    }
    return found;
}

}  // namespace posthaste::controlplane
