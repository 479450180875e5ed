// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/burst/tsc.h"

#include <rte_cycles.h>
#include <atomic>

namespace posthaste::dataplane {

[[gnu::weak]] std::uint64_t read_tsc() noexcept {
    // A backward step of up to this many cycles (about 1 ms) is skew between CPUs, not a reset.
    constexpr std::uint64_t kSkewMax = 1 << 21;
    // Cycles lost to counter resets. The first thread to see a reset adds them for all threads.
    static std::atomic<std::uint64_t> lost{0};
    thread_local std::uint64_t last = 0;
    std::uint64_t offset = lost.load(std::memory_order_relaxed);
    const std::uint64_t now = rte_rdtsc() + offset;
    if (now >= last) [[likely]] {
        last = now;
    } else if (last - now > kSkewMax) {
        lost.compare_exchange_strong(offset, offset + (last - now));
    }
    return last;
}

}  // namespace posthaste::dataplane
