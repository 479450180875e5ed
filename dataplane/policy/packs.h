// SPDX-License-Identifier: BSD-3-Clause
// Applies content policies to a batch (pack), a frame that carries several small messages
// (records). Each record gets the verdict that it would get as a single message. Runs on the lcore.
//
// If the sender can retransmit, the whole batch is dropped, and the error lists the positions of
// the rejected records. Only this lets the sender be sure which records have arrived. A batch of a
// pub/sub feed, or one for which routing::is_provider_pack() is true, is dropped whole too, without
// such a list. From other batches, the rejected records are removed.
#pragma once

#include "dataplane/policy/lane_actions.h"

namespace posthaste::dataplane {

// Applies the policies in `among` to a batch frame, whose payload must be PayloadForm::records.
void police_pack(LaneActions& lane, routing::PolicyMask among) noexcept;

}  // namespace posthaste::dataplane
