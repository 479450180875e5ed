// SPDX-License-Identifier: BSD-3-Clause
// CheckResult: one line of the report.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace posthaste::controlplane::selftest {

enum class Verdict : std::uint8_t { ok, skipped, warning, failed };

struct CheckResult {
    Verdict verdict = Verdict::ok;
    std::string text;    // what was seen, and its cause
    std::string cure{};  // for a warning or a failure
    std::vector<std::pair<std::string, std::uint64_t>> figures{};
};

// Hears of each check when it begins, so that a crash or a hang can be placed.
struct Progress {
    // `subject` is a port, or a direction: "agents > routers".
    std::function<void(const std::string& check, const std::string& subject)> begin;
    // Of the check that has begun last.
    std::function<void(const CheckResult& result)> result;
};

}  // namespace posthaste::controlplane::selftest
