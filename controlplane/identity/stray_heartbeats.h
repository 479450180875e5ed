// SPDX-License-Identifier: BSD-3-Clause
// StrayHeartbeats: decides the answer to a heartbeat whose id is registered elsewhere: at other
// addresses, with another session key, or at another router. Control thread only; a state machine.
//
// The sender is told to end only if another process holds the id and lives. In every other case it
// is told to register again, and its register then proves its key and its new way. A holder here is
// probed, and the router of a holder elsewhere is asked. No answer changes a registration, so a
// heartbeat needs no proof for it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/identity/ownership.h"

namespace posthaste::controlplane {

enum class StrayVerdict : std::uint8_t {
    register_again,
    taken_here,       // by a living process at this router
    taken_elsewhere,  // at another router
    not_known_yet,    // said in time, before a client takes this router for dead
};

struct StrayHeartbeat {
    routing::AgentId agent;
    routing::Endpoint from;
    std::uint64_t process = 0;  // its conversation id
    std::vector<std::uint8_t> frame{};
    std::uint32_t holder_age_ms = 0;  // set with the verdict; 0: not known
};

struct StrayOutput {
    // Ask the host of each, and send an empty datagram to its socket. Programs do not notice that.
    std::vector<routing::Endpoint> probes;
    std::vector<std::pair<StrayHeartbeat, StrayVerdict>> decided;
};

class StrayHeartbeats {
  public:
    static constexpr std::size_t kCasesPerPort = 1'024;  // and as many for each other router
    // A holder behind a gateway shows that it lives by a heartbeat. Clients send one a second.
    static constexpr std::uint64_t kSilenceMs = 1'500;
    // An open socket speaks for a holder with a key only so long after its last heartbeat, since a
    // firewall hides a closed one.
    static constexpr std::uint32_t kVouchMs = 5'000;
    static constexpr std::uint64_t kAnswerMs = 2'000;  // for another router
    // After an address has moved, all its agents wait so long if the connection to that router has
    // stalled. A holder that lives has sent its next heartbeat by then.
    static constexpr std::uint64_t kAnswerAfterMoveMs = 1'150;
    // A client repeats a heartbeat three times, the last time after 0.56 to 0.75 s. Without an
    // answer to that one it registers again, and so takes the id back.
    static constexpr unsigned kRepetitions = 3;
    static constexpr std::uint64_t kPatienceMs = 550;

    struct Observers {
        routing::Rib::LastHeard last_heard;
        // False: the agent is registered at a shared address that another router serves now.
        std::function<bool(const routing::Endpoint&)> is_served;
    };

    // The references must outlive the object. `config` may change between calls.
    StrayHeartbeats(const Config& config, const Ownership& ownership, Observers observers)
        : config_(config), ownership_(ownership), observers_(std::move(observers)) {}

    void join(RemoteHolders& cluster) noexcept { cluster_ = &cluster; }

    // nullopt: a later turn() has the verdict.
    [[nodiscard]] std::optional<StrayVerdict> judge(const StrayHeartbeat& heartbeat,
                                                    std::uint64_t now_ms);
    // A host has answered ARP or ND.
    void note_host(std::uint16_t port, const routing::IpAddress& ip);
    // False: the message is for Ownership.
    bool take(const gossip::claims::HolderMessage& message, std::uint64_t now_ms);
    [[nodiscard]] StrayOutput turn(std::uint64_t now_ms);

    [[nodiscard]] bool has_cases() const noexcept { return !cases_.empty(); }

  private:
    static constexpr std::uint16_t kAtOtherRouter = kPortsMax;  // as a port
    // Set in the numbers of questions, so that they differ from those of Ownership.
    static constexpr std::uint64_t kQuestionBit = 1ULL << 63;

    using Asker = std::pair<std::uint16_t, gossip::claims::RouterId>;  // port, or other router
    using Key = std::tuple<routing::AgentId, std::uint64_t, Asker>;    // with the process

    struct Probe {
        routing::Endpoint holder;
        std::uint32_t heard_ms = 0;  // when it began
        unsigned rounds = 0;         // that have begun
        std::uint64_t next_round_ms = 0;
        bool host_answered = false;
    };

    struct Case {
        StrayHeartbeat heartbeat;  // the latest one
        Asker asker{};
        std::uint64_t begun_ms = 0;
        std::uint64_t number = 0;  // of its question, or of the other router's
        std::optional<Probe> probe{};
        unsigned repetitions = 0;
        bool asked = false;
        std::optional<gossip::claims::HolderAnswer> answer{};
    };

    [[nodiscard]] std::optional<StrayVerdict> advance(Case& stray, std::uint64_t now_ms);
    [[nodiscard]] std::optional<bool> is_rival(const routing::AgentRecord& holder,
                                               Case& stray,
                                               std::uint64_t now_ms);
    [[nodiscard]] std::optional<bool> lives(const routing::AgentRecord& holder,
                                            Probe& probe,
                                            std::uint64_t now_ms);
    [[nodiscard]] std::optional<bool> is_rival(const RemoteHolder& holder,
                                               Case& stray,
                                               std::uint64_t now_ms);
    [[nodiscard]] std::uint32_t last_heard(const routing::AgentRecord& holder) const;
    // nullopt: the case is kept.
    [[nodiscard]] std::optional<StrayVerdict> open(Case stray, std::uint64_t now_ms);
    void answer_router(const Case& stray, StrayVerdict verdict);

    const Config& config_;
    const Ownership& ownership_;
    Observers observers_;
    RemoteHolders* cluster_ = nullptr;
    std::map<Key, Case> cases_;
    std::map<Asker, std::size_t> cases_by_asker_;
    std::set<std::pair<std::uint16_t, routing::IpAddress>> hosts_;  // answered since the last turn
    StrayOutput output_;
    std::uint64_t questions_ = 0;
    std::uint64_t next_turn_ms_ = 0;
};

}  // namespace posthaste::controlplane
