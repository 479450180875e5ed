// SPDX-License-Identifier: BSD-3-Clause
// The commands, metrics and health checks of all modules. router.cpp has their list.
#pragma once

#include "controlplane/core/catalog.h"

namespace posthaste::controlplane {

[[nodiscard]] const Catalog& catalog();

[[nodiscard]] inline Commands commands() {
    return catalog().commands();
}

}  // namespace posthaste::controlplane
