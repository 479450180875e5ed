// SPDX-License-Identifier: BSD-3-Clause
// A mapping that the process holds only to release it when it nears a limit on its address space.
// It takes no physical memory. Any thread except an lcore may call these functions.
#pragma once

#include <cstddef>

namespace posthaste::controlplane {

inline constexpr std::size_t kSpareBytes = 64 << 20;

// Maps the spare unless the process already holds it. False: there is no room for it.
bool keep_spare();

[[nodiscard]] bool holds_spare();

// Unmaps the spare. True: some thread has released it since this thread last called, so an
// allocation that failed is worth a retry.
bool release_spare();

}  // namespace posthaste::controlplane
