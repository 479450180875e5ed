// SPDX-License-Identifier: BSD-3-Clause
// The report of a selftest, as JSON and as text. Pure.
//
// Its keys: `outcome`, `versions`, `machine`, `settings`, `ports`, `results` and `log`.
#pragma once

#include <string>
#include <vector>

#include "controlplane/command/protocol.h"
#include "controlplane/selftest/result.h"

namespace posthaste::controlplane::selftest {

// A row of `results`.
[[nodiscard]] Json result_json(const std::string& check,
                               const std::string& subject,
                               const CheckResult& result);

[[nodiscard]] unsigned count_results(const Json& report, Verdict verdict);

// Replaces these texts in all strings of the report.
void hide_secrets(Json& report, const std::vector<std::string>& secrets);

[[nodiscard]] std::string report_text(const Json& report);

}  // namespace posthaste::controlplane::selftest
