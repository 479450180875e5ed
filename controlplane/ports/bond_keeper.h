// SPDX-License-Identifier: BSD-3-Clause
// BondKeeper: follows the members of one bond, logs their changes, and runs the steps by which they
// leave and join it. Control thread only; the steps run on a thread of its own.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "controlplane/core/control_clock.h"
#include "controlplane/core/publisher.h"
#include "controlplane/process/builder.h"
#include "dataplane/bonds/bond.h"

namespace posthaste::controlplane {

// A sentence about a member's state, with the cure if it needs one.
[[nodiscard]] std::string member_text(const dataplane::BondMember& member);

class BondKeeper {
  public:
    struct Parts {
        const ControlClock& clock;
        routing::QsbrDomain& qsbr;
        const Publisher& publisher;
    };

    BondKeeper(const Parts& parts, std::string port, std::unique_ptr<dataplane::Bond> bond);

    [[nodiscard]] dataplane::Bond& bond() const noexcept { return *bond_; }

    // `port_up`: as in the ForwardingState, or in the next one. True: another member of an
    // active-backup bond has become active, so switches must learn the way to the port again.
    [[nodiscard]] bool poll(std::uint64_t now_ms, bool port_up);

    // True while a step waits or runs.
    [[nodiscard]] bool is_busy() const noexcept {
        return grace_.has_value() || steps_.pending() > 0;
    }

  private:
    static constexpr std::uint64_t kRefreshMs = 10;  // as often as the bonding driver

    [[nodiscard]] bool log_changes();
    [[nodiscard]] bool has_grace_passed(bool port_up);
    void submit(const dataplane::MemberStep& step);

    Parts parts_;
    std::string port_;
    std::unique_ptr<dataplane::Bond> bond_;
    std::vector<dataplane::MemberState> logged_;  // by member
    std::set<std::size_t>
        restarted_;  // since they were last usable; further restarts are not logged
    std::uint64_t next_refresh_ms_ = 0;
    std::optional<std::uint64_t> grace_;  // after this period no lcore uses a member that has left
    Builder steps_{1};                    // last: its thread ends before the bond
};

}  // namespace posthaste::controlplane
