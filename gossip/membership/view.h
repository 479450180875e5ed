// SPDX-License-Identifier: BSD-3-Clause
// The output of membership: data to send, events, and views of members.
#pragma once

#include <array>
#include <cstdint>
#include <numeric>
#include <string>
#include <vector>

#include "gossip/membership/options.h"

namespace posthaste::gossip::membership {

// Streams that we open are numbered from 1, those that others open from kAcceptedStreams.
using StreamId = std::uint32_t;
inline constexpr StreamId kAcceptedStreams = 0x8000'0000;

struct DatagramOut {
    SocketAddress to;
    std::vector<std::uint8_t> bytes;
};

struct StreamOut {
    enum class Kind : std::uint8_t { connect, write, close };
    Kind kind = Kind::connect;
    StreamId stream = 0;
    SocketAddress to{};                 // for connect
    std::vector<std::uint8_t> bytes{};  // for write; close follows after all bytes were sent
};

struct Output {
    std::vector<DatagramOut> datagrams;
    std::vector<StreamOut> streams;
};

enum class MemberStatus : std::uint8_t { alive, leaving, left, failed };

// In the order of MemberStatus.
inline constexpr std::array<std::string_view, 4> kStatusNames = {
    "alive", "leaving", "left", "failed"};

// Members by their status.
struct MemberCounts {
    std::array<std::size_t, kStatusNames.size()> by_status{};  // `alive` without the suspected ones
    std::size_t suspect = 0;

    [[nodiscard]] std::size_t total() const {
        return std::accumulate(by_status.begin(), by_status.end(), suspect);
    }

    void add(MemberStatus status, bool is_suspect) {
        ++(status == MemberStatus::alive && is_suspect
               ? suspect
               : by_status[static_cast<std::size_t>(status)]);
    }
};

struct MemberView {
    std::string name;
    SocketAddress address;
    Tags tags;
    MemberStatus status = MemberStatus::alive;
    bool suspect = false;  // alive, but does not answer at present
    bool self = false;
    std::uint32_t incarnation = 0;
    Versions versions = kOurVersions;
    std::uint64_t since_ms = 0;       // when it last joined, failed or left
    std::uint32_t round_trip_us = 0;  // of the last answered probe; 0: none
};

enum class KeyAction : std::uint8_t { list, install, use, remove };

struct KeyAnswers {
    std::uint32_t number = 0;  // as returned by ask_keys()
    KeyAction action = KeyAction::list;
    std::uint32_t members = 0;
    std::uint32_t answers = 0;
    std::uint32_t errors = 0;
    std::vector<std::pair<std::string, std::string>> messages;  // member, error
    // key in base64, number of members that have it
    std::vector<std::pair<std::string, std::uint32_t>> keys;
    std::vector<std::pair<std::string, std::uint32_t>> primary_keys;
};

enum class MemberEventKind : std::uint8_t {
    joined,
    updated,  // its tags changed, or it stays although it was to leave
    suspected,
    recovered,  // no longer suspected
    failed,
    leaving,  // it will leave
    left,
    reaped,         // removed from the table
    name_conflict,  // another member, at `rival`, uses the same name
    lost_name,      // it is our own name, and most members say that the other one owns it: leave
    user_event,     // `text`: name of the event; `payload`: its content
    keys_changed,   // the keyring changed and must be saved
    keys_answered,
};

struct MemberEvent {
    MemberEventKind kind = MemberEventKind::joined;
    MemberView member{};
    std::string text{};
    std::string payload{};
    KeyAnswers keys{};
    SocketAddress rival{};
};

// A peer whose messages are refused because its cluster has other keys or another label.
struct UnreadablePeer {
    SocketAddress address;
    Refusal why = Refusal::bad_seal;  // or plaintext, bad_label
};

struct MembershipCounters {
    static constexpr std::size_t kTypes = 14;      // by MessageType
    static constexpr std::size_t kSerfTypes = 10;  // by SerfType

    std::array<std::uint64_t, kTypes> received{};
    std::array<std::uint64_t, kTypes> sent{};
    std::array<std::uint64_t, kSerfTypes> serf_received{};
    std::array<std::uint64_t, kSerfTypes> serf_sent{};
    std::array<std::uint64_t, static_cast<std::size_t>(Refusal::count)> refused{};
    std::uint64_t datagrams_received = 0;
    std::uint64_t datagrams_sent = 0;
    std::uint64_t bytes_received = 0;  // datagrams only
    std::uint64_t bytes_sent = 0;
    std::uint64_t stream_bytes_received = 0;
    std::uint64_t stream_bytes_sent = 0;
    std::uint64_t probes = 0;
    std::uint64_t probes_failed = 0;
    std::uint64_t refutations = 0;  // suspicions of ourselves that we refuted
    std::uint64_t suspicions = 0;
    std::uint64_t deaths = 0;
    std::uint64_t broadcasts_dropped = 0;
    std::uint64_t alias_joins = 0;  // through a seed whose address is not that of a known member
};

}  // namespace posthaste::gossip::membership
