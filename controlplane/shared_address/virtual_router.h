// SPDX-License-Identifier: BSD-3-Clause
// VirtualRouter: decides whether this router serves an address that it shares with others.
//
// The state machine of VRRP version 3 (RFC 5798, section 6), without socket, clock or thread:
//
//   initialize --start()--> backup --no advertisement for master_down_ms()--> master
//   initialize --start(), the address is the router's own--> master
//   master --advertisement of a higher priority--> backup
//
// A router that is not able has the lowest priority. Backups take over from a master with that
// priority as from one that leaves, also without preemption.
//
// After each call, take_orders() tells what to send.
#pragma once

#include <cstdint>
#include <optional>

#include "routing/base/address.h"

namespace posthaste::controlplane {

inline constexpr std::uint8_t kOwnerPriority = 255;  // the shared address is the router's own
inline constexpr std::uint8_t kLeavingPriority = 0;  // the master gives the address up
// Of a router that serves the address only if no other one does.
inline constexpr std::uint8_t kLastResortPriority = 1;

// How well this router can serve agents. The owner of an address serves it in any case.
enum class Fitness : std::uint8_t {
    able,
    keeps,   // a master stays as it is; a backup is the last resort
    yields,  // it is the last resort
};

enum class VirtualRouterState : std::uint8_t { initialize, backup, master };

struct VirtualRouterOptions {
    std::uint8_t priority = 100;
    std::uint32_t interval_ms = 250;  // between advertisements
    bool preempt = true;              // take over from a master with a lower priority
    routing::IpAddress own;           // address of the port; the higher one wins a tie

    friend bool operator==(const VirtualRouterOptions&, const VirtualRouterOptions&) = default;
};

// What an advertisement says about the router that sent it.
struct HeardRouter {
    routing::IpAddress ip;
    std::uint8_t priority = 0;
    std::uint32_t interval_ms = 0;
    routing::Mac mac{};

    friend bool operator==(const HeardRouter&, const HeardRouter&) = default;
};

struct VirtualRouterOrders {
    std::optional<std::uint8_t> advertise;  // send an advertisement with this priority
    bool announce = false;                  // then announce the MAC address of the shared address
};

class VirtualRouter {
  public:
    explicit VirtualRouter(const VirtualRouterOptions& options) : options_(options) {}

    // The port has a link. In any other state than initialize it does nothing.
    void start(std::uint64_t now_ms);
    // The link is gone, or the router ends. A master gives the address up.
    void stop();
    void receive(const HeardRouter& other, std::uint64_t now_ms);
    // Call it at least once per interval. If calls were further apart, this router was paused, and
    // what it did not hear meanwhile says nothing about the master.
    void advance(std::uint64_t now_ms);
    // The state stays. An owner becomes master at the next advance().
    void set_options(const VirtualRouterOptions& options);
    void set_fitness(Fitness fitness, std::uint64_t now_ms);
    // A master tells switches and hosts again where the address is.
    void announce_again(std::uint64_t now_ms);

    [[nodiscard]] VirtualRouterOrders take_orders();

    // The one that it advertises now.
    [[nodiscard]] std::uint8_t priority() const noexcept;

    [[nodiscard]] VirtualRouterState state() const noexcept { return state_; }

    [[nodiscard]] const VirtualRouterOptions& options() const noexcept { return options_; }

    // The master as a backup has heard it last.
    [[nodiscard]] const std::optional<HeardRouter>& other_master() const noexcept {
        return other_master_;
    }

    // Skew_Time and Master_Down_Interval of the RFC, for the interval of the present master. A last
    // resort waits one interval more, so that it comes after all able routers.
    [[nodiscard]] std::uint64_t skew_ms() const noexcept;
    [[nodiscard]] std::uint64_t master_down_ms() const noexcept;

  private:
    [[nodiscard]] bool is_last_resort() const noexcept {
        return options_.priority != kOwnerPriority &&
               (fitness_ == Fitness::yields || (fitness_ == Fitness::keeps && !has_kept_));
    }

    void become_master(std::uint64_t now_ms);
    void become_backup(const HeardRouter* master, std::uint64_t now_ms);
    void advertise(std::uint64_t now_ms);
    void note_link_failure();
    [[nodiscard]] bool yields_to(const HeardRouter& other) const noexcept;

    VirtualRouterOptions options_;
    VirtualRouterState state_ = VirtualRouterState::initialize;
    Fitness fitness_ = Fitness::able;
    bool has_kept_ = false;  // it has been master with its full priority since it was able
    std::uint32_t master_interval_ms_ = 0;  // Master_Adver_Interval
    std::uint64_t due_ms_ = 0;              // Adver_Timer of a master, else Master_Down_Timer
    std::uint64_t advanced_ms_ = 0;
    std::uint64_t stable_at_ms_ = 0;  // a link failure before then is a flap
    bool is_flapping_ = false;
    std::optional<HeardRouter> other_master_;
    VirtualRouterOrders orders_;
};

}  // namespace posthaste::controlplane
