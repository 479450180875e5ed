// SPDX-License-Identifier: BSD-3-Clause
// Traffic: the kinds of frames that a generator writes, and the headers of each kind.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "routing/base/address.h"
#include "routing/capability/offer.h"
#include "routing/capability/provider.h"
#include "routing/frame/message.h"
#include "routing/identity/credentials.h"

namespace posthaste::tools {

// All senders have the same key, each in its own slot.
inline constexpr routing::SessionKey kSendersKey{
    .bytes = {1, 2, 3}, .rules_version = routing::SessionKey::kFirstRules, .is_secret = true};

// A request goes to a capability, a heartbeat to the router, and the others to agents.
enum class Purpose : std::uint8_t { message, request, reply, report, heartbeat };

// A TLV in the header, besides a tag.
enum class Extension : std::uint8_t { none, trace_context, capability_name, fragment };

struct FrameKind {
    Purpose purpose = Purpose::message;
    unsigned payload = 0;  // bytes after the header and its TLVs
    Extension extension = Extension::none;
    unsigned weight = 1;  // kinds are drawn at random, in proportion to their weights
    std::uint8_t priority = 5;
    bool is_batch = false;    // of messages to a capability, addressed to one provider
    std::string_view text{};  // the payload, which outlives the generator; empty: zeros
};

// As the client libraries send it. It always has a tag.
inline constexpr FrameKind kHeartbeatKind{.purpose = Purpose::heartbeat, .payload = 160};

// Requests, replies and reports in equal parts.
[[nodiscard]] std::vector<FrameKind> request_mix(unsigned payload);

struct Traffic {
    std::vector<FrameKind> kinds = {FrameKind{}};
    bool one_sender = false;        // even if the population has many
    bool between_partners = false;  // replies and reports; else any sender to any receiver
    bool zipf = false;  // senders, receivers and capabilities by Zipf's law; else all alike
    // Of requests.
    routing::Addressing addressing = routing::Addressing::capability_any;
    routing::Strategy strategy = routing::Strategy::sticky;
    routing::OfferKind offered = routing::OfferKind::name;
    std::uint32_t conversations = 0;  // open, each with one capability; 0: each request begins one

    [[nodiscard]] bool has(Purpose purpose) const noexcept;
    [[nodiscard]] bool has_text() const noexcept;
};

// What the ingress port expects of a frame.
struct Link {
    routing::Family family = routing::Family::ipv4;
    std::uint16_t vlan = 0;
    std::uint16_t udp_port = routing::kUdpPortDefault;
    bool relayed = false;            // a fabric port
    bool tags = false;               // on all frames
    bool partial_checksums = false;  // as Linux leaves them on a veth
    bool nic_checksums = false;      // the mbufs say that the NIC has verified them

    // Where the Posthaste header begins.
    [[nodiscard]] constexpr unsigned message_at() const noexcept {
        return 14 + (vlan != 0 ? 4 : 0) + (family == routing::Family::ipv6 ? 40 : 20) + 8;
    }
};

// The headers of one kind of frame, followed by zeros. Ids, UDP checksum, tag and the digits of a
// capability's name are 0.
struct FrameHead {
    static constexpr unsigned kTlvBytesMax = 48;

    alignas(16) std::array<std::uint8_t, 192> bytes{};
    std::uint16_t frame_bytes = 0;
    std::uint16_t tag_at = 0;      // 0: no tag
    std::uint16_t digits_at = 0;   // 0: no name
    std::uint64_t pseudo_sum = 0;  // of the UDP pseudo header
};

[[nodiscard]] FrameHead head_of(const FrameKind& kind, const Traffic& traffic, const Link& link);

}  // namespace posthaste::tools
