// SPDX-License-Identifier: BSD-3-Clause
// check_tags: drops heartbeats and messages that lack the tag of their sender's session key.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "routing/identity/session_keys.h"
#include "routing/identity/tag_hash.h"

namespace posthaste::dataplane {

// Heartbeats need a tag if the agent has a key or the port demands one. Messages need it on ports
// with SourceCheck::tag. Call it after source_check(), which leaves only senders that are here.
void check_tags(Burst& burst,
                const ForwardingState& forwarding,
                const routing::SessionKeys& keys,
                routing::TagHash& hash) noexcept;

}  // namespace posthaste::dataplane
