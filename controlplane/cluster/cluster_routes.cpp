// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/cluster_routes.h"

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

namespace claims = gossip::claims;

using claims::EventKind;
using routing::AgentId;
using routing::Origin;
using Mark = claims::ClaimStore::Mark;

namespace {

// Above this number of changed agents the route plane pauses its own work, and above the second one
// it reads less, and a turn has a greater budget.
constexpr std::size_t kChangedHigh = 65'536;
constexpr std::size_t kChangedMax = 1'048'576;

constexpr std::size_t kMarkedPerTurn = 64;
constexpr std::size_t kClosedPerTurn = 256;
constexpr std::size_t kToCloseMax = 65'536;  // the plane reports further ones again

}  // namespace

ClusterRoutes::ClusterRoutes(const Parts& parts, const Options& options)
    : parts_(parts), options_(options) {
    parts_.rib.track_claims();
    parts_.fib.follow(*this);
}

ClusterRoutes::Done ClusterRoutes::turn(const Input& input) {
    now_ms_ = input.now_ms;
    claims_ahead_ms_ = input.claims_ms - input.now_ms;
    if (!std::exchange(started_, true)) {
        parts_.rib.end_of_restored();
    }
    routers_changed_ = false;
    for (const RouterMember& member : input.routers) {
        serve_router(member);
    }
    if (routers_changed_) {
        parts_.rib.set_other_routers(static_cast<unsigned>(peers_.size()));
    }
    serve_events(input);
    close_sessions();
    follow_next_hops();
    claim_sessions();
    const auto changed = parts_.plane.take_changes();
    changed_.insert(changed_.end(), changed.begin(), changed.end());
    const bool may_write = !input.next_hops_pending && !routers_changed_;
    const bool goes_on = may_write && write_routes(input.budget);
    parts_.plane.hold_work(changed_.size() > kChangedHigh);
    parts_.plane.hold_input(changed_.size() > kChangedMax);
    loads_.publish(now_ms_);
    questions_.discover();
    questions_.answer_questions();
    tell_misrouted(input.misrouted);
    retry_routers(now_ms_ >= next_retry_ms_);
    if (now_ms_ >= next_retry_ms_) {
        next_retry_ms_ = now_ms_ + options_.retry_ms;
        refused_go_on_ = true;
        offers_go_on_ = true;
    }
    retry_refused();
    const bool more = !changed_.empty() || loads_.has_pending();
    const bool has_queued =
        !to_close_.empty() || questions_.has_more_to_ask() || !routers_to_retry_.empty();
    return {.more = (goes_on && more) || has_queued || parts_.rib.unclaimed_count() > 0,
            .routers_changed = routers_changed_};
}

void ClusterRoutes::serve_events(const Input& input) {
    for (const claims::Event& event : input.events) {
        if (event.kind == EventKind::discovered) {
            questions_.take_answer(event);
        } else if (event.kind == EventKind::close_session && to_close_.size() < kToCloseMax) {
            to_close_.push_back(event.agent);
        }
    }
}

void ClusterRoutes::close_sessions() {
    for (std::size_t left = std::min(to_close_.size(), kClosedPerTurn); left > 0; --left) {
        const AgentId agent = to_close_.front();
        to_close_.pop_front();
        if (!parts_.plane.own().is_over(agent)) {
            continue;  // the agent may have returned meanwhile
        }
        const routing::AgentRecord* const record = parts_.rib.find_agent(agent);
        if (record != nullptr && record->registration.origin == Origin::registered) {
            ++counts_.sessions_closed;
            static_cast<void>(parts_.rib.deregister_agent(agent, nullptr));
        }
    }
}

// The Rib's changes come first, so that an agent that left is not looked for here. False: the Fib
// has no free entry until a grace period ends.
bool ClusterRoutes::write_routes(std::size_t budget) {
    loads_.update(budget);  // of agents whose routes earlier turns have written
    const std::size_t count =
        std::min(changed_.size(), changed_.size() > kChangedMax ? 4 * budget : budget);
    if (!parts_.fib.write_changes() || !parts_.fib.write_some(changed_, count)) {
        return false;
    }
    retry_waiting();
    retry_offers();
    drop_leaving(budget);
    static_cast<void>(parts_.router_table.move_routes(budget, now_ms_, parts_.fib));
    return true;
}

// False: as above. The agent is then looked at in a later turn.
bool ClusterRoutes::write(const AgentId& agent) {
    if (parts_.fib.write(agent)) {
        return true;
    }
    changed_.push_back(agent);
    return false;
}

// Agents for whose claim the table had no room.
void ClusterRoutes::retry_waiting() {
    const auto waiting = [this] { return parts_.plane.store().marked(Mark::no_route); };
    for (std::size_t left = kMarkedPerTurn; left > 0 && waiting() > 0 && parts_.fib.has_room();
         --left) {
        const AgentId agent = *parts_.plane.next_marked(Mark::no_route);
        if (!write(agent) || parts_.fib.find(agent) == nullptr) {
            return;
        }
    }
    table_was_full_ = table_was_full_ && waiting() > 0;
}

// Routes without the capabilities of their agent. Goes on as long as some find room.
void ClusterRoutes::retry_offers() {
    if (!std::exchange(offers_go_on_, false)) {
        return;
    }
    const std::size_t before = parts_.plane.store().marked(Mark::no_capabilities);
    for (std::size_t left = std::min(before, kMarkedPerTurn); left > 0; --left) {
        const auto agent = parts_.plane.next_marked(Mark::no_capabilities);
        if (!agent || !write(*agent)) {
            break;
        }
    }
    offers_go_on_ = parts_.plane.store().marked(Mark::no_capabilities) < before;
}

ClusterRoutesCounts ClusterRoutes::counts() const {
    const claims::ClaimStore& store = parts_.plane.store();
    ClusterRoutesCounts counts = counts_;
    counts.routers = peers_.size();
    counts.routers_waiting = refused_routers_.size();
    counts.pending = changed_.size();
    counts.waiting = store.marked(Mark::no_route);
    counts.unclaimed = parts_.rib.refused_count();
    counts.own_pending = parts_.rib.unclaimed_count();
    counts.without_offers = store.marked(Mark::no_capabilities);
    counts.routes_set = parts_.fib.claims_written();
    counts.routes_removed = parts_.fib.claims_removed();
    counts.displaced = parts_.fib.displaced();
    return counts;
}

}  // namespace posthaste::controlplane
