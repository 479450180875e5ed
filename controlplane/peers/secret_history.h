// SPDX-License-Identifier: BSD-3-Clause
// SecretHistory: the tenant secrets that this router has and has removed, by their ids. It outlasts
// a restart as text. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

// Routers send each other these numbers.
enum class SecretState : std::uint8_t {
    absent = 0,     // the router does not remember that it had the secret
    accepted = 1,   // a reload or SecretCheck has confirmed it
    unchecked = 2,  // the router has had it since its start, and nothing has confirmed it
    removed = 3,
    // By a router that has just started. The whole cluster may be restarting, and this router's
    // file may be the wrong one.
    removed_before_start = 4,
    refused = 5,  // it is in the router's file, but the peers have removed it
};

struct SecretNote {
    std::uint64_t id = 0;
    SecretState state = SecretState::absent;
    std::uint64_t age_ms = 0;  // since the removal; of an unchecked secret, since note_running()

    friend bool operator==(const SecretNote&, const SecretNote&) = default;
};

class SecretHistory {
  public:
    static constexpr std::size_t kDigestsMax = 64;
    static constexpr std::size_t kRemovedMax = 1'024;  // the oldest removals are forgotten
    static constexpr std::uint64_t kJustStartedMs = 60'000;

    // Call it for each configuration that is applied. The secrets of the first are unchecked.
    void add(std::span<const TenantConfig> tenants, std::uint64_t now_ms);

    // `wall_ahead_ms` is as in ControlClock. Each line has an id, a state and the time of a
    // removal.
    [[nodiscard]] std::string to_text(std::uint64_t wall_ahead_ms) const;
    // Takes the text of an earlier run, after the first add(). Invalid lines are skipped.
    void restore(std::string_view text, std::uint64_t wall_ahead_ms);

    // These two have an effect only on an unchecked secret. The time is negative before the start.
    void accept(std::uint64_t id);
    void refuse(std::uint64_t id, std::int64_t removed_ms);
    // The operator has reloaded the file, and so confirmed all its secrets.
    void accept_all();

    [[nodiscard]] SecretNote note_on(std::uint64_t id, std::uint64_t now_ms) const;
    [[nodiscard]] std::vector<std::uint64_t> ids_of(SecretState state) const;

    // From now on the router admits agents with its unchecked secrets.
    void note_running(std::uint64_t now_ms) noexcept {
        running_since_ms_ = static_cast<std::int64_t>(now_ms);
    }

    // INT64_MAX: it does not yet.
    [[nodiscard]] std::int64_t running_since_ms() const noexcept { return running_since_ms_; }

    // It grows whenever a state may have changed.
    [[nodiscard]] std::uint64_t changes() const noexcept { return changes_; }

    // Of the secrets behind this TenantDigest::secrets, those that this router no longer has:
    // "a secret of tenant NAME", and how many more. Empty: none, or this process has never had that
    // digest.
    [[nodiscard]] std::string removed_since(std::uint64_t digest) const;

  private:
    struct Version {
        std::uint64_t digest = 0;
        std::set<std::pair<std::uint64_t, std::string>> secrets{};  // their ids and tenants

        [[nodiscard]] bool has(std::uint64_t id) const;
    };

    struct Secret {
        SecretState state = SecretState::absent;
        std::int64_t since_ms = 0;  // of the removal
    };

    void decide(std::uint64_t id, Secret decided);
    void forget_oldest();

    std::deque<Version> versions_;  // the current one is last
    std::map<std::uint64_t, Secret> secrets_;
    std::int64_t started_ms_ = 0;
    std::int64_t running_since_ms_ = INT64_MAX;
    std::uint64_t changes_ = 0;
};

}  // namespace posthaste::controlplane
