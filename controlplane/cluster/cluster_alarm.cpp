// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/cluster_alarm.h"

#include <algorithm>
#include <ranges>

#include "controlplane/cluster/cluster_text.h"
#include "controlplane/config/joined.h"

namespace posthaste::controlplane {

using gossip::membership::MemberEvent;
using gossip::membership::MemberEventKind;
using gossip::membership::Refusal;
using gossip::membership::SocketAddress;
using gossip::membership::UnreadablePeer;

namespace {

std::string trouble_with(const SocketAddress& peer) {
    return "unreadable " + ip_of(peer).to_text();  // its port may be another each time
}

}  // namespace

std::string reason_of(Refusal why, bool has_keys) {
    if (why == Refusal::bad_label) {
        return "its cluster has another label; set the same [cluster] label on all routers, or "
               "remove its address from the seeds";
    }
    if (why == Refusal::plaintext) {
        return "it does not encrypt, but this router does; give it the [cluster] keyring of this "
               "router";
    }
    return has_keys
               ? "it encrypts with a key that this router does not have; all routers of a "
                 "cluster need the same [cluster] keyring"
               : "it encrypts, but this router has no keys; set [cluster] keyring to a copy of "
                 "its keyring";
}

bool ClusterAlarm::is_news(const std::string& trouble, std::uint64_t now_ms) {
    std::erase_if(told_, [now_ms](const auto& told) { return now_ms >= told.second + kAgainMs; });
    return told_.size() < kToldMax && told_.emplace(trouble, now_ms).second;
}

std::optional<ClusterAlarm::Line> ClusterAlarm::on_event(const MemberEvent& event,
                                                         std::uint64_t now_ms) {
    const std::string& name = event.member.name;
    if (event.kind == MemberEventKind::lost_name) {
        conflict_ = "the name " + event.text + " of this router belongs to another member" +
                    (rival_.empty() ? "" : " at " + rival_) +
                    ". The cluster ignores this router, and its agents cannot be reached from "
                    "other routers. Set another [cluster] node, and restart";
        return is_news("lost name", now_ms) ? std::optional(Line{LogLevel::error, conflict_})
                                            : std::nullopt;
    }
    if (event.kind != MemberEventKind::name_conflict) {
        if (!name.empty() && event.member.address == conflict_at_) {  // the rival is a member now
            conflict_until_ms_ = 0;
        }
        return std::nullopt;
    }
    constexpr std::uint64_t kConflictMs = 70'000;  // members exchange their lists every 30 s
    const std::string rival = text_of(event.rival);
    if (event.member.self) {
        rival_ = rival;
    }
    const std::string known = text_of(event.member.address);
    const std::string cure = "; set another [cluster] node on one of them, and restart it";
    conflict_at_ = event.rival;
    conflict_until_ms_ = now_ms + kConflictMs;
    conflict_ =
        event.member.self
            ? "another member at " + rival + " has the name " + name + " of this router (" + known +
                  "). The cluster uses one of the two, and agents of the other one cannot be "
                  "reached" +
                  cure
            : "two members have the name " + name + ": " + known + " and " + rival +
                  ". The second one is ignored" + cure;
    return is_news("name " + name + ' ' + rival, now_ms)
               ? std::optional(Line{LogLevel::warning, conflict_})
               : std::nullopt;
}

std::optional<ClusterAlarm::Line> ClusterAlarm::on_unreadable(const UnreadablePeer& peer,
                                                              bool has_keys,
                                                              std::uint64_t now_ms) {
    if (!is_news(trouble_with(peer.address), now_ms)) {
        return std::nullopt;
    }
    return Line{LogLevel::warning,
                "cluster messages from " + ip_of(peer.address).to_text() +
                    " are refused: " + reason_of(peer.why, has_keys)};
}

std::optional<ClusterAlarm::Line> ClusterAlarm::on_turn(
    bool is_alone,
    const std::vector<SocketAddress>& seeds,
    std::uint64_t now_ms,
    const std::vector<std::string>& unresolved) {
    if (!is_alone || (seeds.empty() && unresolved.empty())) {
        alone_since_ms_.reset();
        is_told_alone_ = false;
        return std::nullopt;
    }
    alone_since_ms_ = alone_since_ms_.value_or(now_ms);
    if (is_told_alone_ || now_ms < *alone_since_ms_ + kAloneMs) {
        return std::nullopt;
    }
    is_told_alone_ = true;
    const auto is_explained = [this](const SocketAddress& seed) {
        return told_.contains(trouble_with(seed));
    };
    if (std::ranges::any_of(seeds, is_explained)) {
        return std::nullopt;  // a seed does answer, but cannot be read
    }
    auto names = seeds | std::views::transform([](const auto& seed) { return text_of(seed); }) |
                 std::ranges::to<std::vector>();
    names.append_range(unresolved);
    const auto text = joined(names);
    return Line{LogLevel::warning,
                "no cluster seed is responding (" + text +
                    "), so this router runs alone and keeps retrying. Check [cluster] seeds, and "
                    "that TCP and UDP reach them"};
}

ClusterAlarm::Line line_of_loss(const RouterMember& router, bool has_failed) {
    const std::string who = "router " + router.name + " (" + router.management.to_text() + ") ";
    return has_failed
               ? ClusterAlarm::Line{LogLevel::warning,
                                    who +
                                        "has failed: it crashed, or cannot be reached. Its agents "
                                        "are unreachable until they register elsewhere"}
               : ClusterAlarm::Line{LogLevel::notice, who + "has left the cluster"};
}

}  // namespace posthaste::controlplane
