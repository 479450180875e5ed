// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/verdict.h"

#include <algorithm>

#include "tools/ctl/settings.h"

namespace posthaste::tools {

using controlplane::Json;

namespace {

constexpr int kReloadMs = 120'000;  // many rules take a minute to compile

}  // namespace

int exit_code_of_answer(const Json& data) {
    const auto result = data.is_object() ? data.find("result") : data.end();
    if (!data.is_object() || result == data.end() || !result->is_string()) {
        return kExitOk;
    }
    if (*result == "unanswered") {
        return kExitUnanswered;
    }
    const bool failed = *result == "different" || *result == "incomplete" || *result == "partial" ||
                        *result == "compiling" || *result == "refused" || *result == "redirected" ||
                        *result == "depends";
    return failed ? kExitFailed : kExitOk;
}

bool is_check(std::span<const std::string> words) {
    return words.size() >= 2 && words[0] == "cluster" && words[1] == "check";
}

int patience_ms(std::span<const std::string> words, int timeout_ms) {
    // To remove the agents of a port takes some seconds for each million.
    const bool clears_port = words.size() >= 3 && words[0] == "agent" && words[1] == "remove" &&
                             words[2].starts_with("--port");
    if (clears_port || (!words.empty() && (words[0] == "reload" || words[0] == "drain"))) {
        return std::max(timeout_ms, kReloadMs);
    }
    const bool asks = words.size() >= 2 && words[0] == "cluster";
    return asks ? std::max(timeout_ms, controlplane::kOngoingMsMax + 1'000) : timeout_ms;
}

bool is_endless(std::span<const std::string> words) {
    return !words.empty() && words[0] == "events" &&
           std::ranges::none_of(words, [](const std::string& word) {
               return word == "--count" || word.starts_with("--count=");
           });
}

}  // namespace posthaste::tools
