// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/instructions.h"

#include <ucontext.h>

#include <csignal>

// The linker defines these bounds of the executable's code.
extern const char kExecutableStart[] asm("__executable_start");
extern const char kExecutableEnd[] asm("etext");

namespace posthaste::tools {

namespace {

// Written by the signal handlers.
volatile std::uint64_t steps = 0;
volatile std::uintptr_t last_step_address = 0;

void step(int /*signal*/, siginfo_t* /*info*/, void* /*context*/) {
    steps = steps + 1;
}

void step_in_executable(int /*signal*/, siginfo_t* /*info*/, void* context) {
    const std::uintptr_t address = static_cast<ucontext_t*>(context)->uc_mcontext.gregs[REG_RIP];
    if (address != last_step_address &&
        address >= reinterpret_cast<std::uintptr_t>(kExecutableStart) &&
        address < reinterpret_cast<std::uintptr_t>(kExecutableEnd)) {
        steps = steps + 1;
    }
    last_step_address = address;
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

std::uint64_t count_instructions(const std::function<void()>& code, CountedCode counted) {
    struct sigaction counting {};

    struct sigaction before {};

    counting.sa_flags = SA_SIGINFO;
    counting.sa_sigaction = counted == CountedCode::all ? step : step_in_executable;
    sigaction(SIGTRAP, &counting, &before);
    const std::uint64_t none = count_between([] {});
    const std::uint64_t all = count_between(code);
    sigaction(SIGTRAP, &before, nullptr);
    return all - none;
}

}  // namespace posthaste::tools
