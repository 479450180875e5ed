// SPDX-License-Identifier: BSD-3-Clause
#include "gossip/claims/route_plane.h"

#include <algorithm>
#include <utility>

#include "routing/base/check.h"

namespace posthaste::gossip::claims {

namespace {

constexpr std::size_t kLoadsPerFrame = 1'024;
constexpr std::size_t kLoadsPerFrameMin = 256;
constexpr std::uint64_t kEchoMs = 250;  // to each peer, plus 1 ms for each peer that there is
constexpr std::uint64_t kProbeScanMs = 5;
constexpr std::size_t kUnnotedMax = 65'536;  // changed agents that OwnClaims has not seen yet

}  // namespace

RoutePlane::RoutePlane(const PlaneOptions& options,
                       RouterId self,
                       const Generation& generation,
                       std::uint64_t random_seed,
                       const routing::KeyHash::Key& key)
    : state_(options, self, generation, random_seed, key) {
    CHECK(options.push_entries_max <= kEntriesMax && options.chunk_entries <= kEntriesMax);
}

std::expected<void, Refusal> RoutePlane::connect(ConnectionId connection,
                                                 bool initiated,
                                                 std::optional<RouterId> expected,
                                                 std::uint64_t now_ms) {
    if (sessions_.size() >= state_.options.sessions_max || sessions_.contains(connection)) {
        state_.refuse(Refusal::too_many_sessions);
        return std::unexpected(Refusal::too_many_sessions);
    }
    auto session = std::make_unique<Session>(state_, connection, initiated, expected);
    session->on_connect(now_ms);
    sessions_.emplace(connection, std::move(session));
    return {};
}

void RoutePlane::receive(ConnectionId connection,
                         std::span<const std::uint8_t> bytes,
                         std::uint64_t now_ms) {
    const auto found = sessions_.find(connection);
    if (found != sessions_.end()) {
        found->second->on_bytes(bytes, now_ms);
    }
}

void RoutePlane::disconnect(ConnectionId connection, std::uint64_t now_ms) {
    const auto found = sessions_.find(connection);
    if (found != sessions_.end()) {
        found->second->on_disconnect(now_ms);
        sessions_.erase(found);
    }
}

std::vector<std::uint8_t> RoutePlane::take_output(ConnectionId connection,
                                                  std::size_t bytes_max,
                                                  std::uint64_t now_ms) {
    const auto found = sessions_.find(connection);
    return found == sessions_.end() ? std::vector<std::uint8_t>{}
                                    : found->second->take_output(bytes_max, now_ms);
}

std::optional<Refusal> RoutePlane::closed(ConnectionId connection) const {
    const auto found = sessions_.find(connection);
    return found == sessions_.end() ? std::nullopt : found->second->closed();
}

std::vector<ConnectionId> RoutePlane::take_senders() {
    for (const ConnectionId connection : state_.senders) {
        if (const auto found = sessions_.find(connection); found != sessions_.end()) {
            found->second->note_sender_taken();
        }
    }
    return std::exchange(state_.senders, {});
}

void RoutePlane::set_options(const PlaneOptions& next) noexcept {
    state_.options.push_ms = next.push_ms;
    state_.options.digest_ms = next.digest_ms;
    state_.options.max_version_drift = next.max_version_drift;
    next_push_ms_ = 0;  // the old intervals may have set distant times
    next_digest_ms_ = 0;
}

void RoutePlane::on_timer(std::uint64_t now_ms) {
    state_.now_ms = now_ms;
    state_.asked.expire(state_.options.asked_ms, now_ms);
    if (!work_held_) {
        more_work_ = state_.store.work(state_.options.work_budget, now_ms);
    }
    for (const ClaimStore::Check& check : state_.store.take_checks()) {
        Session::finish(state_, check, now_ms);
    }
    settle_changes(now_ms);
    for (const ConnectionId connection : std::exchange(state_.timed, {})) {
        if (const auto found = sessions_.find(connection); found != sessions_.end()) {
            found->second->on_timer(now_ms);
        }
    }
    if (now_ms >= next_push_ms_) {
        next_push_ms_ = now_ms + state_.options.push_ms;
        push_all();
        state_.own.collect(now_ms);  // only now, so that peers have got the withdrawals
    }
    if (now_ms >= next_probe_ms_) {
        next_probe_ms_ = now_ms + kProbeScanMs;
        const std::uint64_t interval_ms = std::min(kEchoMs + state_.peers.size(), 2 * kEchoMs);
        for (Session* const peer : state_.peers) {
            peer->probe(interval_ms, now_ms);
        }
    }
    if (now_ms >= next_load_ms_) {
        send_loads(now_ms);
    }
    if (now_ms >= next_digest_ms_) {
        next_digest_ms_ = now_ms + state_.options.digest_ms;
        send_digest();
    }
    if (now_ms >= next_floor_ms_) {
        next_floor_ms_ = now_ms + state_.options.floor_ms;
        state_.floor_to_tell = state_.store.row(state_.store.self())->floor;
    }
}

std::uint64_t RoutePlane::next_due_ms() const noexcept {
    return more_work_ || !unnoted_.empty()
               ? 0
               : std::min(std::min(next_push_ms_, next_load_ms_), next_digest_ms_);
}

void RoutePlane::settle_changes(std::uint64_t now_ms) {
    const std::vector<routing::AgentId> changed = state_.store.take_changes();
    changes_.insert(changes_.end(), changed.begin(), changed.end());
    unnoted_.insert(unnoted_.end(), changed.begin(), changed.end());
    // Normally half of the budget; the store has the other half. More only if the queue exceeds its
    // limit, when peers send more changes than that for a long time.
    const std::size_t over = unnoted_.size() - std::min(unnoted_.size(), kUnnotedMax);
    const auto noted = unnoted_.begin() +
                       static_cast<std::ptrdiff_t>(std::min(
                           unnoted_.size(), std::max(over, state_.options.work_budget / 2 + 1)));
    state_.own.note_changes(std::vector<routing::AgentId>(unnoted_.begin(), noted), now_ms);
    unnoted_.erase(unnoted_.begin(), noted);
    for (const routing::AgentId& agent : state_.own.take_superseded(now_ms)) {
        Event event{.kind = EventKind::close_session, .agent = agent};
        if (const auto best = state_.store.best(agent)) {
            event.router = best->router;
        }
        state_.note(event);
    }
    for (const MoveLimit::Frozen& frozen : state_.own.take_alarms()) {
        state_.note({.kind = EventKind::frozen, .agent = frozen.agent, .number = frozen.until_ms});
    }
}

// Pushes to all peers if they are few. Otherwise they take turns, so that the work of a round does
// not grow with their number, and each peer's wait has a bound.
void RoutePlane::push_all() {
    const std::vector<Session*>& peers = state_.peers;
    const PushBasis basis{
        state_.store.row(state_.store.self())->at, state_.floor_to_tell, state_.peer_changes};
    if (std::exchange(push_basis_, basis) != basis) {
        peers_done_ = 0;
    }
    const bool in_turn = peers.size() > state_.options.push_peers_all;
    std::size_t left = in_turn ? state_.options.push_peers_in_turn : peers.size();
    for (std::size_t i = 0; i < peers.size() && left > 0 && peers_done_ < peers.size(); ++i) {
        push_turn_ %= peers.size();
        const Session::Pushed pushed = peers[push_turn_++]->push();
        left -= pushed.sent ? 1 : 0;
        peers_done_ = pushed.is_done ? peers_done_ + 1 : 0;
    }
}

// Each load goes to every peer. So with many peers, fewer are sent, and less often.
void RoutePlane::send_loads(std::uint64_t now_ms) {
    const std::size_t all = std::max<std::size_t>(state_.options.push_peers_all, 1);
    const std::size_t rounds = std::max<std::size_t>((state_.peers.size() + all - 1) / all, 1);
    next_load_ms_ = now_ms + rounds * state_.options.load_ms;
    const auto loads = state_.own.take_loads(std::max(kLoadsPerFrame / rounds, kLoadsPerFrameMin));
    if (loads.empty()) {
        return;
    }
    // This load must not overtake its claim, which tells publishers when the silence began.
    if (std::ranges::any_of(loads,
                            [](const auto& one) { return one.second == routing::kSilentLoad; })) {
        push_all();
    }
    state_.push_frame = {};  // a peer that gets it later would be left with the old loads
    const Message message = LoadUpdate{state_.store.row(state_.store.self())->at.generation, loads};
    const auto frame = encode(message, state_.cluster);
    for (Session* const peer : state_.peers) {
        if (peer->has_spare_room()) {  // claims have priority
            peer->send_frame(kind_of(message), frame);
        } else {
            peer->resend_loads();
        }
    }
}

void RoutePlane::send_digest() {
    if (!state_.peers.empty()) {
        state_.peers[state_.draw() % state_.peers.size()]->send_root();
    }
}

void RoutePlane::set_member(RouterId router, Membership membership) {
    if (router == state_.store.self()) {
        return;  // our own liveness is for others to decide
    }
    if (membership == Membership::forgotten) {
        state_.store.forget(router);
        state_.behind.erase(number(router));
    } else {
        state_.store.set_eligible(router, membership == Membership::alive);
    }
    state_.catch_up.follow_member(router);
    // If its host has restarted, only a message shows that the connection is dead.
    if (Session* const session = state_.session_of(router);
        session != nullptr && membership == Membership::alive) {
        session->send_root();
    }
}

bool RoutePlane::has_leftovers_at_peers(RouterId router) const {
    return std::ranges::any_of(
        state_.peers, [router](const Session* peer) { return peer->has_leftovers_of(router); });
}

void RoutePlane::send_outage_report(RouterId peer, const OutageReport& report) {
    if (Session* const session = state_.session_of(peer)) {
        session->send(report);
    }
}

std::map<RouterId, OutageReport> RoutePlane::take_outage_reports() {
    return std::exchange(state_.outage_reports, {});
}

void RoutePlane::send_holder_message(const HolderMessage& message) {
    if (Session* const session = state_.session_of(message.peer)) {
        std::visit([session](const auto& body) { session->send(body); }, message.body);
    }
}

std::vector<HolderMessage> RoutePlane::take_holder_messages() {
    return std::exchange(state_.holder_messages, {});
}

void RoutePlane::compare_all() {
    for (Session* const peer : state_.peers) {
        peer->ask_rows();
    }
}

const PeerComparison* RoutePlane::comparison_with(RouterId peer) const {
    const auto found = state_.compared.find(number(peer));
    return found == state_.compared.end() ? nullptr : &found->second;
}

void RoutePlane::discover(const routing::AgentId& agent) {
    state_.counters.questions_displaced += state_.asked.put(agent, {}, state_.now_ms) ? 0 : 1;
    const Message question = Discover{agent};
    const auto frame = encode(question, state_.cluster);
    for (Session* const peer : state_.peers) {
        peer->send_frame(kind_of(question), frame);
    }
}

std::vector<ProviderQuestion> RoutePlane::take_questions(std::size_t count) {
    const auto end = state_.questions.begin() +
                     static_cast<std::ptrdiff_t>(std::min(count, state_.questions.size()));
    std::vector<ProviderQuestion> taken(state_.questions.begin(), end);
    state_.questions.erase(state_.questions.begin(), end);
    return taken;
}

void RoutePlane::answer(const ProviderQuestion& question,
                        std::span<const routing::AgentId> agents) {
    if (Session* const peer = state_.session_of(question.router)) {
        peer->tell_providers(question.key, agents);
    }
}

bool RoutePlane::tell_not_here(RouterId router, const routing::AgentId& agent) {
    Session* const peer = state_.session_of(router);
    return peer != nullptr && peer->tell_not_here(agent);
}

std::vector<routing::AgentId> RoutePlane::take_changes() {
    taken_changes_ += changes_.size();
    return std::exchange(changes_, {});
}

std::vector<routing::AgentId> RoutePlane::take_load_changes() {
    return state_.store.take_load_changes();
}

std::vector<Event> RoutePlane::take_events() {
    std::vector<Event> events(state_.events.begin(), state_.events.end());
    state_.events.clear();
    return events;
}

}  // namespace posthaste::gossip::claims
