// SPDX-License-Identifier: BSD-3-Clause
// The texts that the monitor serves.
#pragma once

#include <string>

#include "tools/gate/connection.h"
#include "tools/gate/validity.h"

namespace posthaste::gate {

// In the text format of Prometheus. `validities` has one entry per kind and name.
[[nodiscard]] std::string metrics_text(const Common& common,
                                       bool is_ready,
                                       const Validities& validities);
// {"client": ..., "certificate": ..., "source": ..., "agents": [...]}
[[nodiscard]] std::string connection_json(const Connection& connection);

}  // namespace posthaste::gate
