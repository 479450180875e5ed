// SPDX-License-Identifier: BSD-3-Clause
// Registrations: limits the agents that one client address has at the router. Pure.
//
// A registration outlives its connection, and a client need not wait for the router's response. So
// an id counts from its first register until the router refuses it, acknowledges its deregister, or
// must have let its lease expire.
#pragma once

#include <map>
#include <set>

#include "tools/daemon/events.h"
#include "tools/gate/addresses.h"
#include "tools/gate/frames.h"

namespace posthaste::gate {

class Registrations {
  public:
    static constexpr std::size_t kCapacity = 250'000;

    // With a limit of 0, it allows everything and tracks nothing.
    explicit Registrations(std::size_t per_address_max, std::size_t capacity = kCapacity)
        : per_address_max_(per_address_max), capacity_(capacity) {}

    // For each control frame to the router. False: it is a register above the limit.
    [[nodiscard]] bool allows(const IpAddress& holder, FrameBytes request, link::Time now);
    // The router has acknowledged a request. Omit the deregister of an agent that has moved away.
    void acknowledged(const IpAddress& holder, FrameBytes ack, link::Time now);
    // The router has responded to one register with an error or a cookie.
    void refused(const IpAddress& holder, const routing::AgentId& id);
    void expire(link::Time now);

    [[nodiscard]] std::size_t size() const { return entries_.size(); }

    [[nodiscard]] std::uint64_t evictions() const { return evictions_; }

  private:
    using Key = std::pair<routing::AgentId, IpAddress>;

    enum class Phase : std::uint8_t {
        requested,
        registered,
        leaving,
        returning,  // a register has followed the deregister
    };

    struct Entry {
        Phase phase = Phase::requested;
        bool has_varied = false;  // its registers have asked for different leases
        std::uint32_t unanswered = 0;
        link::Duration requested{};  // zero: the router's default
        link::Duration lease{};
        link::Time requested_at{};
        link::Time expires_at{};
    };

    using Entries = std::map<Key, Entry>;

    [[nodiscard]] bool allows_register(const Key& key, FrameBytes request, link::Time now);
    [[nodiscard]] link::Duration assumed_lease(link::Duration requested) const;
    Entries::iterator add(const Key& key, link::Duration requested);
    void renew(Entries::iterator entry, link::Time now);
    Entries::iterator remove(Entries::iterator entry);
    void remove_earlier_addresses(Entries::iterator entry);

    std::size_t per_address_max_;
    std::size_t capacity_;
    Entries entries_;
    std::set<std::pair<link::Time, Key>> expiries_;
    std::map<IpAddress, std::size_t> counts_;
    link::Duration longest_lease_{};  // that the router has granted
    std::uint64_t evictions_ = 0;
};

}  // namespace posthaste::gate
