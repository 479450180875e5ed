// SPDX-License-Identifier: BSD-3-Clause
// Counts executed instructions. Virtual machines often have no counter for them, so the processor
// stops after each one (the trap flag of x86), and a signal handler counts. Each instruction then
// takes 1 to 20 microseconds.
#pragma once

#include <cstdint>
#include <functional>

namespace posthaste::tools {

enum class CountedCode : std::uint8_t {
    all,
    // Excludes shared libraries, since functions such as memcpy() differ between CPU models.
    // A string instruction counts once, however often it repeats.
    cpu_independent,
};

// The instructions of `code` on this thread, system calls and the kernel excluded. One call at a
// time in a process.
[[nodiscard]] std::uint64_t count_instructions(const std::function<void()>& code,
                                               CountedCode counted = CountedCode::all);

}  // namespace posthaste::tools
