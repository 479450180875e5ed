// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/peer_reports.h"

namespace posthaste::controlplane {

void PeerReports::ask(const std::vector<std::string>& routers, bool for_findings) {
    std::map<std::string, Peer> peers;
    std::map<std::string, bool> due;
    for (const std::string& router : routers) {
        peers.emplace(router, std::move(peers_[router]));
        due.emplace(router, for_findings || due_[router]);
    }
    peers_ = std::move(peers);
    due_ = std::move(due);
}

std::vector<PeerReports::Question> PeerReports::take_questions(std::uint64_t now_ms) {
    std::vector<Question> questions;
    while (!due_.empty() && questions.size() < kQuestionsPerTurn) {
        const auto next = due_.extract(due_.begin());
        const Peer& peer = peers_.at(next.key());
        const bool is_known =
            peer.known_settings != 0 && peer.known_settings == peer.reported_settings;
        questions.emplace_back(
            next.key(),
            ReportQuestion{now_ms, next.mapped(), is_known ? peer.known_settings : own_settings_});
    }
    return questions;
}

bool PeerReports::take(const std::string& router, const PeerReport& report, std::uint64_t now_ms) {
    const auto known = peers_.find(router);
    if (known == peers_.end() || report.asked_ms > now_ms) {
        return false;
    }
    Peer& peer = known->second;
    // A report with findings takes longer, so a later one without them may overtake it.
    if (report.findings && report.asked_ms >= peer.findings_asked_ms) {
        peer.findings = report.findings;
        peer.findings_asked_ms = report.asked_ms;
    }
    if (report.asked_ms < peer.asked_ms.value_or(0)) {
        return false;
    }
    peer.asked_ms = report.asked_ms;
    peer.tenants = report.tenants;
    peer.reported_settings = report.settings;
    return true;
}

void PeerReports::take(const std::string& router, const SettingsAnswer& answer) {
    if (const auto known = peers_.find(router); known != peers_.end()) {
        known->second.settings = answer.settings;
        known->second.known_settings = checksum_of(answer.settings);
    }
}

std::vector<std::pair<std::string, TenantDigest>> PeerReports::tenants(std::uint64_t now_ms) const {
    std::vector<std::pair<std::string, TenantDigest>> current;
    for (const auto& [router, peer] : peers_) {
        if (peer.is_current(now_ms)) {
            current.emplace_back(router, peer.tenants);
        }
    }
    return current;
}

std::vector<PeerSettings> PeerReports::other_settings(std::uint64_t now_ms) const {
    std::vector<PeerSettings> others;
    for (const auto& [router, peer] : peers_) {
        if (peer.is_current(now_ms) && has_other_settings(peer) && peer.known_settings != 0) {
            others.push_back({router, peer.settings});
        }
    }
    return others;
}

std::optional<RouterFindings> PeerReports::findings_of(const std::string& router,
                                                       std::uint64_t since_ms) const {
    const auto known = peers_.find(router);
    if (known == peers_.end()) {
        return std::nullopt;
    }
    const Peer& peer = known->second;
    const bool lacks_settings =
        has_other_settings(peer) && peer.known_settings != peer.reported_settings;
    return peer.findings_asked_ms >= since_ms && !lacks_settings ? peer.findings : std::nullopt;
}

}  // namespace posthaste::controlplane
