// SPDX-License-Identifier: BSD-3-Clause
// A system call of the real kernel. The C library's functions for that are replaced, syscall() too.
#pragma once

#include <sys/syscall.h>

#include <array>
#include <cerrno>
#include <type_traits>

namespace posthaste::sim {

// Turns the result of a kernel into that of the C library.
template <typename Result = int>
Result with_errno(long result) noexcept {
    if (result < 0) {
        errno = static_cast<int>(-result);
    }
    return static_cast<Result>(result < 0 ? -1 : result);
}

template <typename Value>
long as_word(Value value) noexcept {
    if constexpr (std::is_pointer_v<Value>) {
        return reinterpret_cast<long>(value);
    } else {
        return static_cast<long>(value);
    }
}

// syscall(2) lists the registers.
template <typename Result = int, typename... Arguments>
Result real_call(long number, Arguments... arguments) noexcept {
    const std::array<long, 6> word{as_word(arguments)...};
    asm volatile(
        "mov %4, %%r10; mov %5, %%r8; mov %6, %%r9; syscall"
        : "+a"(number)
        : "D"(word[0]), "S"(word[1]), "d"(word[2]), "m"(word[3]), "m"(word[4]), "m"(word[5])
        : "rcx", "r8", "r9", "r10", "r11", "memory");
    return with_errno<Result>(number);
}

}  // namespace posthaste::sim
