// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/burst/tsc.h"

#include <rte_cycles.h>

namespace posthaste::dataplane {

[[gnu::weak]] std::uint64_t read_tsc() noexcept {
    return rte_rdtsc();
}

}  // namespace posthaste::dataplane
