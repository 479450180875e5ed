// SPDX-License-Identifier: BSD-3-Clause
// What the tests of the fast path share: agents with keys, and frames as clients send them.
#pragma once

#include <cstring>

#include "routing/identity/tag_hash.h"
#include "routing/policy/policy_set.h"
#include "tests/support/capability_router.h"

namespace posthaste::test {

[[nodiscard]] inline routing::SessionKey session_of(const routing::AgentId& agent) {
    return {
        .bytes = agent.bytes, .rules_version = routing::SessionKey::kFirstRules, .is_secret = true};
}

// Puts the tag of session_of() the sender in front of the other TLVs.
inline void add_tag(FrameSpec& spec) {
    const std::vector<std::uint8_t> empty = {
        static_cast<std::uint8_t>(routing::Tlv::auth_tag), 8, 0, 0, 0, 0, 0, 0, 0, 0};
    spec.tlvs.insert(spec.tlvs.begin(), empty.begin(), empty.end());
    const FrameBytes frame = build(spec);
    static routing::TagHash hash;
    hash.begin(session_of(spec.source).bytes);
    hash.add(std::span(frame)
                 .first(frame.size() - spec.ethernet_padding)
                 .subspan(message_offset(frame)));
    const std::uint64_t tag = hash.end();
    std::memcpy(&spec.tlvs[routing::kTlvHeadBytes], &tag, sizeof tag);
}

// Drops the payloads that match.
[[nodiscard]] inline std::shared_ptr<const routing::PolicySet> policy_at(
    std::uint16_t port, routing::PolicyDirection direction, const char* expression = "xx") {
    routing::Policy policy;
    policy.name = "x";
    policy.rules.push_back({{expression, {}}, {}});
    policy.ports = {port};
    policy.direction = direction;
    policy.action = routing::PolicyAction::drop;
    auto set = routing::PolicySet::compile(
        {policy}, {.workers = 1, .ports = kPortCount, .database_bytes_max = 1U << 20});
    CHECK(set.has_value());
    return std::move(*set);
}

// While the router serves the shared address, frames for it are those of the port in other tests.
inline void share_address(routing::PortRules& rules, bool served) {
    rules.shared_ip = ip("10.9.0.2");
    if (served) {
        if (rules.ipv6_count > 0) {
            rules.shared_ip6 = rules.ipv6[0];
            rules.shared_mac6 = rules.mac;
        }
        rules.shared_ip = rules.ipv4[0];
        rules.shared_mac = rules.mac;
        rules.mac.bytes[5] ^= 0x80;
    }
}

}  // namespace posthaste::test
