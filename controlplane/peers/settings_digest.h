// SPDX-License-Identifier: BSD-3-Clause
// SettingsDigest: a hash of each key that all routers should enforce alike. The configuration table
// marks these keys. Pure.
//
// The order of sections and list items does not count, and neither do the names of ports and files.
// Secrets are not included; see tenant_digest.h.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "controlplane/config/advice.h"
#include "controlplane/config/config_table.h"
#include "routing/policy/policy.h"

namespace posthaste::controlplane {

// By setting_id(). A key is missing if the router's release lacks it, if the router ignores its
// differences, or if it is a port's key and the router has no edge port.
using SettingsDigest = std::map<std::uint16_t, std::uint32_t>;

// It depends only on the names of the section and the key, so it is the same in every release. The
// empty key stands for the names of the sections.
[[nodiscard]] std::uint16_t setting_id(SectionKind section, std::string_view key);

// `policies` are those that were built from `config`, with the contents of their rule files.
[[nodiscard]] SettingsDigest settings_of(const Config& config,
                                         std::span<const routing::Policy> policies);

// One number for all keys. It is never 0.
[[nodiscard]] std::uint64_t checksum_of(const SettingsDigest& settings);

struct PeerSettings {
    const std::string& router;
    const SettingsDigest& settings;
};

// One item for each key that both this router and a peer have, with different values.
[[nodiscard]] std::vector<Advice> advice_on_differences(const SettingsDigest& own,
                                                        std::span<const PeerSettings> peers);

}  // namespace posthaste::controlplane
