// SPDX-License-Identifier: BSD-3-Clause
// Gives each record of a pack the verdict that it would get alone. Runs on the lcore.
//
// A sender that keeps its messages gets the pack back, with the places of the records that are
// stopped: only so can it be sure which of them have arrived. From other packs, these records are
// taken out.
#pragma once

#include "dataplane/policy/lane_actions.h"

namespace posthaste::dataplane {

// For a payload of PayloadForm::records.
void police_pack(LaneActions& lane, routing::PolicyMask among) noexcept;

}  // namespace posthaste::dataplane
