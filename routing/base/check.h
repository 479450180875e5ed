// SPDX-License-Identifier: BSD-3-Clause
// CHECK and DCHECK abort when an invariant of the program is broken. CHECK is always on. A release
// omits DCHECK, except in the libraries that Meson compiles with `keep_assertions`.
//
// Never for errors that a frame, a user or the system can cause.
#pragma once

#include <cstdio>
#include <cstdlib>

namespace posthaste::routing {

[[noreturn]] inline void check_failed(const char* what, const char* file, int line) noexcept {
    std::fprintf(stderr, "%s:%d: check failed: %s\n", file, line, what);
    std::abort();
}

}  // namespace posthaste::routing

#define CHECK(condition)                                                        \
    do {                                                                        \
        if (!(condition)) [[unlikely]] {                                        \
            ::posthaste::routing::check_failed(#condition, __FILE__, __LINE__); \
        }                                                                       \
    } while (false)

#ifdef NDEBUG
#define DCHECK(condition)     \
    do {                      \
        if (false) {          \
            CHECK(condition); \
        }                     \
    } while (false)
#else
#define DCHECK(condition) CHECK(condition)
#endif
