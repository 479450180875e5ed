// SPDX-License-Identifier: BSD-3-Clause
// The stages for path tests, the probes with which routers check their paths to each other. They
// run on the lcore without the control thread, so a test shows whether workers receive and send.
//
// check_routers: on a fabric port, verifies the keyed hashes (proofs) in path tests and replies,
// answers the tests that have a proof, and drops frames that do not come from a router.
// answer_path_tests: answers the remaining path tests from other routers. note_path_replies:
// records the replies to this router's own tests, before they go to the control thread.
#pragma once

#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"
#include "routing/identity/tag_hash.h"

namespace posthaste::dataplane {

// `tx` is indexed by port.
void check_routers(Burst& burst,
                   const ForwardingState& forwarding,
                   routing::TagHash& hash,
                   std::span<TxBacklog> tx) noexcept;
void answer_path_tests(Burst& burst, std::span<TxBacklog> tx) noexcept;

void note_path_replies(const Burst& burst, const ForwardingState& forwarding) noexcept;

}  // namespace posthaste::dataplane
