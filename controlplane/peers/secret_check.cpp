// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/secret_check.h"

#include <algorithm>
#include <ranges>
#include <span>

namespace posthaste::controlplane {

void SecretCheck::Evidence::add(const SecretNote& note, std::int64_t now_ms) {
    const std::int64_t since_ms =
        now_ms - static_cast<std::int64_t>(std::min<std::uint64_t>(note.age_ms, INT64_MAX / 2));
    if (note.state == SecretState::accepted) {
        is_valid = true;
    } else if (note.state == SecretState::unchecked) {
        held_since_ms = std::min(held_since_ms.value_or(since_ms), since_ms);
        ++files;
    } else if (note.state != SecretState::absent) {
        removed_ms = std::max(removed_ms.value_or(since_ms), since_ms);
        ++(note.state == SecretState::refused ? files : removals);
        is_firm = is_firm || note.state == SecretState::removed;
    }
}

bool SecretCheck::Evidence::is_revoked(std::int64_t running_since_ms) const {
    if (!removed_ms || is_valid) {
        return false;
    }
    const bool was_running =
        *removed_ms > std::min(running_since_ms, held_since_ms.value_or(running_since_ms));
    const bool may_be_wrong_file = removals == 1 && !is_firm && files > 0;
    return !was_running && !may_be_wrong_file;
}

void SecretCheck::start(bool has_seeds, std::uint64_t now_ms) {
    began_ms_ = now_ms;
    is_waiting_ = has_seeds && !evidence_.empty();
    if (!is_waiting_) {
        history_.note_running(now_ms);
    }
}

void SecretCheck::set_own(std::uint64_t digest) {
    own_digest_ = digest;
    begin_round();
}

void SecretCheck::begin_round() {
    ++round_;
    evidence_.clear();
    for (const std::uint64_t id : history_.ids_of(SecretState::unchecked)) {
        evidence_.push_back({.id = id});
    }
    for (Peer& peer : peers_ | std::views::values) {
        peer.answered = 0;
        peer.is_asked = false;
    }
}

void SecretCheck::set_peers(const std::vector<std::string>& routers, std::uint64_t now_ms) {
    std::map<std::string, Peer> peers;
    for (const std::string& router : routers) {
        const auto known = peers_.find(router);
        Peer& peer = peers[router] = known == peers_.end() ? Peer{} : known->second;
        peer.is_asked = false;
    }
    const bool has_changed =
        !std::ranges::equal(peers | std::views::keys, peers_ | std::views::keys);
    peers_ = std::move(peers);
    if (has_changed) {
        met_ms_ = met_ms_.value_or(now_ms);
        peers_changed_ms_ = now_ms;
        begin_round();
    }
}

void SecretCheck::take(const std::string& router, const PeerReport& report) {
    const auto known = peers_.find(router);
    if (known == peers_.end()) {
        return;
    }
    Peer& peer = known->second;
    peer.is_waiting = report.awaits_peers;
    const std::optional<std::uint64_t> before = std::exchange(peer.digest, report.tenants.secrets);
    if (before && before != peer.digest) {
        begin_round();
    }
}

void SecretCheck::take(const std::string& router,
                       const SecretsAnswer& answer,
                       std::uint64_t now_ms) {
    const auto known = peers_.find(router);
    if (known == peers_.end() || answer.round != round_ || evidence_.empty()) {
        return;
    }
    Peer& peer = known->second;
    const auto asked =
        std::span(evidence_).subspan(peer.answered) | std::views::take(kSecretsPerMessage);
    if (!std::ranges::equal(asked, answer.notes, {}, &Evidence::id, &SecretNote::id)) {
        return;
    }
    for (const SecretNote& note : answer.notes) {
        evidence_[peer.answered++].add(note, static_cast<std::int64_t>(now_ms));
    }
    peer.is_asked = false;
}

// A peer with the same secrets has removed none of them, so normally nobody is asked.
bool SecretCheck::has_open_round() const {
    return !evidence_.empty() && std::ranges::any_of(peers_, [this](const auto& peer) {
        return peer.second.digest.value_or(own_digest_) != own_digest_;
    });
}

std::vector<SecretCheck::Question> SecretCheck::take_questions() {
    std::vector<Question> questions;
    if (!has_open_round()) {
        return questions;
    }
    for (auto& [router, peer] : peers_) {
        if (questions.size() == kQuestionsPerTurn) {
            break;
        }
        if (peer.answered < evidence_.size() && !std::exchange(peer.is_asked, true)) {
            auto ids = evidence_ | std::views::drop(peer.answered) |
                       std::views::take(kSecretsPerMessage) | std::views::transform(&Evidence::id);
            questions.emplace_back(router, SecretsQuestion{round_, {ids.begin(), ids.end()}});
        }
    }
    return questions;
}

// A peer that is starting too may not know the other members yet.
bool SecretCheck::has_all_peers(std::uint64_t now_ms) const {
    const auto peers = peers_ | std::views::values;
    return !peers_.empty() &&
           std::ranges::all_of(peers, [](const Peer& peer) { return peer.digest.has_value(); }) &&
           (now_ms >= peers_changed_ms_ + kGatherMs ||
            !std::ranges::all_of(peers, &Peer::is_waiting));
}

void SecretCheck::turn(std::uint64_t now_ms) {
    const auto has_answered = [this](const Peer& peer) {
        return peer.answered == evidence_.size();
    };
    if (has_open_round() && has_all_peers(now_ms) &&
        std::ranges::all_of(peers_ | std::views::values, has_answered)) {
        for (const Evidence& secret : std::exchange(evidence_, {})) {
            if (secret.removed_ms && secret.is_revoked(history_.running_since_ms())) {
                history_.refuse(secret.id, *secret.removed_ms);
            } else if (secret.removed_ms || secret.is_valid) {
                history_.accept(secret.id);
            }
        }
    }
    if (is_waiting_ && !must_wait(now_ms)) {
        is_waiting_ = false;
        history_.note_running(now_ms);
    }
}

bool SecretCheck::must_wait(std::uint64_t now_ms) const {
    if (evidence_.empty()) {
        return false;
    }
    if (!met_ms_) {
        return now_ms < began_ms_ + kAloneMs;
    }
    const auto is_suspect = [this](const Evidence& secret) {
        return secret.is_revoked(history_.running_since_ms());
    };
    if (std::ranges::any_of(evidence_, is_suspect)) {
        return now_ms < *met_ms_ + kSuspectMs;
    }
    const auto admits_the_same = [this](const Peer& peer) {
        return peer.digest == own_digest_ && !peer.is_waiting;
    };
    return now_ms < *met_ms_ + kSilentMs && (has_open_round() || !has_all_peers(now_ms)) &&
           std::ranges::none_of(peers_ | std::views::values, admits_the_same);
}

}  // namespace posthaste::controlplane
