// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/json_payloads.h"

#include <cstdint>
#include <string_view>
#include <vector>

#include "routing/base/mix.h"

namespace posthaste::tools {

namespace {

// Some of them resemble "password", as words of real text do.
constexpr std::string_view kPayloadWords[] = {
    "the",     "of",      "and",      "a",        "to",      "in",       "is",      "for",
    "that",    "with",    "on",       "as",       "it",      "by",       "from",    "this",
    "order",   "invoice", "customer", "search",   "summary", "document", "request", "answer",
    "passage", "words",   "passport", "passes",   "network", "message",  "report",  "forward",
    "Please",  "find",    "every",    "between",  "monthly", "shipping", "address", "payment",
    "status,", "result.", "number",   "2026-11-", "quickly", "language", "image",   "(draft)"};

std::string json_payload(std::size_t bytes) {
    constexpr std::string_view kEnd = "\"}}}";
    std::uint64_t drawn = bytes << 16;
    std::string text = R"({"jsonrpc":"2.0","id":)" + std::to_string(bytes) +
                       R"(,"method":"tools/call","params":{"name":"search","arguments":{)" +
                       R"("session":)" + std::to_string(routing::mix(drawn)) + R"(,"text":")";
    while (text.size() < bytes) {
        text += kPayloadWords[routing::mix(++drawn) % std::size(kPayloadWords)];
        text += ' ';
    }
    text.resize(bytes - kEnd.size());
    return text += kEnd;
}

}  // namespace

std::span<const std::string> json_payloads() {
    static const std::vector<std::string> payloads = [] {
        constexpr std::size_t kCount = 64;
        std::vector<std::string> made;
        for (std::size_t i = 0; i < kCount; ++i) {
            made.push_back(json_payload(200 + 1'200 * i / (kCount - 1)));
        }
        return made;
    }();
    return payloads;
}

std::span<const std::string> json_batches() {
    static const std::vector<std::string> batches = [] {
        constexpr std::size_t kRecords = 13;
        constexpr char kRecordBytes = 95;
        const std::span<const std::string> texts = json_payloads();
        std::vector<std::string> made(texts.size());
        for (std::size_t i = 0; i < made.size() * kRecords; ++i) {
            const std::string& text = texts[i % texts.size()];
            made[i / kRecords] += std::string{0, kRecordBytes} +
                                  text.substr(i * 7 % (text.size() - kRecordBytes), kRecordBytes);
        }
        return made;
    }();
    return batches;
}

}  // namespace posthaste::tools
