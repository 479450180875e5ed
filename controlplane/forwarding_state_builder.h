// SPDX-License-Identifier: BSD-3-Clause
// Builds the ForwardingState for the lcores from the configuration, the ports and the neighbours
// of a Router. Control thread only.
#pragma once

#include <memory>

#include "controlplane/router.h"
#include "dataplane/burst/forwarding_state.h"

namespace posthaste::controlplane {

[[nodiscard]] std::unique_ptr<const dataplane::ForwardingState> build_forwarding_state(
    const Router& router);

}  // namespace posthaste::controlplane
