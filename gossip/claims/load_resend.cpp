// SPDX-License-Identifier: BSD-3-Clause
#include "gossip/claims/load_resend.h"

#include <utility>

namespace posthaste::gossip::claims {

std::optional<LoadUpdate> LoadResend::next(const Position& pushed, std::uint64_t now_ms) {
    if (!reader_) {
        if (!is_requested_ || now_ms < next_ms_) {
            return std::nullopt;
        }
        is_requested_ = false;
        reader_ = store_.open_load_reader();
        to_ = store_.row(store_.self())->at;
    }
    if (pushed < to_) {
        return std::nullopt;  // the load of a silent agent must not overtake its claim
    }
    LoadUpdate update{to_.generation, {}};
    if (store_.read_loads(*reader_, to_.version, kEntriesMax, update.loads) != ReadOutcome::more) {
        stop();  // after a new generation, the peer reads a snapshot
    }
    if (update.loads.empty()) {
        return std::nullopt;
    }
    next_ms_ = now_ms + interval_ms_;
    return update;
}

void LoadResend::stop() {
    if (const auto reader = std::exchange(reader_, std::nullopt)) {
        store_.close_reader(*reader);
    }
}

}  // namespace posthaste::gossip::claims
