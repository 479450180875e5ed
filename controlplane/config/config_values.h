// SPDX-License-Identifier: BSD-3-Clause
// Reads and writes one value of each type.
//
// read_value() returns the error and then leaves `out` unchanged. The caller adds the allowed
// values from the table. write_value() is its inverse; an empty text means "not set".
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/config/config_table.h"
#include "routing/base/address.h"

namespace posthaste::controlplane {

using Why = std::string;  // the error; empty: the value is valid

[[nodiscard]] Why read_number(const KeyRow& key, std::string_view text, std::int64_t& out);

template <typename T>

requires(std::numeric_limits<T>::is_integer && !std::is_same_v<T, bool>) [[nodiscard]] Why
    read_value(const KeyRow& key, std::string_view text, T& out) {
    std::int64_t number = 0;
    Why why = read_number(key, text, number);
    if (why.empty()) {
        out = static_cast<T>(number);
    }
    return why;
}

// "auto" gives nullopt.
[[nodiscard]] Why read_value(const KeyRow& key,
                             std::string_view text,
                             std::optional<std::uint32_t>& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, bool& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, std::string& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, LogLevel& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, dataplane::Role& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, ClusterProfile& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, BondMode& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, LacpRate& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, dataplane::NicSpeed& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, dataplane::Fec& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, IdentityMode& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, MessagePriority& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, dataplane::SourceCheck& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, routing::PolicyAction& out);
[[nodiscard]] Why read_value(const KeyRow& key,
                             std::string_view text,
                             routing::PolicyDirection& out);
[[nodiscard]] Why read_value(const KeyRow& key,
                             std::string_view text,
                             routing::ExpressionFlags& out);
[[nodiscard]] Why read_value(const KeyRow& key,
                             std::string_view text,
                             std::optional<routing::Mac>& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, routing::IpAddress& out);
[[nodiscard]] Why read_value(const KeyRow& key,
                             std::string_view text,
                             std::optional<routing::IpAddress>& out);
[[nodiscard]] Why read_value(const KeyRow& key,
                             std::string_view text,
                             std::vector<routing::Prefix>& out);
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, std::vector<unsigned>& out);
[[nodiscard]] Why read_value(const KeyRow& key,
                             std::string_view text,
                             std::vector<std::string>& out);

template <typename T>

requires(std::numeric_limits<T>::is_integer && !std::is_same_v<T, bool>) [[nodiscard]] std::string
    write_value(T value) {
    return std::to_string(value);
}

[[nodiscard]] std::string write_value(std::optional<std::uint32_t> value);
[[nodiscard]] std::string write_value(bool value);
[[nodiscard]] std::string write_value(const std::string& value);
[[nodiscard]] std::string write_value(LogLevel value);
[[nodiscard]] std::string write_value(dataplane::Role value);
[[nodiscard]] std::string write_value(ClusterProfile value);
[[nodiscard]] std::string write_value(BondMode value);
[[nodiscard]] std::string write_value(LacpRate value);
[[nodiscard]] std::string write_value(dataplane::NicSpeed value);
[[nodiscard]] std::string write_value(dataplane::Fec value);
[[nodiscard]] std::string write_value(IdentityMode value);
[[nodiscard]] std::string write_value(MessagePriority value);
[[nodiscard]] std::string write_value(dataplane::SourceCheck value);
[[nodiscard]] std::string write_value(routing::PolicyAction value);
[[nodiscard]] std::string write_value(routing::PolicyDirection value);
[[nodiscard]] std::string write_value(const routing::ExpressionFlags& value);
[[nodiscard]] std::string write_value(const std::optional<routing::Mac>& value);
[[nodiscard]] std::string write_value(const routing::IpAddress& value);
[[nodiscard]] std::string write_value(const std::optional<routing::IpAddress>& value);
[[nodiscard]] std::string write_value(const std::vector<routing::Prefix>& value);
[[nodiscard]] std::string write_value(const std::vector<unsigned>& value);
[[nodiscard]] std::string write_value(const std::vector<std::string>& value);

// In ip_routes.cpp.
[[nodiscard]] Why read_value(const KeyRow& key, std::string_view text, std::vector<IpRoute>& out);
[[nodiscard]] Why read_value(const KeyRow& key,
                             std::string_view text,
                             std::vector<routing::IpAddress>& out);
[[nodiscard]] std::string write_value(const std::vector<IpRoute>& value);
[[nodiscard]] std::string write_value(const std::vector<routing::IpAddress>& value);

// [A-Za-z0-9.-]: name of a cluster member.
[[nodiscard]] bool is_node_name(std::string_view name);
// Each character that a node name cannot have becomes '-'.
[[nodiscard]] std::string node_name_of_host(std::string host);

// [a-z0-9_-], 1 to 32 bytes: names of ports and routers.
[[nodiscard]] bool is_legal_name(std::string_view name);
inline constexpr std::string_view kLegalName = "1 to 32 characters of a-z, 0-9, '_' and '-'";

}  // namespace posthaste::controlplane
