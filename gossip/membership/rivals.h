// SPDX-License-Identifier: BSD-3-Clause
// Rivals: alive messages with the name of a living member, but another address.
//
// Either two members have one name, or the member has crashed and was started at another address
// before anybody noticed. Both addresses are pinged. If both answer, it is a conflict. If the
// member fails instead, its rival takes its place. There is at most one rival for each name. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "gossip/membership/message.h"

namespace posthaste::gossip::membership {

class Rivals {
  public:
    // Longer than a failure takes to be detected, with any timing.
    static constexpr std::uint64_t kKeptMs = 300'000;
    static constexpr std::uint64_t kPingEveryMs = 1'000;

    // The sequence numbers of the pings whose acks are still missing.
    struct Pings {
        std::optional<std::uint32_t> of_rival;
        std::optional<std::uint32_t> of_holder;
    };

    // Returns where to put new pings, if they are due. A ping may carry the news of its sender, so
    // two members with one name would otherwise ping each other without end.
    [[nodiscard]] Pings* note(const Alive& message, std::uint64_t now_ms) {
        Rival& rival = rivals_[message.node];
        const bool is_same = now_ms < rival.until_ms && message.address == rival.message.address &&
                             message.port == rival.message.port;
        if (!is_same) {
            rival.pings = {};
        }
        if (!is_same || message.incarnation >= rival.message.incarnation) {
            rival.message = message;
        }
        rival.until_ms = now_ms + kKeptMs;
        if (now_ms < rival.ping_ms) {
            return nullptr;
        }
        rival.ping_ms = now_ms + kPingEveryMs;
        return &rival.pings;
    }

    // The message of a rival, if this ack shows that both it and the holder of the name run.
    [[nodiscard]] std::optional<Alive> on_ack(std::uint32_t sequence) {
        for (auto& [name, rival] : rivals_) {
            Pings& pings = rival.pings;
            if (pings.of_rival == sequence || pings.of_holder == sequence) {
                (pings.of_rival == sequence ? pings.of_rival : pings.of_holder).reset();
                return pings.of_rival || pings.of_holder ? std::nullopt
                                                         : std::optional(rival.message);
            }
        }
        return std::nullopt;
    }

    // Removes the rival of a member, and returns its message if that is recent.
    [[nodiscard]] std::optional<Alive> take(const std::string& name, std::uint64_t now_ms) {
        auto entry = rivals_.extract(name);
        if (entry.empty() || now_ms >= entry.mapped().until_ms) {
            return std::nullopt;
        }
        return std::move(entry.mapped().message);
    }

    void expire(std::uint64_t now_ms) {
        std::erase_if(rivals_, [now_ms](const auto& one) { return now_ms >= one.second.until_ms; });
    }

  private:
    struct Rival {
        Alive message{};
        Pings pings{};
        std::uint64_t until_ms = 0;
        std::uint64_t ping_ms = 0;  // no pings before this time
    };

    std::map<std::string, Rival> rivals_;
};

}  // namespace posthaste::gossip::membership
