// SPDX-License-Identifier: BSD-3-Clause
// The part of `posthaste --check` that says who may register and who may call whom. Pure.
#pragma once

#include <string>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

// Indented lines below headings. Each ends with the settings that decide, including defaults.
[[nodiscard]] std::string access_summary(const Config& config);

}  // namespace posthaste::controlplane
