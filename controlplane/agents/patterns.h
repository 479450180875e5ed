// SPDX-License-Identifier: BSD-3-Clause
// Patterns: finds the patterns that match a capability name. Control thread only.
//
// It checks the patterns in registrations and keeps a directory of them, which follows the Rib's
// changes. The builder thread tries and compiles new regular expressions. Names
// that match a pattern are put into the capability index. A registration with an untried regular
// expression waits here as a copy of its frame.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <expected>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/agents/pattern_validator.h"
#include "controlplane/completeness/left_out_offers.h"
#include "controlplane/config/config.h"
#include "controlplane/process/builder.h"
#include "routing/base/fair_shares.h"
#include "routing/capability/offer.h"
#include "routing/pattern/pattern_directory.h"
#include "routing/pattern/pattern_verdicts.h"
#include "routing/rib/capability_index.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

struct PatternsCounts {
    std::uint64_t matched = 0;       // lookups that found a pattern
    std::uint64_t unmatched = 0;     // lookups that found none
    std::uint64_t no_room = 0;       // matches for which the index had no room
    std::uint64_t nameless = 0;      // messages to an unknown capability id, without its name
    std::uint64_t unsubscribed = 0;  // pub/sub messages to a name that no pattern matches
    std::uint64_t tried = 0;         // regular expressions tried
    std::uint64_t refused = 0;       // of these, refused
    std::uint64_t build_fails = 0;   // failed compilations; the log has the reason
};

class Patterns final : public PatternValidator {
  public:
    static constexpr std::size_t kWaitingMax = 64;        // registrations that wait
    static constexpr std::size_t kTriedTogetherMax = 16;  // regular expressions in one job
    static constexpr std::size_t kVerdictsMax = 4'096;
    static constexpr std::size_t kExpiredPerTurn = 256;  // names

    // All arguments must outlive this object. It must also outlive its jobs in the builder,
    // until their completions have run, and the last publication of the index.
    Patterns(Builder& builder,
             const routing::OfferNames& names,
             routing::CapabilityIndex& index,
             LeftOutOffers& left_out,
             const CapabilitiesConfig& config);

    [[nodiscard]] std::expected<Judgement, routing::RibError> judge(
        std::span<routing::Offer> offers, bool regexes_allowed) override;
    [[nodiscard]] bool keep(KeptRequest request) override;
    bool supersede(const routing::AgentId& agent,
                   const routing::Endpoint* from,
                   std::uint64_t before) override;

    // Registrations whose regular expressions have been tried, and superseded ones. The caller
    // serves them again.
    [[nodiscard]] std::vector<KeptRequest> take_tried();

    // `offers`: those that gained their first or lost their last provider since the last call.
    // Call it before the Rib frees their numbers.
    void take_changes(std::span<const std::uint32_t> offers, std::uint64_t now_ms);
    // These have holders, but no providers.
    void drop(std::span<const std::uint32_t> patterns);

    // Submits compilations to the builder, and removes expired names from the index.
    void turn(std::uint64_t now_ms);

    // offered: an agent offers exactly this name, so the index has it already.
    enum class Answer { matched, unmatched, no_room, offered };

    // Looks the name up in the patterns and puts the result into the index: under the id of the
    // name, or for a publication under its topic_id().
    [[nodiscard]] Answer answer(const routing::AgentId& name_id,
                                std::string_view name,
                                std::uint64_t now_ms,
                                std::uint32_t version,
                                bool is_published = false);

    // True: lcores must punt messages to unknown capabilities, because a pattern may match.
    [[nodiscard]] bool any() const noexcept { return directory_.table().patterns() > 0; }

    [[nodiscard]] bool has_match(std::string_view name, bool is_published);

    // Whether each pattern that was offered by this time matches, or counts as left out.
    [[nodiscard]] bool has_installed(std::uint64_t until_ms) const noexcept {
        return std::ranges::all_of(uninstalled_, [=](const auto& each) {
            return each.second.is_left_out || each.second.since_ms > until_ms;
        });
    }

    // The number of patterns that could not be installed.
    [[nodiscard]] std::size_t left_out() const noexcept {
        return static_cast<std::size_t>(std::ranges::count_if(
            uninstalled_, [](const auto& each) { return each.second.is_left_out; }));
    }

    [[nodiscard]] const routing::PatternDirectory& directory() const noexcept { return directory_; }

    [[nodiscard]] const PatternsCounts& counts() const noexcept { return counts_; }

    // Counts a dropped message to an unknown capability whose name is not in the header.
    // Patterns match names, not ids.
    void note_nameless() noexcept { ++counts_.nameless; }

    void note_unsubscribed() noexcept { ++counts_.unsubscribed; }

    [[nodiscard]] std::size_t waiting() const noexcept { return kept_.size(); }

    void set_options(const CapabilitiesConfig& config);

    // How ports, tenants and sockets share the kWaitingMax places. `limits.places` is ignored.
    void share_waiting(routing::ShareLimits limits) noexcept {
        limits.places = kWaitingMax;
        waiting_ports_.set_limits(limits);
        waiting_requesters_.set_percent(limits.reserve_percent);
    }

    // See Judgement::needs_reserve.
    void reserve(std::uint64_t bytes) noexcept { reserved_bytes_ = bytes; }

  private:
    struct Uninstalled {
        routing::AgentId id;
        std::uint64_t since_ms = 0;
        bool is_left_out = false;
    };

    // Those of the patterns that get a message. Subscriptions get only publications.
    [[nodiscard]] std::vector<std::uint32_t> receivers(std::span<const std::uint32_t> patterns,
                                                       bool is_published) const;
    void remove(std::uint32_t number);
    void follow_installs();
    void build(std::uint64_t now_ms);
    void try_regexes();
    void forget();

    Builder& builder_;
    const routing::OfferNames& names_;
    routing::CapabilityIndex& index_;
    LeftOutOffers& left_out_;
    // By number: each accepted pattern, until the table shows that it matches.
    std::map<std::uint32_t, Uninstalled> uninstalled_;
    bool may_have_installed_ = false;
    std::uint32_t unmatched_ttl_ms_;
    routing::PatternDirectory directory_;
    routing::PatternVerdicts verdicts_{kVerdictsMax};
    std::deque<KeptRequest> kept_;
    routing::FairShares waiting_ports_{{.places = kWaitingMax}};
    routing::QueueShares waiting_requesters_;
    std::uint64_t reserved_bytes_ = 0;
    std::uint64_t kept_count_ = 0;                    // requests kept since the start
    std::optional<routing::PatternJob> refused_job_;  // the builder's queue was full
    std::uint64_t late_globs_seen_ = 0;
    bool trying_ = false;
    PatternsCounts counts_;
};

}  // namespace posthaste::controlplane
