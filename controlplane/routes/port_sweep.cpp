// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/port_sweep.h"

#include "routing/base/mix.h"

namespace posthaste::controlplane {

namespace {

// After so many lost tests, the member that carried the good port may be the dead one.
constexpr std::uint64_t kUnansweredToSearch = 4;

}  // namespace

std::uint16_t PortSweep::next_port(std::uint64_t number,
                                   std::uint64_t unanswered,
                                   bool wants_answer) {
    auto port = static_cast<std::uint16_t>(kFirstPort | routing::mix(seed_ + number));
    const bool has_good = good_ != 0 && unanswered < kUnansweredToSearch;
    was_good_ = has_good && (wants_answer || (!was_good_ && (unanswered > 0 || suspect_ != 0)));
    if (was_good_) {
        port = good_;
    } else if (has_good && suspect_ != 0) {
        port = suspect_;
    }
    last_ = number;
    ports_[number % ports_.size()] = port;
    return port;
}

void PortSweep::take_answer(std::uint64_t number, std::uint64_t lost) {
    if (last_ - number + 1 >= ports_.size()) {
        return;  // its port is forgotten
    }
    const std::uint16_t port = port_of(number);
    if (port == suspect_) {
        losses_ = 0;
        if (!is_partial_ || ++answers_ >= kAnswersToClear) {
            suspect_ = 0;
            is_partial_ = false;
        }
        return;
    }
    if (!is_partial_ || lost > 1) {  // messages use it, and each change may break their order
        good_ = port;
    }
    const std::uint16_t before = port_of(number - 1);
    if (lost == 0 || before == port) {
        return;
    }
    if (suspect_ == 0) {
        suspect_ = before;
        losses_ = 0;
    }
    answers_ = 0;
    losses_ = lost == 1 && before == suspect_ ? losses_ + 1 : 0;
    is_partial_ = is_partial_ || losses_ >= kLostMin;
}

}  // namespace posthaste::controlplane
