// SPDX-License-Identifier: BSD-3-Clause
// Sources: the ids in whose names one connection may send and receive. Pure.
//
// A router takes all programs of a host for one sender, and the gate may be one host for all its
// clients. So a connection gets an id only when the router has acknowledged its register.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "tools/daemon/events.h"
#include "tools/gate/frames.h"
#include "tools/gate/offers.h"

namespace posthaste::gate {

class Sources {
  public:
    // The connection that has each id now.
    using Owners = std::map<routing::AgentId, Sources*>;

    static constexpr std::size_t kIdsMax = 64;

    explicit Sources(Owners& owners) : owners_(owners) {}

    ~Sources();
    Sources(const Sources&) = delete;
    Sources& operator=(const Sources&) = delete;

    // Whether a whole frame of the client may go to the router.
    [[nodiscard]] bool allows(std::span<const std::uint8_t> frame, link::Time now);
    // Learns from a whole frame of the router. True: its destination is a new id of the connection.
    [[nodiscard]] bool follow(std::span<const std::uint8_t> frame, link::Time now);

    // False: the router's message is for an earlier owner of the connection's UDP port.
    [[nodiscard]] bool receives(FrameBytes message) const;

    [[nodiscard]] bool is_owned(const routing::AgentId& id) const { return owners_.contains(id); }

    [[nodiscard]] bool owns(const routing::AgentId& id) const {
        const auto found = sources_.find(id);
        return found != sources_.end() && found->second.is_owned;
    }

    [[nodiscard]] bool has_registered() const { return has_registered_; }

    [[nodiscard]] std::vector<routing::AgentId> owned() const;
    // Also the ids whose register the router may have accepted without an ACK so far.
    [[nodiscard]] std::vector<routing::AgentId> requested() const;

  private:
    struct Source {
        bool has_key = false;  // in its last register
        bool is_owned = false;
        bool was_owned = false;
        link::Duration lease{};
        link::Time renewed_at{};
    };

    [[nodiscard]] bool allows_register(std::span<const std::uint8_t> frame, link::Time now);

    Owners& owners_;
    std::map<routing::AgentId, Source> sources_;  // for which it has sent a register
    Offers offers_;
    bool has_registered_ = false;
};

}  // namespace posthaste::gate
