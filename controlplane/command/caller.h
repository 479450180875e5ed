// SPDX-License-Identifier: BSD-3-Clause
// Caller: the client that sent a request to the admin socket.
#pragma once

#include <cstdint>
#include <string>

namespace posthaste::controlplane {

struct Caller {
    std::string name = "an unknown process";  // for the log, as "uid 1000, pid 4711"
    std::uint32_t patience_ms = 5'000;        // how long it waits for an answer
    bool read_only = false;                   // it came by the monitor socket or by HTTP

    // The latest time for an answer. The rest is for its way.
    [[nodiscard]] std::uint32_t answer_within_ms() const noexcept {
        return patience_ms - patience_ms / 5;
    }
};

}  // namespace posthaste::controlplane
