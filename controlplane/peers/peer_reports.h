// SPDX-License-Identifier: BSD-3-Clause
// PeerReports: decides which router is asked next, and keeps the last report of each. Pure. It has
// one entry for each router that is alive.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/peers/peer_message.h"

namespace posthaste::controlplane {

class PeerReports {
  public:
    // Two lost datagrams in a row do not end a finding.
    static constexpr std::uint64_t kReportAgeMs = 3'500;
    // So many answers at once find room in the queue of direct messages.
    static constexpr std::size_t kQuestionsPerTurn = 16;

    using Question = std::pair<std::string, ReportQuestion>;  // with the router's name

    // A peer sends its settings only if they differ from this router's, or from its last ones.
    void set_own_settings(std::uint64_t checksum) noexcept { own_settings_ = checksum; }

    // Asks these routers, and forgets all others.
    void ask(const std::vector<std::string>& routers, bool for_findings);
    [[nodiscard]] std::vector<Question> take_questions(std::uint64_t now_ms);
    // False: the report was not asked for, or is older than the last one.
    bool take(const std::string& router, const PeerReport& report, std::uint64_t now_ms);
    void take(const std::string& router, const SettingsAnswer& answer);

    // The routers whose last report still counts, with their tenants.
    [[nodiscard]] std::vector<std::pair<std::string, TenantDigest>> tenants(
        std::uint64_t now_ms) const;
    // Of those routers, the ones with other settings than this router. Valid until the next change.
    [[nodiscard]] std::vector<PeerSettings> other_settings(std::uint64_t now_ms) const;
    // See MemberHealth. A router has not answered while its settings are unknown.
    [[nodiscard]] std::optional<RouterFindings> findings_of(const std::string& router,
                                                            std::uint64_t since_ms) const;

  private:
    struct Peer {
        std::optional<std::uint64_t> asked_ms;  // of the last report
        TenantDigest tenants;
        std::uint64_t findings_asked_ms = 0;
        std::optional<RouterFindings> findings;
        std::uint64_t reported_settings = 0;  // the checksum in the last report
        std::uint64_t known_settings = 0;     // the checksum of `settings`; 0: there are none
        SettingsDigest settings;

        [[nodiscard]] bool is_current(std::uint64_t now_ms) const {
            return asked_ms && now_ms <= *asked_ms + kReportAgeMs;
        }
    };

    [[nodiscard]] bool has_other_settings(const Peer& peer) const {
        return peer.reported_settings != own_settings_;
    }

    std::uint64_t own_settings_ = 0;
    std::map<std::string, Peer> peers_;
    std::map<std::string, bool> due_;  // routers to ask; true: for their findings, too
};

}  // namespace posthaste::controlplane
