// SPDX-License-Identifier: BSD-3-Clause
// Receives ranges: stores them separately until their commit, then applies them completely or not
// at all.
#include <algorithm>
#include <utility>

#include "gossip/claims/session.h"

namespace posthaste::gossip::claims {

namespace {

constexpr std::uint32_t kAttemptsMax = 3;  // without delay; further attempts follow the next digest
// A range also carries the changes made while it is sent. With this many times the records of a
// full table, these may take over 90% of the link.
constexpr std::uint64_t kRangeTablesMax = 16;

bool is_lack_of_room(Refusal why) {
    return why == Refusal::store_full || why == Refusal::sets_full || why == Refusal::origins_full;
}

}  // namespace

std::vector<Session::Pulling>::iterator Session::find_pull(std::uint32_t id) {
    return std::find_if(
        pulls_.begin(), pulls_.end(), [id](const Pulling& pull) { return pull.id == id; });
}

void Session::fail(std::vector<Pulling>::iterator pull, Refusal why, bool tell) {
    if (pull->staging != kNoKeyspace) {
        state_.store.drop_staging(pull->staging);
    }
    state_.pulling.erase(number(pull->router));
    if (is_lack_of_room(why)) {
        state_.catch_up.note_refusal(pull->router, pull->count, heard_ms_);
    }
    state_.refuse(why);
    ++state_.counters.pulls_failed;
    if (tell) {
        send(RangeAbort{pull->id, false, why});
    }
    pulls_.erase(pull);
}

void Session::take(const RangeBegin& begin, std::uint64_t now_ms) {
    const auto pull = find_pull(begin.id);
    if (pull == pulls_.end() || pull->begun) {
        state_.refuse(Refusal::unasked_range);
        return;
    }
    if (begin.router != pull->router) {
        fail(pull, Refusal::foreign_keyspace, true);
        return;
    }
    const bool as_asked = begin.from == pull->from && begin.generation == pull->generation;
    if (begin.from != 0 && !as_asked) {
        fail(pull, Refusal::not_from_start, true);
        return;
    }
    pull->begun = true;
    pull->heard_ms = now_ms;
    pull->from = begin.from;
    pull->generation = begin.generation;
    if (begin.from == 0) {
        const auto staging = state_.store.open_staging(begin.router, begin.generation);
        if (!staging) {
            fail(pull, staging.error(), true);
            return;
        }
        pull->staging = *staging;
    }
}

void Session::take(const RangeChunk& chunk, std::uint64_t now_ms) {
    const auto pull = find_pull(chunk.id);
    if (pull == pulls_.end() || !pull->begun) {
        state_.refuse(Refusal::unasked_range);  // or one that has just failed here
        return;
    }
    if (chunk.sequence != pull->chunks) {
        fail(pull, Refusal::sequence_jump, true);
        return;
    }
    // Every chunk must have entries, and their total is limited. Otherwise a peer could block the
    // keyspace for other pulls.
    if (chunk.entries.empty()) {
        fail(pull, Refusal::malformed, true);
        return;
    }
    if (pull->count >= kRangeTablesMax * state_.options.store.limits.records_max) {
        fail(pull, Refusal::range_too_large, true);
        return;
    }
    ++pull->chunks;
    pull->heard_ms = now_ms;
    pull->count += chunk.entries.size();
    state_.counters.entries_received += chunk.entries.size();
    if (pull->staging == kNoKeyspace) {
        extend_delta(pull, chunk.entries, now_ms);
        return;
    }
    const std::span<const Entry> entries(chunk.entries);
    for (std::size_t i = 0; i < entries.size(); ++i) {
        if (i % ClaimTable::kPrefetchMax == 0) {
            state_.store.prefetch(
                entries.subspan(i, std::min(entries.size() - i, ClaimTable::kPrefetchMax)));
        }
        if (const auto good = state_.store.stage(pull->staging, entries[i]); !good) {
            fail(pull, good.error(), true);
            return;
        }
    }
}

// Applies a long delta in parts, so that no single step grows with its length.
void Session::extend_delta(std::vector<Pulling>::iterator pull,
                           std::span<const Entry> entries,
                           std::uint64_t now_ms) {
    pull->entries.insert(pull->entries.end(), entries.begin(), entries.end());
    if (pull->entries.size() <= state_.options.delta_entries_max) {
        return;
    }
    const Range part{.router = pull->router,
                     .from = pull->from,
                     .to = {pull->generation, pull->entries.back().version},
                     .is_part = true};
    if (const auto why = apply_delta(part, pull->entries, now_ms)) {
        fail(pull, *why, true);
        return;
    }
    ask_for_loads(*pull);
    pull->from = part.to.version;
    pull->entries.clear();
}

// After a refusal, the next digest shows what to pull.
std::optional<Refusal> Session::apply_delta(const Range& range,
                                            std::span<const Entry> entries,
                                            std::uint64_t now_ms) {
    const UpdateResult result = apply_routing_update(state_.store, range, entries);
    ++state_.counters.updates[static_cast<std::size_t>(result.outcome)];
    if (result.refusal) {
        return result.refusal;
    }
    state_.counters.deltas_applied += range.is_part ? 0 : 1;
    return settle(result, range, static_cast<std::uint32_t>(range.fingerprint), now_ms);
}

void Session::take(const RangeCommit& message, std::uint64_t now_ms) {
    const auto pull = find_pull(message.id);
    if (pull == pulls_.end() || !pull->begun) {
        state_.refuse(Refusal::unasked_range);
        return;
    }
    if (message.chunks != pull->chunks || message.entries != pull->count) {
        fail(pull, Refusal::incomplete_range, false);
        return;
    }
    if (const auto why = commit(*pull, message, now_ms)) {
        fail(pull, *why, false);
        return;
    }
    ask_for_loads(*pull);
    const RouterId router = pull->router;
    state_.catch_up.note_progress(router);
    state_.behind.erase(number(router));
    state_.pulling.erase(number(router));
    pulls_.erase(find_pull(message.id));
    // Another range from a third router would again be out of date when it arrives. Only the owner
    // follows its range with the later changes.
    const auto lag = state_.catch_up.lags().find(router);
    if (Session* const owner = state_.session_of(router);
        owner != nullptr && owner != this && lag != state_.catch_up.lags().end()) {
        owner->heard_of(router, lag->second.latest.value_or(Position{}), now_ms);
    }
}

std::optional<Refusal> Session::commit(Pulling& pull,
                                       const RangeCommit& commit,
                                       std::uint64_t now_ms) {
    const Range range{.router = pull.router,
                      .from = pull.from,
                      .to = {pull.generation, commit.to},
                      .floor = commit.floor,
                      .fingerprint = commit.fingerprint};
    if (pull.staging == kNoKeyspace) {
        return apply_delta(range, pull.entries, now_ms);
    }
    if (state_.store.staged_fingerprint(pull.staging) != commit.fingerprint) {
        ++state_.counters.fingerprint_mismatches;
        return Refusal::fingerprint_mismatch;
    }
    const auto before = state_.store.row(pull.router);
    const bool is_major = !before || before->at.generation != pull.generation ||
                          pull.count > state_.options.delta_entries_max;
    if (const auto good = state_.store.publish(pull.staging, range, now_ms, pull.repair); !good) {
        ++state_.counters.updates[static_cast<std::size_t>(UpdateOutcome::rejected)];
        return good.error();
    }
    pull.staging = kNoKeyspace;
    ++state_.counters.updates[static_cast<std::size_t>(UpdateOutcome::applied)];
    ++state_.counters.snapshots_published;
    state_.counters.major_snapshots += is_major ? 1 : 0;
    if (pull.repair) {
        ++state_.counters.repairs;
        state_.note({.kind = EventKind::repaired, .router = pull.router});
    }
    return std::nullopt;
}

// Handles the result of an update: answers the sender, reports conflicts, and starts a pull if
// something is missing. `fingerprint`: the lower 32 bits.
std::optional<Refusal> Session::settle(const UpdateResult& result,
                                       const Range& range,
                                       std::uint32_t fingerprint,
                                       std::uint64_t now_ms) {
    const RouterId self = state_.store.self();
    if (result.refusal) {
        state_.catch_up.hear(range.router, range.to);
        if (is_lack_of_room(*result.refusal)) {
            state_.catch_up.note_refusal(range.router, 0, now_ms);
        } else if (*result.refusal == Refusal::gap || *result.refusal == Refusal::not_from_start) {
            pull(range.router, range.to.generation, now_ms, false);
        } else if (*result.refusal == Refusal::not_newer && result.mismatch &&
                   range.to < result.mismatch->at) {
            send(VersionMismatch{*result.mismatch});
        }
        return result.refusal;
    }
    for (const Conflict& conflict : result.conflicts) {
        state_.note({.kind = EventKind::conflict, .router = range.router, .agent = conflict.agent});
        Session* const origin = state_.session_of(range.router);
        if (conflict.verdict == ConflictVerdict::reject_remote && conflict.winner == self &&
            origin != nullptr) {
            origin->send(Superseded{conflict.agent, self, state_.store.row(self)->at});
        }
    }
    check_fingerprint(range, fingerprint);
    return std::nullopt;
}

void Session::check_fingerprint(const Range& range, std::uint32_t fingerprint) {
    const auto row = state_.store.row(range.router);
    if (row && row->at == range.to && static_cast<std::uint32_t>(row->fingerprint) != fingerprint) {
        ++state_.counters.fingerprint_mismatches;
        check_differing(*row);
    }
}

void Session::take(const Push& push, std::uint64_t now_ms) {
    state_.counters.entries_received += push.entries.size();
    const auto held = state_.store.row(peer_);
    if (!held || tag_of(held->at.generation) != push.life) {
        ++state_.counters.updates[static_cast<std::size_t>(UpdateOutcome::rejected)];
        state_.refuse(Refusal::not_from_start);
        probe_.void_requests();
        if (!state_.pulling.contains(number(peer_))) {
            send_root_again(now_ms);  // the peer's rows will show what to pull
        }
        return;
    }
    const Range range{
        .router = peer_, .from = push.from, .to = {held->at.generation, push.to}, .floor = 0};
    probe_.note_announced(range.to);
    // A push may be older than the parts of a long delta that came from a third router.
    const UpdateResult result =
        state_.store.keyspace(peer_)->applied_to != 0
            ? UpdateResult{.outcome = UpdateOutcome::rejected, .refusal = Refusal::gap}
            : apply_routing_update(state_.store, range, push.entries);
    ++state_.counters.updates[static_cast<std::size_t>(result.outcome)];
    if (const auto why = settle(result, range, push.fingerprint, now_ms)) {
        state_.refuse(*why);
    } else {
        ++state_.counters.pushes_applied;
        state_.catch_up.note_progress(peer_);
    }
}

void Session::take_abort(const RangeAbort& abort, std::uint64_t now_ms) {
    const auto pulled = find_pull(abort.id);
    if (pulled == pulls_.end()) {
        return;
    }
    // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): fail() erases the original
    const Pulling ended = *pulled;
    fail(pulled, abort.why, false);
    // The keyspace changed while the peer read it. Request it again.
    if (abort.why == Refusal::range_aborted && ended.attempt < kAttemptsMax) {
        pull(ended.router, ended.generation, now_ms, ended.repair);
        if (!pulls_.empty() && pulls_.back().router == ended.router) {
            pulls_.back().attempt = ended.attempt + 1;
        }
    }
}

void Session::take(const LoadUpdate& update, std::uint64_t /*now_ms*/) {
    for (const auto& [agent, load] : update.loads) {
        state_.store.set_load(peer_, update.generation, agent, load);
    }
    for (Pulling& pull : pulls_) {
        pull.has_missed_loads = pull.has_missed_loads || pull.router == peer_;
    }
}

// Call this when a range or a part of it has been applied. A third router's loads may be out of
// date. Without a session, the owner resends its loads when the next one starts.
void Session::ask_for_loads(const Pulling& pull) {
    Session* const owner = state_.session_of(pull.router);
    if (owner != nullptr && (owner != this || pull.has_missed_loads)) {
        owner->send(LoadsAsk{});
    }
}

}  // namespace posthaste::gossip::claims
