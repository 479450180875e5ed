// SPDX-License-Identifier: BSD-3-Clause
// SecretCheck: asks the live peers about the secrets that this router has started with, and decides
// which it must refuse. README.md has the rules. A state machine: time is an argument.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/peers/peer_message.h"
#include "controlplane/peers/secret_history.h"

namespace posthaste::controlplane {

class SecretCheck {
  public:
    // The limits of is_waiting(). The last two count from the meeting with the first peer.
    static constexpr std::uint64_t kAloneMs = 5'000;      // as long as it waits for its seeds
    static constexpr std::uint64_t kSilentMs = 1'000;     // some peer does not answer
    static constexpr std::uint64_t kSuspectMs = 10'000;   // the same, and another reports a removal
    static constexpr std::uint64_t kGatherMs = 250;       // for further peers, if all are starting
    static constexpr std::size_t kQuestionsPerTurn = 16;  // as in PeerReports

    using Question = std::pair<std::string, SecretsQuestion>;  // with the router's name

    // It must outlive the object.
    explicit SecretCheck(SecretHistory& history) : history_(history) {}

    // A router with seeds waits for its peers. Call it after the first set_own().
    void start(bool has_seeds, std::uint64_t now_ms);
    // Call it whenever the history has changed, with the TenantDigest::secrets of the own reports.
    void set_own(std::uint64_t digest);
    // These routers are alive. Questions without an answer are repeated.
    void set_peers(const std::vector<std::string>& routers, std::uint64_t now_ms);
    void take(const std::string& router, const PeerReport& report);
    void take(const std::string& router, const SecretsAnswer& answer, std::uint64_t now_ms);
    [[nodiscard]] std::vector<Question> take_questions();
    // Enters its decisions in the history.
    void turn(std::uint64_t now_ms);

    // No token may be accepted yet. Once false, it stays so.
    [[nodiscard]] bool is_waiting() const noexcept { return is_waiting_; }

  private:
    struct Peer {
        std::optional<std::uint64_t> digest;  // of its last report
        bool is_waiting = false;
        std::size_t answered = 0;  // ids of this round
        bool is_asked = false;     // for the next ones
    };

    // What the peers have said of one secret in this round.
    struct Evidence {
        std::uint64_t id = 0;
        std::optional<std::int64_t> removed_ms{};     // the latest removal
        std::optional<std::int64_t> held_since_ms{};  // when the first began to admit it
        unsigned removals = 0;
        unsigned files = 0;     // routers that have started with it, whether they refuse it or not
        bool is_firm = false;   // a peer has said SecretState::removed
        bool is_valid = false;  // a peer has said SecretState::accepted

        void add(const SecretNote& note, std::int64_t now_ms);
        // Whether no peer that has answered so far protects it.
        [[nodiscard]] bool is_revoked(std::int64_t running_since_ms) const;
    };

    void begin_round();
    [[nodiscard]] bool has_open_round() const;
    [[nodiscard]] bool has_all_peers(std::uint64_t now_ms) const;
    [[nodiscard]] bool must_wait(std::uint64_t now_ms) const;

    SecretHistory& history_;
    std::uint64_t own_digest_ = 0;
    std::map<std::string, Peer> peers_;
    std::vector<Evidence> evidence_;  // for each unchecked secret; empty once the round is decided
    std::uint64_t round_ = 0;
    bool is_waiting_ = false;
    std::uint64_t began_ms_ = 0;
    std::optional<std::uint64_t> met_ms_;  // the first peer
    std::uint64_t peers_changed_ms_ = 0;
};

}  // namespace posthaste::controlplane
