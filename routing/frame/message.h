// SPDX-License-Identifier: BSD-3-Clause
// The Posthaste message header, wire format version 1: 64 fixed bytes, then optional TLVs.
//
// WireHeader is read directly from the frame's bytes (alignment 1, big-endian fields). Reading a
// field checks nothing: parse_frame() in routing/frame/frame.h must have accepted the header.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string_view>

#include "routing/base/agent_id.h"

namespace posthaste::routing {

// A big-endian unsigned integer at any alignment.
template <typename T>
struct BigEndian {
    std::array<std::uint8_t, sizeof(T)> bytes{};

    BigEndian() = default;

    BigEndian(T value) noexcept { store(value); }  // NOLINT(google-explicit-constructor)

    operator T() const noexcept {  // NOLINT(google-explicit-constructor)
        T value;
        std::memcpy(&value, bytes.data(), sizeof value);
        return swap(value);
    }

  private:
    void store(T value) noexcept {
        value = swap(value);
        std::memcpy(bytes.data(), &value, sizeof value);
    }

    static T swap(T value) noexcept {
        static_assert(std::endian::native == std::endian::little);
        return std::byteswap(value);
    }
};

using Be16 = BigEndian<std::uint16_t>;
using Be32 = BigEndian<std::uint32_t>;
using Be64 = BigEndian<std::uint64_t>;

inline constexpr std::uint16_t kMagic = 0x5048;
inline constexpr std::uint8_t kVersion = 1;
inline constexpr std::size_t kHeaderBytesMin = 64;
inline constexpr std::size_t kHeaderBytesMax = 15 * 16;  // length nibble times 16
inline constexpr std::uint16_t kUdpPortDefault = 4747;
inline constexpr std::uint8_t kHopLimitDefault = 8;
inline constexpr std::uint32_t kLifetimeDefaultMs = 30'000;

enum class Type : std::uint8_t {
    message = 1,
    register_agent = 16,
    heartbeat = 17,
    deregister = 18,
    query = 19,
    query_reply = 20,
    ack = 21,
    error = 22,
    hello = 23,
    cookie = 24,
    path_test = 25,   // one router asks another whether its frames arrive
    path_reply = 26,  // the answer
    // A message or an error on its way to the router that passes it on; see detour.h.
    detour_message = 27,
    detour_error = 28,
    stats_report = 29,  // a provider's request counts
};

enum class Addressing : std::uint8_t { agent = 0, capability_any = 1, capability_all = 2 };

inline constexpr std::uint8_t kAddressingMax = 2;
inline constexpr std::uint8_t kStrategyMax = 3;  // sticky, priority, weighted, least-loaded

namespace flag {
inline constexpr std::uint16_t want_error = 1;
inline constexpr std::uint16_t trace = 2;
inline constexpr std::uint16_t relayed = 4;
inline constexpr std::uint16_t redirected = 8;
inline constexpr std::uint16_t fragment = 16;
}  // namespace flag

// An error frame has its code in the performative byte. So it needs no TLV, and is never longer
// than the frame it answers.
enum class ErrorCode : std::uint8_t {
    none = 0,
    unknown_agent = 1,
    unknown_capability = 2,
    no_available_provider = 3,
    hop_limit = 4,
    lifetime = 5,
    malformed = 6,
    unauthorised = 7,
    rate_limited = 8,
    draining = 9,
    overloaded = 10,
    too_large = 11,
    bad_version = 12,
    superseded = 13,  // by a later request of the agent, or by its session at another router
    conflict = 14,    // another agent wants this id; no request has failed
    redirected = 15,  // by a policy: the sender must send the message again
    forbidden = 16,   // by an access rule
};

inline constexpr std::array<std::string_view, 17> kErrorNames = {
    "none",
    "unknown-agent",
    "unknown-capability",
    "no-available-provider",
    "hop-limit",
    "lifetime",
    "malformed",
    "unauthorised",
    "rate-limited",
    "draining",
    "overloaded",
    "too-large",
    "bad-version",
    "superseded",
    "conflict",
    "redirected",
    "forbidden",
};

// TLVs after the fixed header, and in the payload of control frames. Type 0 is padding: it ends the
// list, and the rest is ignored.
enum class Tlv : std::uint8_t {
    pad = 0,
    capability_name = 1,
    fragment = 2,
    trace_context = 3,
    auth_tag = 4,
    error = 5,
    redirect_endpoint = 6,
    datagram_limit = 9,   // u16, in the error too-large: the longest UDP payload that fits
    router_address = 10,  // in a question for a detour: 4 or 16 bytes
    detour_offer = 11,    // in its answer: see path_test.h
    struck = 12,          // in an error: u16 for each record of a pack that a policy stops
    begin_again = 13,     // in an error, empty: the long message must be divided anew
    policy_age = 14,      // u32, in an error: ms since the policies were replaced
    about_agent = 15,     // in a query: the id whose tenant is wanted
    tenant_name = 16,     // in its reply; empty: the agent has none
    path_proof = 17,      // 8 bytes, first in the payload of a path test or its reply
    agent_name = 32,
    lease_ms = 33,     // u32
    agent_state = 34,  // u8: AgentState
    load = 35,         // u16 load per mille, u32 queue depth
    capability = 36,   // u16 priority, u16 weight, then the name
    pattern = 37,      // u8 PatternKind, u16 priority, u16 weight, then the text
    provider = 38,     // in the reply to a query: see wire-format.md
    cursor = 39,       // u32: where the next query continues
    query_flags = 40,  // u8: QueryFlag
    session = 41,      // u32 epoch, u8 flags: 1 multi-homed
    adds = 42,  // empty: the capabilities of this registration are added to those registered before
    // See identity-protocol.md.
    public_key = 43,
    cookie = 44,
    key_share = 45,
    token = 46,
    signature = 47,
    since = 48,  // u32: ms; a query leaves out providers whose router has been out for longer
    router_condition = 49,  // u8: RouterCondition
    heartbeat_ms = 50,      // u32, in an ack: the interval that is enough for an idle agent
    retry_ms = 51,          // u32, in an error: when the sender should ask again
    age_ms = 52,            // u32: of a process with a key; in an error, of the id's holder
    drained = 58,           // empty, in an ack: the agent is not chosen for capabilities
    missing = 62,           // u8, in an error: Missing
    call_age = 63,          // u32, in a query: ms since the call began
    left_out = 75,          // empty, in an error: not all listeners have got the message to all
    removed = 255,          // skipped; replaces a TLV that is no longer valid
};

// State that an agent reports in its registration. A draining agent still receives frames addressed
// to it, but is never chosen for a capability. A stopped agent receives nothing.
enum class AgentState : std::uint8_t { running = 1, draining = 2, stopped = 3 };
inline constexpr std::array<std::string_view, 4> kAgentStateNames = {
    "", "running", "draining", "stopped"};

// What a router can do for agents, as it tells them.
enum class RouterCondition : std::uint8_t {
    well = 0,
    no_moves = 1,  // it delivers, but other routers would not learn that an agent comes or goes
    cut_off = 2,   // it does not deliver to or from the other routers
};

struct WireHeader {
    Be16 magic;
    std::uint8_t version_length;  // version in the high nibble, 16-byte units in the low one
    std::uint8_t type;
    std::uint8_t performative;
    std::uint8_t addressing_strategy;  // addressing in the low nibble
    std::uint8_t priority;             // high nibble
    std::uint8_t hop_limit;
    Be16 flags;
    Be16 payload_length;
    Be32 lifetime_ms;
    AgentId destination;
    AgentId source;
    Be64 conversation;
    Be64 message;

