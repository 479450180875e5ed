// SPDX-License-Identifier: BSD-3-Clause
// check_routers: on a fabric port, verifies the proofs of path tests and replies, and drops the
// frames of other senders than routers. It answers the tests that have a proof.
//
// answer_path_tests: answers the frames with which other routers test the path to this one. Runs on
// the lcore, so a test finds out whether workers receive and send. The control thread has no part
// in it.
//
// note_path_replies: notes the replies to this router's own tests, before they are punted.
#pragma once

#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"
#include "routing/identity/tag_hash.h"

namespace posthaste::dataplane {

// `tx` by port.
void check_routers(Burst& burst,
                   const ForwardingState& forwarding,
                   routing::TagHash& hash,
                   std::span<TxBacklog> tx) noexcept;
void answer_path_tests(Burst& burst, std::span<TxBacklog> tx) noexcept;

void note_path_replies(const Burst& burst, const ForwardingState& forwarding) noexcept;

}  // namespace posthaste::dataplane
