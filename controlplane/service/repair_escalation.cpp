// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/service/repair_escalation.h"

#include <utility>

namespace posthaste::controlplane {

void RepairEscalation::observe(std::size_t nic, bool is_in_use, bool is_hung) noexcept {
    History& history = nics_[nic];
    if (is_hung) {
        history.healthy_s = 0;
    } else if (is_in_use && ++history.healthy_s >= kProbationSeconds) {
        history = {};
        guessed_.reset();
    }
}

RepairEscalation::Step RepairEscalation::next(const Suspect& suspect) noexcept {
    const unsigned earlier = nics_[suspect.nic].repairs++;
    std::optional<std::size_t> readmit = std::exchange(guessed_, std::nullopt);
    if (readmit == suspect.nic) {
        readmit.reset();  // it has already rejoined
    }
    if (earlier < 2 || !(suspect.has_spare || readmit.has_value())) {
        return {earlier == 0 ? NicRepair::restart : NicRepair::reset, readmit};
    }
    if (suspect.is_guess) {
        guessed_ = suspect.nic;
    }
    return {NicRepair::exclude, readmit};
}

}  // namespace posthaste::controlplane
