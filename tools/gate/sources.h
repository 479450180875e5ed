// SPDX-License-Identifier: BSD-3-Clause
// Sources: the ids in whose names one connection may send. Pure.
//
// A router takes all programs of a host for one sender, and the gate may be one host for all its
// clients. So a connection gets an id only when the router has acknowledged its register.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "routing/frame/message.h"
#include "tools/daemon/events.h"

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

    [[nodiscard]] bool is_owned(const routing::AgentId& id) const { return owners_.contains(id); }

    [[nodiscard]] bool has_registered() const { return has_registered_; }

    [[nodiscard]] std::vector<routing::AgentId> owned() const;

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
    bool has_registered_ = false;
};

[[nodiscard]] inline const routing::WireHeader& header_of(std::span<const std::uint8_t> frame) {
    return *reinterpret_cast<const routing::WireHeader*>(frame.data());
}

[[nodiscard]] inline routing::Type type_of(std::span<const std::uint8_t> frame) {
    return static_cast<routing::Type>(header_of(frame).type);
}

// As its header says.
[[nodiscard]] inline std::size_t length_of(std::span<const std::uint8_t> frame) {
    return header_of(frame).header_bytes() + header_of(frame).payload_length;
}

}  // namespace posthaste::gate
