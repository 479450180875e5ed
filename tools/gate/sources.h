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
    // Learns from a frame that it receives. True: its destination is a new id of the connection.
    [[nodiscard]] bool follow(std::span<const std::uint8_t> frame, link::Time now);

    // False: the router's frame may be for a previous owner of the socket's address.
    [[nodiscard]] bool receives(FrameBytes frame) const;

    // Whether any other id that the router has at the socket's address belongs to a previous owner.
    // That also holds if the connection has only ever had one id. A NAT may change its address.
    [[nodiscard]] bool checks_socket() const { return owned_ == 0 || !has_had_several_; }

    // The socket is unusable. Each id needs a new `ack` frame.
    void disown();

    [[nodiscard]] bool is_owned(const routing::AgentId& id) const { return owners_.contains(id); }

    [[nodiscard]] bool owns(const routing::AgentId& id) const {
        const auto found = sources_.find(id);
        return found != sources_.end() && found->second.is_owned;
    }

    [[nodiscard]] bool has_registered() const { return has_registered_; }

    [[nodiscard]] std::vector<routing::AgentId> owned() const;

  private:
    struct Source {
        bool has_key = false;  // in its last register
        bool is_owned = false;
        bool was_owned = false;
        std::uint64_t conversation = 0;  // of its last register
        link::Duration lease{};
        link::Time renewed_at{};
    };

    [[nodiscard]] bool allows_register(std::span<const std::uint8_t> frame, link::Time now);

    Owners& owners_;
    std::map<routing::AgentId, Source> sources_;  // for which it has sent a register
    std::size_t owned_ = 0;
    std::pair<routing::AgentId, std::uint64_t> hello_{};  // the last one's source and conversation
    bool has_had_several_ = false;                        // ids at once
    bool has_registered_ = false;
};

}  // namespace posthaste::gate
