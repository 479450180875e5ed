// SPDX-License-Identifier: BSD-3-Clause
// Bond: several devices as one link. Each member is a Port.
//
// Owned by the control thread. Workers have only ethdev() and queue numbers. A member that cannot
// work leaves the bond and joins it again later. Each such step has three parts: begin() and end()
// on the control thread, and run() between them on any thread. A bond has one step at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <tl/expected.hpp>
#include <vector>

#include "dataplane/bonds/bond_device.h"
#include "dataplane/bonds/member_state.h"
#include "dataplane/bonds/queue_hooks.h"
#include "dataplane/ports/port.h"

namespace posthaste::dataplane {

struct BondOptions {
    BondSettings settings;
    std::vector<std::string> members;  // device strings
    std::string preferred;  // active-backup: the name of the member that is active whenever it can
    std::optional<routing::Mac> mac;  // unless the port has one; not set: that of the first member
};

struct BondMember {
    std::string name;  // of its kernel interface, or else of its device
    std::string device;
    MemberStatus status{};
    std::uint64_t failures = 0;  // times that it ceased to be usable
    bool is_excluded = false;    // see Bond::set_excluded()
    bool is_abandoned = false;   // see DeviceState
};

struct MemberStep {
    enum class Kind : std::uint8_t {
        leave,
        // The others need a grace period before, in which lcores_may_poll_leavers() is false or the
        // port is down.
        restart,
        reset,
        stop,  // an excluded member
        join,
    };

    Kind kind = Kind::leave;
    std::size_t member = 0;
};

class Bond {
  public:
    using Done = tl::expected<void, std::string>;

    // Between the tries of a reset or a join that fails.
    static constexpr std::uint64_t kRetryMs = 2'000;

    // `port` has the options of each member but its device.
    [[nodiscard]] static tl::expected<std::unique_ptr<Bond>, std::string> open(
        const PortOptions& port, const BondOptions& options);
    ~Bond();
    Bond(const Bond&) = delete;
    Bond& operator=(const Bond&) = delete;

    [[nodiscard]] std::uint16_t ethdev() const noexcept { return device_.ethdev(); }

    [[nodiscard]] bool is_lacp() const noexcept { return device_.settings().lacp; }

    // The first member as it was opened. It has the MAC address, driver and queues of the bond.
    [[nodiscard]] const std::shared_ptr<Port>& model() const noexcept { return model_; }

    // Of all members. Empty if one of them must be polled.
    [[nodiscard]] const std::vector<int>& sockets() const noexcept { return sockets_; }

    // Reads the states of the members. The following functions tell what it has found.
    void refresh() noexcept;
    [[nodiscard]] bool carries_frames() const noexcept;

    [[nodiscard]] std::uint16_t mtu() const noexcept { return mtu_; }

    [[nodiscard]] std::size_t size() const noexcept { return members_.size(); }

    [[nodiscard]] const BondMember& operator[](std::size_t member) const {
        return members_[member]->shown;
    }

    // By member. Null during a step of that member.
    [[nodiscard]] std::vector<const Port*> devices() const;

    // During a step, those from before it.
    [[nodiscard]] PortStats stats(std::size_t member) noexcept;
    [[nodiscard]] const Xstats& xstats(std::size_t member);
    [[nodiscard]] PortStats stats() noexcept;
    [[nodiscard]] std::optional<std::uint32_t> link_mbps(std::size_t member) const noexcept;
    // Of the active members together.
    [[nodiscard]] std::optional<std::uint32_t> link_mbps() const noexcept;

    void set_groups(std::vector<routing::Mac> groups);
    void run_timers() const noexcept;
    // The member leaves the bond, is repaired and joins again. `need` is needs_restart or
    // needs_reset. Ignored during one of its steps.
    void request_repair(std::size_t member, DeviceState need) noexcept;
    // An excluded member leaves the bond and is stopped. It rejoins when the exclusion ends.
    void set_excluded(std::size_t member, bool excluded) noexcept;

    [[nodiscard]] std::optional<MemberStep> next_step(std::uint64_t now_ms) const noexcept;
    // An active-backup bond without members still polls its last one.
    [[nodiscard]] bool lcores_may_poll_leavers() const noexcept;
    void begin(const MemberStep& step);
    [[nodiscard]] Done run(const MemberStep& step);
    void end(const MemberStep& step, bool succeeded, std::uint64_t now_ms);

  private:
    struct Member {
        BondMember shown;
        std::shared_ptr<Port> port;
        QueueHooks hooks;           // ends before the port
        PortStats stats;            // the last that were read
        Xstats xstats;              // likewise
        bool on_interface = false;  // of the kernel, whose link the bonding driver cannot see
        bool joined = false;
        bool busy = false;  // in a step: only run() uses `port` and `hooks`
        bool gone = false;
        std::uint64_t retry_at_ms = 0;
    };

    Bond(const PortOptions& port, const BondOptions& options);
    [[nodiscard]] Done open_member(const std::string& device);
    [[nodiscard]] Done equalize_members();
    [[nodiscard]] Done start();
    [[nodiscard]] Done hand_to_driver(Member& member);
    [[nodiscard]] Done take_from_driver(Member& member) const;
    [[nodiscard]] static bool can_work(const Member& member) noexcept;

    PortOptions options_;
    const std::string preferred_;
    std::shared_ptr<Port> model_;
    std::vector<std::unique_ptr<Member>> members_;
    std::vector<int> sockets_;
    std::uint16_t mtu_;
    BondDevice device_;  // last: it ends before the members
};

}  // namespace posthaste::dataplane
