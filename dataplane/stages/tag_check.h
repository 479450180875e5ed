// SPDX-License-Identifier: BSD-3-Clause
// check_tags: drops heartbeats and messages that lack a valid authentication tag.
#pragma once

#include <bit>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "routing/frame/outer_layout.h"
#include "routing/identity/session_keys.h"
#include "routing/identity/tag_hash.h"

namespace posthaste::dataplane {

enum class TagDemand : std::uint8_t { none, verify, refused };

// Decides whether a frame's authentication tag is unnecessary (none), must be verified (verify), or
// is missing or unusable (refused). The frame is a heartbeat, or a message from a port that
// requires tags. `key` is the sender's session key. The TLVs must follow `header` in memory.
[[nodiscard]] inline TagDemand tag_demand(const routing::WireHeader& header,
                                          const routing::SessionKey& key,
                                          bool port_wants_keys) noexcept {
    bool usable = key.is_secret;
    if (header.type == static_cast<std::uint8_t>(routing::Type::heartbeat)) {
        if (key.rules_version == routing::SessionKey::kNone && !port_wants_keys) {
            return TagDemand::none;
        }
        usable = key.rules_version >= routing::SessionKey::kFirstRules &&
                 header.message >= key.last_message;
    }
    const auto* const tag = reinterpret_cast<const std::uint8_t*>(&header) + routing::kAuthTagAt;
    const bool has_tag = header.header_bytes() > routing::kHeaderBytesMin &&
                         tag[-2] == static_cast<std::uint8_t>(routing::Tlv::auth_tag) &&
                         tag[-1] == routing::kAuthTagBytes;
    return usable && has_tag ? TagDemand::verify : TagDemand::refused;
}

// Whether the heartbeat at `message` comes from a different UDP port than its agent registered.
// Messages for the agent still go to the registered port.
[[nodiscard]] inline bool has_new_udp_port(const std::uint8_t* message,
                                           const routing::SessionKey& key) noexcept {
    namespace outer = routing::outer;
    return key.udp_port != 0 &&
           key.udp_port != std::byteswap(outer::load<std::uint16_t>(message - outer::kUdpBytes));
}

// Heartbeats need a tag if the agent has a key or the port demands one. Messages need a tag on
// ports with SourceCheck::tag. Call it after source_check(), which leaves only local senders. A
// heartbeat from a new UDP port is refused if its tag is valid, so that the agent registers from
// there. With an invalid tag, such a heartbeat may come from another process, and is punted.
void check_tags(Burst& burst,
                const ForwardingState& forwarding,
                const routing::SessionKeys& keys,
                routing::TagHash& hash) noexcept;

}  // namespace posthaste::dataplane
