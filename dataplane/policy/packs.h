// SPDX-License-Identifier: BSD-3-Clause
// Applies content policies to a batch (pack): each record gets the verdict that it would get as a
// single message. Runs on the lcore.
//
// If the sender can retransmit, the whole batch is refused with the positions of the rejected
// records: only then can the sender be sure which have arrived. From other batches, the rejected
// records are removed.
#pragma once

#include "dataplane/policy/lane_actions.h"

namespace posthaste::dataplane {

// The lane's payload must be of PayloadForm::records.
void police_pack(LaneActions& lane, routing::PolicyMask among) noexcept;

}  // namespace posthaste::dataplane
