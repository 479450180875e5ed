// SPDX-License-Identifier: BSD-3-Clause
// Times in nanoseconds of CLOCK_MONOTONIC, so that those of two processes can be compared.
#pragma once

#include <poll.h>

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace message_load {

constexpr std::int64_t kSecondNs = 1'000'000'000;
constexpr std::int64_t kNever = INT64_MAX;
constexpr int kNoDescriptor = -1;

inline std::int64_t now_ns() {
    return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

inline std::int64_t ns_of(std::size_t milliseconds) {
    return static_cast<std::int64_t>(milliseconds) * 1'000'000;
}

// False: the time has come first.
inline bool await_readable(int descriptor, std::int64_t until_ns) {
    const std::int64_t left_ns = std::max<std::int64_t>(until_ns - now_ns(), 0);
    const timespec left{left_ns / kSecondNs, left_ns % kSecondNs};
    pollfd awaited{descriptor, POLLIN, 0};
    return (descriptor != kNoDescriptor || left_ns != 0) && ppoll(&awaited, 1, &left, nullptr) > 0;
}

}  // namespace message_load
