// SPDX-License-Identifier: BSD-3-Clause
// SocketCheck: the register with the flag new_socket that awaits the router's response. Pure.
//
// The router refuses that register if it has another id at the socket's address. A second id of the
// same connection would look like a previous owner, so its register waits for the response.
#pragma once

#include <vector>

#include "tools/daemon/events.h"
#include "tools/gate/frames.h"

namespace posthaste::gate {

class SocketCheck {
  public:
    // A router takes up to 1.5 s to respond to a register for an id that is in use.
    static constexpr std::chrono::seconds kPatience{2};
    static constexpr std::size_t kHeldBytesMax = 16 << 10;

    // Whether this register of the client must wait.
    [[nodiscard]] bool blocks(FrameBytes request, link::Time now);
    // Keeps a blocked register. False: there is no room, and the client must retransmit it.
    [[nodiscard]] bool hold(FrameBytes request);
    // The gate sends this register with the flag.
    void begin(FrameBytes request, link::Time now);

    // Whether this error `conflict` refuses the pending register, or an earlier attempt of it.
    [[nodiscard]] bool is_refused_by(FrameBytes conflict) const;
    // Ends the check if this frame of the router responds to the pending register.
    void follow(FrameBytes response);

    void end() { pending_ = std::vector<std::uint8_t>(); }

    // Empty if no check is in progress.
    [[nodiscard]] std::span<std::uint8_t> pending() { return pending_; }

    // The held registers, as consecutive frames, once the check has ended.
    [[nodiscard]] std::vector<std::uint8_t> release();

  private:
    std::vector<std::uint8_t> pending_;
    link::Time began_at_{};
    std::vector<std::uint8_t> held_;
};

}  // namespace posthaste::gate
