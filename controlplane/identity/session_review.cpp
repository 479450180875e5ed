// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/session_review.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kReviewedBucketsPerTurn = 1'024;
constexpr std::size_t kReviewChangesPerTurn = 256;

}  // namespace

bool SessionReview::turn(std::uint64_t now_ms) {
    if (!bucket_ && std::exchange(is_wanted_, false)) {
        bucket_ = 0;
        begun_ms_ = now_ms;
    }
    review_slice(now_ms);
    return remove_due(now_ms) || bucket_.has_value() || is_wanted_;
}

void SessionReview::expel(const routing::AgentId& agent) {
    const routing::AgentRecord* const held = rib_.find_agent(agent);
    if (held != nullptr && held->registration.origin == routing::Origin::registered) {
        remove(held->registration);
    }
}

void SessionReview::review_slice(std::uint64_t now_ms) {
    const routing::Rib::Agents& agents = rib_.agents();
    std::vector<const routing::AgentRecord*> of_bucket;  // a removal invalidates iterators
    std::size_t changes = 0;
    for (std::size_t left = kReviewedBucketsPerTurn;
         left > 0 && changes < kReviewChangesPerTurn && bucket_;
         --left) {
        const std::size_t bucket = *bucket_;
        of_bucket.clear();
        for (auto at = agents.begin(bucket); at != agents.end(bucket); ++at) {
            of_bucket.push_back(&at->second);
        }
        for (const routing::AgentRecord* const agent : of_bucket) {
            if (const Standing standing = authenticator_.standing_of(*agent);
                standing != Standing::admitted) {
                enforce(*agent, standing, now_ms);
                ++changes;
            }
        }
        bucket_ = bucket + 1 < agents.bucket_count() ? std::optional(bucket + 1) : std::nullopt;
    }
}

void SessionReview::enforce(const routing::AgentRecord& agent,
                            Standing standing,
                            std::uint64_t now_ms) {
    constexpr std::uint64_t kGraceMinMs = 500;  // at the end of a long review
    const routing::Registration& held = agent.registration;
    if (standing == Standing::unruled ||
        (standing == Standing::renamed && !change_tenant(agent, now_ms))) {
        remind(held);
        remove(held);
        return;
    }
    if (held.credentials.session.rules_version >= routing::SessionKey::kFirstRules) {
        rib_.end_session_key(held.agent);
        ++ended_;
    }
    if (standing == Standing::refused) {
        refused_.push_back({held.agent,
                            held.credentials.secret,
                            std::max(begun_ms_ + kGraceMs, now_ms + kGraceMinMs)});
        if (rib_.heartbeat_ms() >= kGraceMs) {
            remind(held);
        }
    }
}

bool SessionReview::change_tenant(const routing::AgentRecord& agent, std::uint64_t now_ms) {
    routing::Registration next = agent.registration;
    next.offers = rib_.offers_of(agent.offers);
    next.credentials.tenant = authenticator_.tenants().of_secret(next.credentials.secret)->number;
    rib_.look_again(next.agent);
    return rib_.register_agent(std::move(next), now_ms).has_value();
}

// A client without a key would hand the reminder to its program.
void SessionReview::remind(const routing::Registration& held) {
    if (!held.credentials.owner.is_none() && reminders_.size() < rib_.routes_max()) {
        reminders_.push_back({held.agent, held.endpoint});
    }
}

// After a restart, only the agent's record tells that its secret was valid.
void SessionReview::remove(const routing::Registration& held) {
    authenticator_.note_removed(held.credentials.secret);
    removed_ += rib_.deregister_agent(held.agent, nullptr).has_value() ? 1 : 0;
}

// The removal of very many agents begins earlier, so that it ends in time.
bool SessionReview::remove_due(std::uint64_t now_ms) {
    constexpr std::size_t kRemovedPerMs = 200;  // about
    for (std::size_t left = kReviewChangesPerTurn; left > 0; --left) {
        if (refused_.empty() ||
            refused_.front().due_ms > now_ms + refused_.size() / kRemovedPerMs) {
            return false;
        }
        const routing::AgentRecord* const agent = rib_.find_agent(refused_.front().agent);
        if (agent != nullptr && agent->registration.credentials.secret == refused_.front().secret &&
            authenticator_.standing_of(*agent) == Standing::refused) {
            remove(agent->registration);
        }
        refused_.pop_front();
    }
    return true;
}

}  // namespace posthaste::controlplane
