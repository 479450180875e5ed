// SPDX-License-Identifier: BSD-3-Clause
// Runs the real gate as a simulated process, without TLS. It handles no signals.
#pragma once

#include <string>

namespace posthaste::sim {

// Both addresses are IP:PORT. Returns the exit status.
int run_gate(const std::string& listen, const std::string& router);

}  // namespace posthaste::sim
