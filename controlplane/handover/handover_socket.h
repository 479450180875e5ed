// SPDX-License-Identifier: BSD-3-Clause
// The socket RUN_DIR/NAME.next, on which a running router talks to the process that replaces it.
//
// The router sends a stream of sessions (store/session_stream.h). The new process sends single
// bytes.
#pragma once

#include <string>

#include "controlplane/config/config.h"
#include "controlplane/files/descriptor.h"

namespace posthaste::controlplane {

// What the new process says, in this order.
enum class HandoverWord : char {
    send_keys = 'K',      // optional
    send_sessions = 'S',  // optional
    take_over = 'T',
    ready = 'R',  // it forwards
};

[[nodiscard]] std::string handover_path(const Config& config);

// Replaces a socket that a crash has left, so the caller must hold the instance lock. The socket
// does not block. If it is not open, errno tells why.
[[nodiscard]] Descriptor listen_for_handover(const Config& config);
// If it is not open, errno tells why.
[[nodiscard]] Descriptor connect_for_handover(const Config& config);

}  // namespace posthaste::controlplane
