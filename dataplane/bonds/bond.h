// SPDX-License-Identifier: BSD-3-Clause
// Bond: link aggregation of several devices (members), each of which is a Port.
//
// Owned by the control thread. Workers know only ethdev() and queue numbers. A member that cannot
// work leaves the bond and joins it again later. Each such change is a step (MemberStep) and has
// three parts: begin() and end() on the control thread, and run() between them on any thread. A
// bond runs one step at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "dataplane/bonds/bond_device.h"
#include "dataplane/bonds/member_state.h"
#include "dataplane/bonds/queue_hooks.h"
#include "dataplane/ports/port.h"

namespace posthaste::dataplane {

struct BondOptions {
    BondSettings settings;
    std::vector<std::string> members;  // device strings
    std::string preferred;             // active-backup: name of the member to use whenever it works
    // The bond's address if PortOptions::mac is unset. nullopt: use the first member's address.
    std::optional<routing::Mac> mac;
};

struct BondMember {
    std::string name;  // kernel interface name, or else the device name
    std::string device;
    MemberStatus status{};
    std::uint64_t failures = 0;  // how often it ceased to be active or on standby
    bool is_excluded = false;    // taken out of the bond by Bond::set_excluded()
    DeviceState device_state = DeviceState::works;  // as last seen outside a MemberStep
};

struct MemberStep {
    enum class Kind : std::uint8_t {
        leave,
        // The steps below stop the member's device, so no lcore may still poll it. They may run
        // only after an RCU grace period during which Bond::lcores_may_poll_leavers() is false or
        // the bond's port is down.
        restart,
        reset,
        stop,  // stops a member that Bond::set_excluded() has taken out of the bond
        join,
    };

    Kind kind = Kind::leave;
    std::size_t member = 0;
};

class Bond {
  public:
    using Done = std::expected<void, std::string>;

    // Delay before a failed MemberStep, such as a reset or a join, is retried.
    static constexpr std::uint64_t kRetryMs = 2'000;

    // `port` holds the options of every member, except for the device string.
    [[nodiscard]] static std::expected<std::unique_ptr<Bond>, std::string> open(
        const PortOptions& port, const BondOptions& options);
    ~Bond();
    Bond(const Bond&) = delete;
    Bond& operator=(const Bond&) = delete;

    [[nodiscard]] std::uint16_t ethdev() const noexcept { return device_.ethdev(); }

    [[nodiscard]] bool is_lacp() const noexcept { return device_.settings().lacp; }

    // The Port with which the first member was opened. It describes the whole bond: the MAC
    // address, driver and queue counts.
    [[nodiscard]] const std::shared_ptr<Port>& model() const noexcept { return model_; }

    // The kernel sockets of all members, on which idle workers sleep (IdleWait). Empty if any
    // member has no sockets and must therefore be polled.
    [[nodiscard]] const std::vector<int>& sockets() const noexcept { return sockets_; }

    // Reads the members' states. carries_frames(), mtu() and operator[] report the states that the
    // last call has read.
    void refresh() noexcept;
    [[nodiscard]] bool carries_frames() const noexcept;

    [[nodiscard]] std::uint16_t mtu() const noexcept { return mtu_; }

    [[nodiscard]] std::size_t size() const noexcept { return members_.size(); }

    [[nodiscard]] const BondMember& operator[](std::size_t member) const {
        return members_[member]->shown;
    }

    // The members' ports, by member index. An entry is null while a MemberStep for that member is
    // in progress.
    [[nodiscard]] std::vector<const Port*> devices() const;

    // While a MemberStep for the member is in progress, stats() and xstats() return the counters
    // last read before that step.
    [[nodiscard]] PortStats stats(std::size_t member) noexcept;
    [[nodiscard]] const Xstats& xstats(std::size_t member);
    [[nodiscard]] PortStats stats() noexcept;
    [[nodiscard]] std::optional<std::uint32_t> link_mbps(std::size_t member) const noexcept;
    // Total speed of the active members. nullopt: unknown, or no member is active.
    [[nodiscard]] std::optional<std::uint32_t> link_mbps() const noexcept;

    void set_groups(std::vector<routing::Mac> groups);
    void run_timers() const noexcept;
    // The member leaves the bond, is repaired and joins again. `need` is needs_restart or
    // needs_reset. Ignored while a MemberStep of this member is in progress.
    void request_repair(std::size_t member, DeviceState need) noexcept;
    // An excluded member leaves the bond and is stopped. It rejoins when the exclusion ends.
    void set_excluded(std::size_t member, bool excluded) noexcept;

    [[nodiscard]] std::optional<MemberStep> next_step(std::uint64_t now_ms) const noexcept;
    // Whether lcores may still poll a member that has left. True for an active-backup bond without
    // members, because its driver keeps polling the member that left last.
    [[nodiscard]] bool lcores_may_poll_leavers() const noexcept;
    void begin(const MemberStep& step);
    [[nodiscard]] Done run(const MemberStep& step);
    void end(const MemberStep& step, bool succeeded, std::uint64_t now_ms);

  private:
    struct Member {
        BondMember shown;
        std::shared_ptr<Port> port;
        QueueHooks hooks;           // must be destroyed before `port`
        PortStats stats;            // last values read from the driver
        Xstats xstats;              // last values read from the driver
        bool on_interface = false;  // has a kernel interface; DPDK does not see its link state
        bool is_preferred = false;  // named by BondOptions::preferred
        bool joined = false;
        bool busy = false;  // a MemberStep is in progress: only run() may use `port` and `hooks`
        std::uint64_t retry_at_ms = 0;
    };

    Bond(const PortOptions& port, const BondOptions& options);
    [[nodiscard]] Done open_member(const std::string& device);
    [[nodiscard]] Done equalize_members();
    [[nodiscard]] Done start();
    [[nodiscard]] Done hand_to_driver(Member& member);
    [[nodiscard]] Done take_from_driver(Member& member) const;
    [[nodiscard]] static bool can_work(const Member& member) noexcept;
    void update_preference() noexcept;

    PortOptions options_;
    const std::string preferred_;
    std::shared_ptr<Port> model_;
    std::vector<std::unique_ptr<Member>> members_;
    std::vector<int> sockets_;
    std::uint16_t mtu_;
    BondDevice device_;  // declared last, to be destroyed before the members
};

}  // namespace posthaste::dataplane
