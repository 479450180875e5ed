// SPDX-License-Identifier: BSD-3-Clause
// The log line about an operator's command that changes something. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "controlplane/command/command_tree.h"

namespace posthaste::controlplane {

// "uid 0, pid 4711: agent remove UUID", and the reason if it was refused. Encryption keys are left
// out. nullopt: the command only shows something.
[[nodiscard]] std::optional<std::string> change_line(const Command& command,
                                                     const Arguments& arguments,
                                                     const Reply& reply);

// Limits the lines about changes, so that a script that adds thousands of agents does not use up
// the rate of the log. The others are summed up.
class ChangeRate {
  public:
    static constexpr unsigned kLines = 50;
    static constexpr std::uint64_t kWindowMs = 10'000;

    // True: the change gets a line of its own.
    [[nodiscard]] bool takes(std::uint64_t now_ms) noexcept {
        if (now_ms - begun_ms_ >= kWindowMs) {
            begun_ms_ = now_ms;
            lines_ = 0;
        }
        return lines_++ < kLines;
    }

  private:
    std::uint64_t begun_ms_ = 0;
    std::uint64_t lines_ = 0;
};

}  // namespace posthaste::controlplane
