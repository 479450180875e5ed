// SPDX-License-Identifier: BSD-3-Clause
// The messages of the route plane, and their encoding.
//
// A frame is big-endian: length of the rest (32 bits), kind (8), body. The first frame is a hello
// with the version and the hash of the cluster's name; see FrameReader. The transport encrypts.
// decode() accepts any bytes and allocates at most a small multiple of their number.
#pragma once

#include <array>
#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "gossip/claims/claim_store.h"
#include "gossip/claims/holder_question.h"

namespace posthaste::gossip::claims {

inline constexpr std::uint8_t kRouteVersion = 1;
inline constexpr std::size_t kFrameHeaderBytes = 5;  // including the length
inline constexpr std::size_t kHelloFrameBytes = kFrameHeaderBytes + 13;
inline constexpr std::size_t kFrameBytesMax = 256 * 1'024;
// Limit of records per chunk or push. A chunk is processed in one call, which delays all other
// work.
inline constexpr std::uint32_t kEntriesMax = 1'024;

enum class MessageKind : std::uint8_t {
    hello = 1,
    digest_root,
    digest_rows,
    pull,
    range_begin,
    range_chunk,
    range_commit,
    range_abort,
    push,
    load,
    version_mismatch,
    superseded,
    not_here,
    discover,
    discovered,
    buckets_ask,
    buckets,
    bucket_ask,
    bucket_entries,
    rows_ask,
    providers,
    owners,
    holder_question,
    holder_answer,
    tenants,
    loads_ask,
    outage_report,
    echo,
};

inline constexpr std::array<std::string_view, 29> kMessageNames = {
    "none",          "hello",       "digest-root", "digest-rows",
    "pull",          "range-begin", "range-chunk", "range-commit",
    "range-abort",   "push",        "load",        "version-mismatch",
    "superseded",    "not-here",    "discover",    "discovered",
    "buckets-ask",   "buckets",     "bucket-ask",  "bucket-entries",
    "rows-ask",      "providers",   "owners",      "holder-question",
    "holder-answer", "tenants",     "loads-ask",   "outage-report",
    "echo"};

[[nodiscard]] constexpr std::string_view name_of(MessageKind kind) noexcept {
    return kMessageNames[static_cast<std::size_t>(kind)];
}

// Must be the first message of each side, and must not be repeated.
struct Hello {
    RouterId router{};
};

struct DigestRoot {
    std::uint64_t root = 0;
};

struct DigestRows {
    bool all = false;     // all routers that the sender knows are listed
    bool answer = false;  // response to rows; must not be answered with rows
    std::vector<DigestRow> rows;
};

struct Pull {
    std::uint32_t id = 0;  // number of the request, chosen by the requester
    RouterId router{};
    Generation generation;
    std::uint64_t from = 0;
};

// `from` 0: a snapshot, even if a delta was requested.
struct RangeBegin {
    std::uint32_t id = 0;
    RouterId router{};
    Generation generation;
    std::uint64_t from = 0;
};

struct RangeChunk {
    std::uint32_t id = 0;
    std::uint32_t sequence = 0;  // 0, 1, 2 ...
    std::vector<Entry> entries;
};

struct RangeCommit {
    std::uint32_t id = 0;
    std::uint32_t chunks = 0;
    std::uint64_t entries = 0;
    std::uint64_t to = 0;
    std::uint64_t floor = 0;
    std::uint64_t fingerprint = 0;
};

struct RangeAbort {
    std::uint32_t id = 0;
    bool by_sender = false;
    Refusal why = Refusal::range_aborted;
};

// A range of the sender's own keyspace, in one message. Most pushes have one entry, so generation
// and fingerprint are shortened to 32 bits, which is enough to detect errors.
struct Push {
    std::uint32_t life = 0;  // tag_of() of the generation
    std::uint64_t from = 0;
    std::uint64_t to = 0;
    std::uint32_t fingerprint = 0;  // lower 32 bits
    std::vector<Entry> entries;
};

[[nodiscard]] std::uint32_t tag_of(const Generation& generation) noexcept;

struct LoadUpdate {
    Generation generation;  // of the sender's keyspace
    AgentLoadList loads;
};

// Response to a range that was not newer: the responder's row.
struct VersionMismatch {
    DigestRow row;
};

// Tells the receiver that its claim for the agent has lost to the winner's.
struct Superseded {
    routing::AgentId agent;
    RouterId winner{};
    Position at{};
};

// The receiver sent a frame for an agent that is not attached to the sender of this message.
// `holder` is the router whose claim wins, as far as the sender knows; 0: unknown.
struct NotHere {
    routing::AgentId agent;
    RouterId holder{};
    Position at{};
};

// Asks for an agent, or for a capability by its key (routing/capability/capability_name.h), which
// no agent can have.
struct Discover {
    routing::AgentId agent;
};

struct Discovered {
    routing::AgentId agent;
    bool found = false;  // true: the other members are set
    RouterId router{};
    Position at{};
    ClaimBody body{};
    routing::Load load{};
    std::string set{};
};

struct BucketsAsk {
    RouterId router{};
    Position at{};
};

struct Buckets {
    RouterId router{};
    Position at{};
    FingerprintBuckets sums{};
};

struct BucketAsk {
    RouterId router{};
    Position at{};
    std::uint8_t bucket = 0;
};

struct BucketEntries {
    RouterId router{};
    Position at{};
    std::uint8_t bucket = 0;
    std::vector<ClaimStore::BucketEntry> entries;
};

// Requests all digest rows, even if the roots are equal.
struct RowsAsk {};

// Response to a question about a capability: records of the sender's keyspace, ascending by
// version. They are claims of some of the providers, and the capability sets that these refer to.
struct Providers {
    routing::AgentId key;
    Generation generation;
    std::vector<Entry> entries;
};

// A first selection; the rest comes with the keyspace. With their capability sets, one of which may
// have the maximum size, they fit a frame.
inline constexpr std::size_t kProvidersMax = 16;
inline constexpr std::size_t kProviderSetsBytesMax = 64 * 1'024;

// The owner of each entry of the push or chunk that follows. An entry has a fixed set of fields:
// a router refuses one with more, but skips a message that it does not know.
struct Owners {
    std::vector<routing::Fingerprint> keys;
};

// The tenant of each claim of the next message but `Owners`: a push, a chunk, or the answer to a
// question. It is a message of its own for the same reason. Further words are bitmaps with one bit
// for each claim: `extended`, `reports_outages` and `subscribes`.
struct ClaimTenants {
    std::vector<std::uint64_t> tenants;
};

// Requests the loads that have changed since their claims were written.
struct LoadsAsk {};

// A publisher may have been given a list without the receiver's subscribers.
struct OutageReport {
    std::uint32_t age_ms = 0;  // of the last such list
};

// See EchoProbe.
struct Echo {
    bool is_reply = false;
};

// In the order of MessageKind.
using Message = std::variant<std::monostate,
                             Hello,
                             DigestRoot,
                             DigestRows,
                             Pull,
                             RangeBegin,
                             RangeChunk,
                             RangeCommit,
                             RangeAbort,
                             Push,
                             LoadUpdate,
                             VersionMismatch,
                             Superseded,
                             NotHere,
                             Discover,
                             Discovered,
                             BucketsAsk,
                             Buckets,
                             BucketAsk,
                             BucketEntries,
                             RowsAsk,
                             Providers,
                             Owners,
                             HolderQuestion,
                             HolderAnswer,
                             ClaimTenants,
                             LoadsAsk,
                             OutageReport,
                             Echo>;

[[nodiscard]] inline MessageKind kind_of(const Message& message) noexcept {
    return static_cast<MessageKind>(message.index());
}

[[nodiscard]] std::uint32_t cluster_hash(std::string_view name) noexcept;
// Encodes a whole frame. `message` must not be monostate.
[[nodiscard]] std::vector<std::uint8_t> encode(const Message& message, std::uint32_t cluster);
// Decodes the body of a frame; see FrameReader.
[[nodiscard]] std::expected<Message, Refusal> decode(std::uint8_t kind,
                                                     std::span<const std::uint8_t> body);

}  // namespace posthaste::gossip::claims
