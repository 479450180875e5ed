// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/shared_address/virtual_router.h"

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

using State = VirtualRouterState;

// Each handover interrupts the agents, so a router with a flapping link stays behind stable ones.
std::uint8_t VirtualRouter::priority() const noexcept {
    constexpr std::uint8_t kFlappingPriority = kLastResortPriority + 1;
    if (is_last_resort()) {
        return kLastResortPriority;
    }
    return is_flapping_ && options_.priority != kOwnerPriority
               ? std::min(options_.priority, kFlappingPriority)
               : options_.priority;
}

void VirtualRouter::note_link_failure() {
    constexpr std::uint64_t kStableMs = 4'000;
    is_flapping_ = advanced_ms_ < stable_at_ms_;
    stable_at_ms_ = advanced_ms_ + kStableMs;
}

std::uint64_t VirtualRouter::skew_ms() const noexcept {
    return (256U - options_.priority) * std::uint64_t{master_interval_ms_} / 256 +
           (is_last_resort() ? master_interval_ms_ : 0);
}

std::uint64_t VirtualRouter::master_down_ms() const noexcept {
    return 3 * std::uint64_t{master_interval_ms_} + skew_ms();
}

void VirtualRouter::start(std::uint64_t now_ms) {
    if (state_ != State::initialize) {
        return;
    }
    advanced_ms_ = now_ms;
    if (options_.priority == kOwnerPriority) {
        become_master(now_ms);
    } else {
        become_backup(nullptr, now_ms);
    }
}

void VirtualRouter::stop() {
    if (state_ == State::master) {
        orders_ = {.advertise = kLeavingPriority, .announce = false};
    }
    if (state_ != State::initialize) {
        note_link_failure();
    }
    state_ = State::initialize;
    has_kept_ = false;
    other_master_.reset();
}

void VirtualRouter::receive(const HeardRouter& other, std::uint64_t now_ms) {
    if (state_ == State::initialize) {
        return;
    }
    if (other.priority == kLeavingPriority) {
        if (state_ == State::master) {
            advertise(now_ms);
        } else {
            due_ms_ = now_ms + skew_ms();
        }
        return;
    }
    if (state_ == State::backup) {
        if (other.priority == kLastResortPriority && priority() > kLastResortPriority) {
            other_master_ = other;
            due_ms_ = std::min(due_ms_, now_ms + skew_ms());
        } else if (!options_.preempt || other.priority >= priority()) {
            // Without preemption, any other master keeps the address.
            become_backup(&other, now_ms);
        } else {
            other_master_ = other;
        }
        return;
    }
    if (yields_to(other)) {
        if (is_flapping_) {
            note_link_failure();  // it became master because it could not hear this one
        }
        become_backup(&other, now_ms);
        return;
    }
    // Two masters, for example after the network was divided. The other one yields when it hears
    // this router (RFC 9568, section 6.4.3). Hosts may have its MAC address.
    announce_again(now_ms);
}

void VirtualRouter::announce_again(std::uint64_t now_ms) {
    if (state_ == State::master) {
        advertise(now_ms);
        orders_.announce = true;
    }
}

void VirtualRouter::set_fitness(Fitness fitness, std::uint64_t now_ms) {
    if (fitness == fitness_) {
        return;
    }
    const std::uint8_t before = priority();
    const std::uint64_t skew_before_ms = skew_ms();
    has_kept_ = state_ == State::master && !is_last_resort();
    fitness_ = fitness;
    if (state_ == State::master && priority() != before) {
        advertise(now_ms);
    } else if (state_ == State::backup) {
        // The running timer includes the skew, by which a last resort lets other backups go first.
        due_ms_ = due_ms_ - std::min(due_ms_, skew_before_ms) + skew_ms();
    }
}

void VirtualRouter::advance(std::uint64_t now_ms) {
    const std::uint64_t passed_ms = now_ms - advanced_ms_;
    advanced_ms_ = now_ms;
    is_flapping_ = is_flapping_ && now_ms < stable_at_ms_;
    if (state_ == State::initialize) {
        return;
    }
    if (state_ == State::backup && passed_ms > options_.interval_ms) {
        // A pause counts as half an interval, or a router that is starved of CPU time would never
        // take over. An advertisement that was read after the pause has set the timer already.
        const std::uint64_t ignored_ms = passed_ms - options_.interval_ms / 2;
        due_ms_ = std::min(due_ms_ + ignored_ms, now_ms + master_down_ms());
    }
    // Another router has served the address during such a pause, so hosts may have its MAC address.
    // Its advertisements may have been lost in the full receive queue.
    if (state_ == State::master && passed_ms > 3 * std::uint64_t{options_.interval_ms}) {
        orders_.announce = true;
    }
    if (now_ms < due_ms_) {
        return;
    }
    if (state_ == State::backup) {
        become_master(now_ms);
    } else {
        advertise(now_ms);
    }
}

void VirtualRouter::set_options(const VirtualRouterOptions& options) {
    options_ = options;
    if (state_ == State::backup && options.priority == kOwnerPriority) {
        due_ms_ = 0;
    }
}

VirtualRouterOrders VirtualRouter::take_orders() {
    return std::exchange(orders_, {});
}

void VirtualRouter::become_master(std::uint64_t now_ms) {
    state_ = State::master;
    other_master_.reset();
    advertise(now_ms);
    orders_.announce = true;
}

// `master`: null if none was heard yet.
void VirtualRouter::become_backup(const HeardRouter* master, std::uint64_t now_ms) {
    state_ = State::backup;
    has_kept_ = false;
    master_interval_ms_ = master != nullptr ? master->interval_ms : options_.interval_ms;
    due_ms_ = now_ms + master_down_ms();
    if (master != nullptr) {
        other_master_ = *master;
    }
    orders_ = {};
}

void VirtualRouter::advertise(std::uint64_t now_ms) {
    orders_.advertise = priority();
    due_ms_ = now_ms + options_.interval_ms;
}

bool VirtualRouter::yields_to(const HeardRouter& other) const noexcept {
    return other.priority > priority() || (other.priority == priority() && other.ip > options_.own);
}

}  // namespace posthaste::controlplane
