// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/cluster_check.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>
#include <thread>

#include "tools/ctl/render.h"
#include "tools/ctl/verdict.h"

namespace posthaste::tools {

namespace {

constexpr std::chrono::milliseconds kCheckPause{200};

// Removes --wait from the words. nullopt: its value is no number of seconds.
std::optional<std::chrono::seconds> take_wait(std::vector<std::string>& words) {
    constexpr std::string_view kJoined = "--wait=";
    const auto option = std::ranges::find_if(words, [kJoined](const std::string& word) {
        return word == "--wait" || word.starts_with(kJoined);
    });
    if (option == words.end()) {
        return std::chrono::seconds(0);
    }
    const bool is_apart = *option == "--wait";
    if (is_apart && option + 1 == words.end()) {
        return std::nullopt;
    }
    const std::string value = is_apart ? option[1] : option->substr(kJoined.size());
    words.erase(option, option + (is_apart ? 2 : 1));
    std::uint32_t seconds = 0;
    const char* const end = value.data() + value.size();
    const auto read = std::from_chars(value.data(), end, seconds);
    return read.ec == std::errc{} && read.ptr == end ? std::optional(std::chrono::seconds(seconds))
                                                     : std::nullopt;
}

struct Attempt {
    Result result;
    bool is_final = false;  // waiting cannot change it
};

Attempt attempt_check(RouterClient& router,
                      const std::vector<std::string>& words,
                      const Settings& settings) {
    const auto answer = router.ask(words, patience_ms(words, settings.timeout_ms));
    if (!answer) {
        return {failure_of(answer, settings), router.is_denied()};
    }
    if (!(*answer)["ok"].get<bool>()) {
        Result refusal = failure_of(answer, settings);
        const bool is_busy = refusal.exit_code == kExitUnreachable;
        refusal.exit_code = kExitUnanswered;
        return {std::move(refusal), !is_busy};
    }
    const Json& data = (*answer)["data"];
    const int exit_code = exit_code_of_answer(data);
    return {{exit_code,
             settings.json ? json_text(data, settings) : render({}, data, settings.wide),
             {}},
            exit_code == kExitOk};
}

}  // namespace

Result run_cluster_check(RouterClient& router,
                         std::vector<std::string> words,
                         const Settings& settings) {
    const auto wait = take_wait(words);
    if (!wait) {
        return failure(settings,
                       kExitUsage,
                       controlplane::code::usage,
                       "--wait needs a whole number of seconds");
    }
    const auto deadline = std::chrono::steady_clock::now() + *wait;
    for (;;) {
        Attempt attempt = attempt_check(router, words, settings);
        if (attempt.is_final || std::chrono::steady_clock::now() >= deadline) {
            return std::move(attempt.result);
        }
        std::this_thread::sleep_for(kCheckPause);
    }
}

}  // namespace posthaste::tools
