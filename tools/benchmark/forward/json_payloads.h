// SPDX-License-Identifier: BSD-3-Clause
// Payloads for the scenarios whose cost depends on the content: JSON-RPC calls with English words.
#pragma once

#include <span>
#include <string>

namespace posthaste::tools {

// The same 64 in every run. Their sizes are evenly spaced from 200 to 1,400 bytes.
[[nodiscard]] std::span<const std::string> json_payloads();

// For each of them a batch, as the client libraries make it: 13 records of 95 bytes of such text.
[[nodiscard]] std::span<const std::string> json_batches();

}  // namespace posthaste::tools
