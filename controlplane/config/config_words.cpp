// SPDX-License-Identifier: BSD-3-Clause
// Reads and writes the values that are one of several words; see config_values.h.
#include <algorithm>
#include <array>

#include "controlplane/config/config_values.h"
#include "controlplane/config/saved_text.h"

namespace posthaste::controlplane {

namespace {

using dataplane::Role;
using dataplane::SourceCheck;
using routing::PolicyAction;
using routing::PolicyDirection;

constexpr std::array<std::string_view, 5> kLogLevels = {
    "error", "warning", "notice", "info", "debug"};
constexpr std::array<std::string_view, 2> kRoles = {"edge", "fabric"};
constexpr std::array<std::string_view, 4> kProfiles = {"lan", "wan", "local", "fast"};
constexpr std::array<std::string_view, 4> kSourceChecks = {"strict", "port", "off", "tag"};
constexpr std::array<std::string_view, 4> kMessagePriorities = {
    "low", "normal", "high", "critical"};
constexpr std::array<std::string_view, 3> kBondModes = {"none", "lacp", "active-backup"};
constexpr std::array<std::string_view, 2> kLacpRates = {"fast", "slow"};
constexpr std::array<std::string_view, 3> kIdentityModes = {"open", "token", "key"};
constexpr std::array<std::string_view, 4> kPolicyActions = {"count", "drop", "mirror", "redirect"};
constexpr std::array<std::string_view, 2> kPolicyDirections = {"in", "out"};

template <typename T, std::size_t count>
Why read_word(std::string_view text, const std::array<std::string_view, count>& words, T& out) {
    const auto found = std::find(words.begin(), words.end(), lower_case(text));
    if (found == words.end()) {
        return "unknown value";
    }
    out = static_cast<T>(found - words.begin());
    return {};
}

template <typename T, std::size_t count>
std::string word_of(T value, const std::array<std::string_view, count>& words) {
    return std::string(words[static_cast<std::size_t>(value)]);
}

}  // namespace

Why read_value(const KeyRow& /*key*/, std::string_view text, LogLevel& out) {
    return read_word(text, kLogLevels, out);
}

Why read_value(const KeyRow& /*key*/, std::string_view text, Role& out) {
    return read_word(text, kRoles, out);
}

Why read_value(const KeyRow& /*key*/, std::string_view text, ClusterProfile& out) {
    return read_word(text, kProfiles, out);
}

Why read_value(const KeyRow& /*key*/, std::string_view text, SourceCheck& out) {
    return read_word(text, kSourceChecks, out);
}

Why read_value(const KeyRow& /*key*/, std::string_view text, MessagePriority& out) {
    return read_word(text, kMessagePriorities, out);
}

Why read_value(const KeyRow& /*key*/, std::string_view text, BondMode& out) {
    return read_word(text, kBondModes, out);
}

Why read_value(const KeyRow& /*key*/, std::string_view text, LacpRate& out) {
    return read_word(text, kLacpRates, out);
}

Why read_value(const KeyRow& /*key*/, std::string_view text, dataplane::NicSpeed& out) {
    return read_word(text, dataplane::kNicSpeedNames, out);
}

Why read_value(const KeyRow& /*key*/, std::string_view text, dataplane::Fec& out) {
    return read_word(text, dataplane::kFecNames, out);
}

Why read_value(const KeyRow& /*key*/, std::string_view text, IdentityMode& out) {
    return read_word(text, kIdentityModes, out);
}

Why read_value(const KeyRow& /*key*/, std::string_view text, PolicyAction& out) {
    return read_word(text, kPolicyActions, out);
}

Why read_value(const KeyRow& /*key*/, std::string_view text, PolicyDirection& out) {
    return read_word(text, kPolicyDirections, out);
}

std::string write_value(LogLevel value) {
    return word_of(value, kLogLevels);
}

std::string write_value(Role value) {
    return word_of(value, kRoles);
}

std::string write_value(ClusterProfile value) {
    return word_of(value, kProfiles);
}

std::string write_value(SourceCheck value) {
    return word_of(value, kSourceChecks);
}

std::string write_value(MessagePriority value) {
    return word_of(value, kMessagePriorities);
}

std::string write_value(BondMode value) {
    return word_of(value, kBondModes);
}

std::string write_value(LacpRate value) {
    return word_of(value, kLacpRates);
}

std::string write_value(dataplane::NicSpeed value) {
    return word_of(value, dataplane::kNicSpeedNames);
}

std::string write_value(dataplane::Fec value) {
    return word_of(value, dataplane::kFecNames);
}

std::string write_value(IdentityMode value) {
    return word_of(value, kIdentityModes);
}

std::string write_value(PolicyAction value) {
    return word_of(value, kPolicyActions);
}

std::string write_value(PolicyDirection value) {
    return word_of(value, kPolicyDirections);
}

std::string_view to_text(LogLevel level) {
    return kLogLevels[static_cast<std::size_t>(level)];
}

std::optional<LogLevel> log_level_from_text(std::string_view text) {
    LogLevel level{};
    if (!read_word(text, kLogLevels, level).empty()) {
        return std::nullopt;
    }
    return level;
}

}  // namespace posthaste::controlplane
