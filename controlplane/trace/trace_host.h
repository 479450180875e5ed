// SPDX-License-Identifier: BSD-3-Clause
// TraceHost: what traces and captures need of the router. Tests have one without ports and sockets.
// Control thread only; every call returns at once.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "dataplane/burst/access_note.h"
#include "routing/base/agent_id.h"

namespace posthaste::dataplane {
struct FrameRecord;
}

namespace posthaste::routing {
struct RateLimits;
}

namespace posthaste::controlplane {

class TraceHost {
  public:
    // The name of another router, and a datagram from it or for it.
    using Message = std::pair<std::string, std::string>;

    TraceHost() = default;
    TraceHost(const TraceHost&) = delete;
    TraceHost& operator=(const TraceHost&) = delete;
    virtual ~TraceHost() = default;

    [[nodiscard]] virtual std::string name() const = 0;
    [[nodiscard]] virtual unsigned workers() const = 0;
    [[nodiscard]] virtual std::uint16_t largest_mtu() const = 0;
    [[nodiscard]] virtual std::vector<std::string> ports() const = 0;
    // By the number in a Fib entry.
    [[nodiscard]] virtual std::string router_name(std::uint16_t router) const = 0;
    // Empty: no agent of the cluster offers a capability of this id.
    [[nodiscard]] virtual std::string capability_name(const routing::AgentId& id) const = 0;

    // What an access rule has said of a frame, with the rule's line.
    [[nodiscard]] virtual std::string access_text(const dataplane::AccessNote& /*note*/) const {
        return {};
    }

    // The rule of a content policy that a frame has matched, with its line.
    [[nodiscard]] virtual std::string policy_text(const dataplane::FrameRecord& /*record*/) const {
        return {};
    }

    // Null: there are none.
    [[nodiscard]] virtual const routing::RateLimits* rate_limits() const { return nullptr; }

    [[nodiscard]] virtual std::uint64_t now_ms() const = 0;
    [[nodiscard]] virtual std::uint64_t nanoseconds(std::uint64_t cycles) const = 0;
    // When the frame was recorded, in nanoseconds since 1970.
    [[nodiscard]] virtual std::uint64_t time_of(const dataplane::FrameRecord& record) const = 0;

    // The other routers of the cluster that are alive.
    [[nodiscard]] virtual std::vector<std::string> peers() const = 0;
    virtual void send(const Message& message) = 0;
    [[nodiscard]] virtual std::vector<Message> receive() = 0;
};

}  // namespace posthaste::controlplane
