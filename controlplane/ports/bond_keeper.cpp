// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/bond_keeper.h"

#include <utility>

#include "controlplane/process/log.h"

namespace posthaste::controlplane {

using dataplane::MemberState;
using dataplane::MemberStep;

std::string member_text(const dataplane::BondMember& member) {
    const std::string subject = "member " + member.name;
    if (is_lost(member.device_state)) {
        return subject + " is out of service: " + lost_device_text(member.device_state);
    }
    if (member.device_state == dataplane::DeviceState::silent) {
        return subject + " does not answer on the PCI bus";
    }
    if (member.is_excluded) {
        return subject +
               " is excluded, because a reset did not repair a hung transmit queue; "
               "check the NIC and the switch's flow control, then restart the router";
    }
    switch (member.status.state) {
        case MemberState::active:
            return subject + " carries frames";
        case MemberState::standby:
            return subject + " is on standby";
        case MemberState::negotiating:
            return subject +
                   " is not in use by the switch; if that lasts, check that the switch has all "
                   "members in one LACP group, at one speed";
        case MemberState::no_partner:
            return subject + " has a link, but receives no LACP frames; enable LACP on the switch";
        case MemberState::no_link:
            return subject + " has no link; check its cable and the switch";
        case MemberState::failed:
            break;
    }
    return subject + " is being reset; see show log";
}

BondKeeper::BondKeeper(const Parts& parts, std::string port, std::unique_ptr<dataplane::Bond> bond)
    : parts_(parts), port_(std::move(port)), bond_(std::move(bond)) {
    for (std::size_t i = 0; i < bond_->size(); ++i) {
        logged_.push_back((*bond_)[i].status.state);
    }
}

bool BondKeeper::poll(std::uint64_t now_ms, bool port_up) {
    bond_->run_timers();
    if (steps_.collect() == 0 && !grace_.has_value() && now_ms < next_refresh_ms_) {
        return false;
    }
    next_refresh_ms_ = now_ms + kRefreshMs;
    bond_->refresh();
    const auto step = steps_.pending() == 0 ? bond_->next_step(now_ms) : std::nullopt;
    if (!step.has_value()) {
        grace_.reset();
    } else if (step->kind == MemberStep::Kind::leave || has_grace_passed(port_up)) {
        submit(*step);
    }
    return log_changes();
}

// A member that joins passes through several states. Only the last one is logged.
bool BondKeeper::log_changes() {
    bool failed_over = false;
    for (std::size_t i = 0; i < logged_.size(); ++i) {
        const dataplane::BondMember& member = (*bond_)[i];
        const MemberState state = member.status.state;
        const MemberState before = std::exchange(logged_[i], state);
        if (state == before) {
            continue;
        }
        const std::string text = "port " + port_ + ": " + member_text(member);
        if (is_usable(state)) {
            log_notice(text);
            restarted_.erase(i);
        } else if (is_usable(before)) {
            log_warning(text);
        }
        failed_over = failed_over || (state == MemberState::active && !bond_->is_lacp());
    }
    return failed_over;
}

bool BondKeeper::has_grace_passed(bool port_up) {
    if (bond_->lcores_may_poll_leavers() && (port_up || parts_.publisher.is_stale())) {
        return false;
    }
    if (!grace_.has_value()) {
        grace_ = parts_.qsbr.start();
    }
    return parts_.qsbr.elapsed(*grace_);
}

void BondKeeper::submit(const MemberStep& step) {
    grace_.reset();
    bond_->begin(step);
    // This cannot fail: no other step is pending.
    static_cast<void>(steps_.submit([this, step]() -> Builder::Completion {
        return [this, step, done = bond_->run(step)] {
            bond_->end(step, done.has_value(), parts_.clock.now_ms());
            const std::string member = "port " + port_ + ": member " + (*bond_)[step.member].name;
            if (!done.has_value() && is_lost((*bond_)[step.member].device_state)) {
                log_error(done.error() + "; " + member_text((*bond_)[step.member]));
            } else if (!done.has_value()) {
                log_at(
                    LogLevel::warning, member, member + " stays out of the bond: " + done.error());
            } else if (step.kind == MemberStep::Kind::reset) {
                log_notice(member + " was reset");
            } else if (step.kind == MemberStep::Kind::restart &&
                       restarted_.insert(step.member).second) {
                log_notice(member + " was restarted");
            }
        };
    }));
}

}  // namespace posthaste::controlplane
