// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/instructions.h"

#include <csignal>

namespace posthaste::tools {

namespace {

volatile std::uint64_t steps = 0;  // written by the signal handler

void step(int /*signal*/) {
    steps = steps + 1;
}

// Sets or clears the trap flag. The red zone below the stack pointer is not touched.
void trap_flag(bool on) noexcept {
    constexpr std::uint64_t kTrapFlag = 0x100;
    if (on) {
        asm volatile("subq $128, %%rsp; pushfq; orq %0, (%%rsp); popfq; leaq 128(%%rsp), %%rsp"
                     :
                     : "i"(kTrapFlag)
                     : "memory", "cc");
    } else {
        asm volatile("subq $128, %%rsp; pushfq; andq %0, (%%rsp); popfq; leaq 128(%%rsp), %%rsp"
                     :
                     : "i"(~kTrapFlag)
                     : "memory", "cc");
    }
}

std::uint64_t count_between(const std::function<void()>& code) {
    steps = 0;
    trap_flag(true);
    code();
    trap_flag(false);
    return steps;
}

}  // namespace

std::uint64_t count_instructions(const std::function<void()>& code) {
    struct sigaction counting {};

    struct sigaction before {};

    counting.sa_handler = step;
    sigaction(SIGTRAP, &counting, &before);
    const std::uint64_t none = count_between([] {});
    const std::uint64_t all = count_between(code);
    sigaction(SIGTRAP, &before, nullptr);
    return all - none;
}

}  // namespace posthaste::tools
