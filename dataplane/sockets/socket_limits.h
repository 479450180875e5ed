// SPDX-License-Identifier: BSD-3-Clause
// The sizes of a socket port that other parts of the router need.
#pragma once

namespace posthaste::dataplane {

inline constexpr unsigned kSocketFramesPerSend = 256;

// The kernel's buffer is measured in bytes. For shedding it counts as a ring of so many frames.
inline constexpr unsigned kSocketRingFrames = 4'096;

}  // namespace posthaste::dataplane
