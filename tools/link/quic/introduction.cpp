// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/quic/introduction.h"

#include <algorithm>

namespace posthaste::link {

namespace {

constexpr std::size_t kAgeBytes = 5;  // milliseconds: 34 years
constexpr std::size_t kLengthBytes = 2;

void put_number(std::string& text, std::uint64_t number, std::size_t bytes) {
    while (bytes-- > 0) {
        text += static_cast<char>(number >> 8 * bytes);
    }
}

// Returns less at the end of the text.
std::string_view take_bytes(std::string_view& text, std::size_t bytes) {
    const std::string_view taken = text.substr(0, bytes);
    text.remove_prefix(taken.size());
    return taken;
}

std::uint64_t take_number(std::string_view& text, std::size_t bytes) {
    std::uint64_t number = 0;
    for (const char byte : take_bytes(text, bytes)) {
        number = number << 8 | static_cast<std::uint8_t>(byte);
    }
    return number;
}

Id take_id(std::string_view& text) {
    ph_id id{};
    std::ranges::copy(take_bytes(text, sizeof id), id.bytes);
    return id_of(id);
}

}  // namespace

std::string Introduction::to_answer() const {
    std::string text(kAnswer2);
    put_number(text, static_cast<std::uint64_t>(refusal), 1);
    for (const ph_id& id : {for_library(process), for_library(service)}) {
        text.append(std::begin(id.bytes), std::end(id.bytes));
    }
    put_number(text, static_cast<std::uint64_t>(age / 1ms), kAgeBytes);
    for (const Certificate& certificate : chain) {
        put_number(text, certificate.size(), kLengthBytes);
        text.append(certificate.begin(), certificate.end());
    }
    return text;
}

std::optional<Introduction> Introduction::from_answer(std::string_view answer, const Id& from) {
    if (answer == kAnswer) {
        return Introduction{.process = from, .service = from};
    }
    if (take_bytes(answer, kAnswer2.size()) != kAnswer2 ||
        answer.size() < 1 + 2 * sizeof(ph_id) + kAgeBytes) {
        return std::nullopt;
    }
    Introduction told{.refusal = Code{take_number(answer, 1)},
                      .process = take_id(answer),
                      .service = take_id(answer),
                      .age = take_number(answer, kAgeBytes) * 1ms};
    while (!answer.empty() && told.chain.size() < 2) {
        const std::string_view certificate = take_bytes(answer, take_number(answer, kLengthBytes));
        told.chain.emplace_back(certificate.begin(), certificate.end());
    }
    const bool is_own = from == told.service ||
                        (from == told.process && proven_id(told.chain, from) == told.service);
    return is_own ? std::optional(std::move(told)) : std::nullopt;
}

}  // namespace posthaste::link
