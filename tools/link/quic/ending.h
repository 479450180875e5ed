// SPDX-License-Identifier: BSD-3-Clause
// Ending: why a connection has ended, for programs and for people.
#pragma once

#include <posthaste.h>

#include <cstdint>
#include <optional>
#include <string>

#include "tools/link/base/protocol.h"

namespace posthaste::link {

struct Ending {
    Code code = Code::silent;
    // Cause and cure. "It" is the peer.
    std::string text{};
    // Another try would end in the same way.
    bool is_final = false;

    // The peer has closed the connection or a stream with this code.
    [[nodiscard]] static Ending by_peer(Code code, const std::string& own_id);
    [[nodiscard]] static Ending by_refusal(const ph_refusal& refusal);
    [[nodiscard]] static Ending by_silence(const std::optional<ph_refusal>& refusal);
    [[nodiscard]] static Ending by_unfinished_handshake();
    [[nodiscard]] static Ending by_wrong_key();
};

// Cause and cure of an error with which a router has refused a frame.
[[nodiscard]] std::string refusal_text(ph_error error);
// The same for the code with which a provider has refused a stream.
[[nodiscard]] std::string refusal_text(Code code);

}  // namespace posthaste::link
