// SPDX-License-Identifier: BSD-3-Clause
// The texts that the monitor serves.
#pragma once

#include <ctime>
#include <string>

#include "tools/gate/connection.h"

namespace posthaste::gate {

// In the text format of Prometheus. `expires_at` 0: there is no certificate.
[[nodiscard]] std::string metrics_text(const Common& common, bool is_ready, std::time_t expires_at);
// {"client": ..., "certificate": ..., "source": ..., "agents": [...]}
[[nodiscard]] std::string connection_json(const Connection& connection);

}  // namespace posthaste::gate
