// SPDX-License-Identifier: BSD-3-Clause
// The version of this build: RELEASE+COMMIT, as in 2.0.0+1a2b3c4d5e6f. The release is that of
// meson's project(); tools/source_commit names the commit. It needs neither DPDK nor the router.
#pragma once

#include <string_view>

namespace posthaste::controlplane {

[[nodiscard]] std::string_view version();

}  // namespace posthaste::controlplane
