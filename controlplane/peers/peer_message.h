// SPDX-License-Identifier: BSD-3-Clause
// The messages of README.md, and their encoding. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "controlplane/cluster/member_health.h"
#include "controlplane/peers/secret_history.h"
#include "controlplane/peers/settings_digest.h"
#include "controlplane/peers/tenant_digest.h"
#include "routing/base/address.h"
#include "routing/base/agent_id.h"

namespace posthaste::controlplane {

inline constexpr char kPeerTopic = 'P';
// Leaves room in a datagram of 1400 bytes for the sender's name, the label and encryption.
inline constexpr std::size_t kPeerMessageBytesMax = 900;
inline constexpr std::size_t kSecretsPerMessage = 16;

struct ReportQuestion {
    std::uint64_t asked_ms = 0;  // by the clock of the router that asks
    bool wants_findings = false;
    // The checksum of the settings that the sender assumes the receiver to have.
    std::uint64_t known_settings = 0;
};

struct PeerReport {
    std::uint64_t asked_ms = 0;  // of the question
    TenantDigest tenants{};
    std::vector<std::uint64_t> served{};  // see group_number()
    std::optional<RouterFindings> findings{};
    std::vector<routing::IpAddress> polled{};  // VRRP masters, as far as they fit
    std::uint64_t settings = 0;                // their checksum
    bool awaits_peers = false;                 // see SecretCheck::is_waiting()
};

// It precedes a report if the question has assumed other settings.
struct SettingsAnswer {
    SettingsDigest settings;
};

struct NameQuestion {
    routing::AgentId agent;
};

struct NameAnswer {
    routing::AgentId agent;
    std::string name;  // empty: it has none, or is not there
};

struct SecretsQuestion {
    std::uint64_t round = 0;
    std::vector<std::uint64_t> ids;  // at most kSecretsPerMessage
};

struct SecretsAnswer {
    std::uint64_t round = 0;        // of the question
    std::vector<SecretNote> notes;  // in its order
};

using PeerMessage = std::variant<ReportQuestion,
                                 PeerReport,
                                 NameQuestion,
                                 NameAnswer,
                                 SettingsAnswer,
                                 SecretsQuestion,
                                 SecretsAnswer>;

// Leaves out the findings that do not fit. Those that fail `cluster check` come first, and advice
// comes last. One item of advice always fits, because --strict depends on it.
[[nodiscard]] std::string encode_peer_message(const PeerMessage& message);
// nullopt: it is malformed, or of an unknown kind.
[[nodiscard]] std::optional<PeerMessage> decode_peer_message(std::string_view text);

}  // namespace posthaste::controlplane
