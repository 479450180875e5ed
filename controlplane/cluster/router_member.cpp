// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/router_member.h"

#include <algorithm>

#include "routing/capability/capability_name.h"

namespace posthaste::controlplane {

gossip::claims::RouterId router_id_of(std::string_view cluster, std::string_view node) {
    // A node name contains no slash, so no two pairs give the same text.
    const auto id =
        routing::capability_id("router/" + std::string(cluster) + "/" + std::string(node));
    std::uint64_t number = 0;
    for (std::size_t i = 0; i < 8; ++i) {
        number = number << 8 | id.bytes[i];
    }
    return gossip::claims::RouterId{std::max<std::uint64_t>(number, 1)};
}

}  // namespace posthaste::controlplane