    [[nodiscard]] std::uint8_t version() const noexcept { return version_length >> 4; }

    [[nodiscard]] std::size_t header_bytes() const noexcept {
        return std::size_t{version_length & 0x0fU} * 16;
    }

    [[nodiscard]] std::uint8_t addressing() const noexcept { return addressing_strategy & 0x0f; }

    [[nodiscard]] std::uint8_t strategy() const noexcept { return addressing_strategy >> 4; }

    [[nodiscard]] std::uint8_t priority_level() const noexcept { return priority >> 4; }
};

static_assert(sizeof(WireHeader) == kHeaderBytesMin && alignof(WireHeader) == 1);
static_assert(offsetof(WireHeader, type) == 3);
static_assert(offsetof(WireHeader, hop_limit) == 7);
static_assert(offsetof(WireHeader, flags) == 8);
static_assert(offsetof(WireHeader, payload_length) == 10);
static_assert(offsetof(WireHeader, lifetime_ms) == 12);
static_assert(offsetof(WireHeader, destination) == 16);
static_assert(offsetof(WireHeader, source) == 32);
static_assert(offsetof(WireHeader, conversation) == 48);
static_assert(offsetof(WireHeader, message) == 56);

// Posthaste's UUID namespace, 971377db-e540-595a-9565-2be427ee1e9c: UUIDv5 (RFC 4122, 4.3) of
// "urn:posthaste" in the URL namespace. A capability's id is the UUIDv5 of its name in this
// namespace.
inline constexpr AgentId kNamespace = {{0x97,
                                        0x13,
                                        0x77,
                                        0xdb,
                                        0xe5,
                                        0x40,
                                        0x59,
                                        0x5a,
                                        0x95,
                                        0x65,
                                        0x2b,
                                        0xe4,
                                        0x27,
                                        0xee,
                                        0x1e,
                                        0x9c}};

// Stands for the router that an agent is attached to. It is the destination of control frames, and
// the source of frames that a router originates. UUIDv5 of "router" in kNamespace,
// 0defc982-00ec-5fb1-a4de-2d3136f46670.
inline constexpr AgentId kRouterId = {{0x0d,
                                       0xef,
                                       0xc9,
                                       0x82,
                                       0x00,
                                       0xec,
                                       0x5f,
                                       0xb1,
                                       0xa4,
                                       0xde,
                                       0x2d,
                                       0x31,
                                       0x36,
                                       0xf4,
                                       0x66,
                                       0x70}};

inline constexpr std::size_t kTlvHeadBytes = 2;  // type and length

// Iterates over a TLV list without copying. After the loop, ok() is false if the value of a TLV ran
// past the end.
//
// for (TlvReader tlvs(bytes); tlvs.next();) { use(tlvs.type(), tlvs.value()); }
class TlvReader {
  public:
    explicit TlvReader(std::span<const std::uint8_t> bytes) noexcept : rest_(bytes) {}

