// SPDX-License-Identifier: BSD-3-Clause
// Whether the routers of --router are certain to run on this host.
#pragma once

#include <string>
#include <vector>

namespace posthaste::link {

// True if each address in the comma- or space-separated lists is a loopback address or `localhost`.
// No other name counts, since it may resolve differently later. No gate counts, since its router
// may be anywhere. Without any address, the router is 127.0.0.1.
[[nodiscard]] bool are_on_loopback(const std::vector<std::string>& router_lists);

}  // namespace posthaste::link
