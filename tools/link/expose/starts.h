// SPDX-License-Identifier: BSD-3-Clause
// Starts: concludes from the runs of a command that it is broken. It reads no clock.
//
// A caller can make a sound command fail, and must not take it from the others in that way. So the
// last provider of a name withdraws it only for failures that no input has caused.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "tools/daemon/events.h"
#include "tools/link/base/id.h"

namespace posthaste::link {

enum class Start : std::uint8_t {
    good,              // it has ended well, or has run for a while
    failed_by_itself,  // before it has read or written anything
    failed_at_end,     // the same, but its input was empty, which it may have seen
    failed_at_work,
};

class Starts {
  public:
    enum class Verdict : std::uint8_t { sound, suspect, broken };

    [[nodiscard]] Verdict note(Start start, const Id& caller) {
        if (start == Start::good) {
            *this = {};
            has_worked_ = true;
            return Verdict::sound;
        }
        const bool is_own =
            start == Start::failed_by_itself || (start == Start::failed_at_end && !has_worked_);
        own_failures_ = is_own ? own_failures_ + 1 : 0;
        ++failures_;
        // A command that has worked may have turned this caller away.
        const bool is_another = std::exchange(last_caller_, caller) != caller;
        if (own_failures_ >= kInARow && (is_another || !has_worked_)) {
            return Verdict::broken;
        }
        return failures_ >= kInARow ? Verdict::suspect : Verdict::sound;
    }

    [[nodiscard]] unsigned failures() const { return failures_; }

    [[nodiscard]] Duration next_pause() {
        return pause_ = std::clamp<Duration>(2 * pause_, 2s, 64s);
    }

  private:
    static constexpr unsigned kInARow = 3;

    unsigned failures_ = 0;
    unsigned own_failures_ = 0;
    bool has_worked_ = false;
    Id last_caller_;
    Duration pause_{};
};

}  // namespace posthaste::link