    [[nodiscard]] bool next() noexcept {
        if (rest_.empty() || rest_[0] == static_cast<std::uint8_t>(Tlv::pad)) {
            return false;
        }
        if (rest_.size() < kTlvHeadBytes || rest_.size() < kTlvHeadBytes + rest_[1]) {
            ok_ = false;
            return false;
        }
        type_ = rest_[0];
        value_ = rest_.subspan(kTlvHeadBytes, rest_[1]);
        rest_ = rest_.subspan(kTlvHeadBytes + rest_[1]);
        return true;
    }

    [[nodiscard]] std::uint8_t type() const noexcept { return type_; }

    [[nodiscard]] std::span<const std::uint8_t> value() const noexcept { return value_; }

    [[nodiscard]] bool ok() const noexcept { return ok_; }

  private:
    std::span<const std::uint8_t> rest_;
    std::span<const std::uint8_t> value_;
    std::uint8_t type_ = 0;
    bool ok_ = true;
};

// Appends TLVs to the caller's buffer. If a value does not fit, or is longer than 255 bytes,
// nothing is written and ok() becomes false.
class TlvWriter {
  public:
    explicit TlvWriter(std::span<std::uint8_t> buffer) noexcept : buffer_(buffer) {}

    void put(Tlv type, std::span<const std::uint8_t> value) noexcept;
    void put(Tlv type, std::string_view value) noexcept;
    void put_u8(Tlv type, std::uint8_t value) noexcept;
    void put_u32(Tlv type, std::uint32_t value) noexcept;

    // Bytes written so far.
    [[nodiscard]] std::size_t size() const noexcept { return used_; }

    [[nodiscard]] bool ok() const noexcept { return ok_; }

  private:
    std::span<std::uint8_t> buffer_;
    std::size_t used_ = 0;
    bool ok_ = true;
};

}  // namespace posthaste::routing
