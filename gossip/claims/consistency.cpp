// SPDX-License-Identifier: BSD-3-Clause
#include "gossip/claims/consistency.h"

#include <algorithm>
#include <limits>
#include <tuple>
#include <utility>

namespace posthaste::gossip::claims {

namespace {

// Our row of a router and the peer's. One of them may be null.
struct RowPair {
    std::uint64_t router = 0;
    std::pair<const DigestRow*, const DigestRow*> rows;
};

// In the order of the routers. Of several rows for one router, the last counts.
std::vector<RowPair> pairs(std::span<const DigestRow> local, std::span<const DigestRow> peer) {
    std::vector<RowPair> all;
    all.reserve(local.size() + peer.size());
    for (const DigestRow& row : local) {
        all.push_back({number(row.router), {&row, nullptr}});
    }
    for (const DigestRow& row : peer) {
        all.push_back({number(row.router), {nullptr, &row}});
    }
    std::ranges::stable_sort(all, {}, &RowPair::router);
    std::vector<RowPair> joined;
    joined.reserve(all.size());
    for (const RowPair& one : all) {
        if (joined.empty() || joined.back().router != one.router) {
            joined.push_back(one);
        } else if (one.rows.first != nullptr) {
            joined.back().rows.first = one.rows.first;
        } else {
            joined.back().rows.second = one.rows.second;
        }
    }
    return joined;
}

// nullopt: the claim wins, and no other claim has the same rank.
std::optional<Conflict> conflict_of(const ClaimStore& store, RouterId source, const Entry& entry) {
    if (!store.contested(entry.key)) {
        return std::nullopt;
    }
    const Claimant said{source, entry.body};
    bool concurrent = false;
    for (const Winner& other : store.claims_of(entry.key)) {
        concurrent = concurrent ||
                     compare_claims({other.router, other.body}, said) == Comparison::concurrent;
    }
    const auto winners = store.winners(entry.key);
    if (winners.empty()) {
        return std::nullopt;  // all routers with a claim are out
    }
    const bool theirs = winners.front().router == source;
    if (theirs && !concurrent) {
        return std::nullopt;  // no other claim, or a regular move
    }
    const bool both = winners.size() > 1 && entry.body.multi;
    return Conflict{entry.key,
                    both     ? ConflictVerdict::merge
                    : theirs ? ConflictVerdict::accept_remote
                             : ConflictVerdict::reject_remote,
                    winners.front().router,
                    winners.front().at};
}

}  // namespace

Comparison compare_versions(const Position& local, const Position& source) noexcept {
    if (local == source) {
        return Comparison::equal;
    }
    return source < local ? Comparison::local_newer : Comparison::source_newer;
}

Comparison compare_claims(const Claimant& local, const Claimant& source) noexcept {
    const auto order = [](const ClaimBody& body) {
        return std::make_tuple(body.epoch, body.mobility);
    };
    if (order(local.body) != order(source.body)) {
        return order(local.body) < order(source.body) ? Comparison::source_newer
                                                      : Comparison::local_newer;
    }
    return local.router == source.router ? Comparison::equal : Comparison::concurrent;
}

UpdateResult apply_routing_update(ClaimStore& store,
                                  const Range& range,
                                  std::span<const Entry> entries) {
    UpdateResult result;
    if (const auto row = store.row(range.router)) {
        result.comparison = compare_versions(row->at, range.to);
    }
    if (const auto applied = store.apply(range, entries); !applied) {
        result.outcome = UpdateOutcome::rejected;
        result.refusal = applied.error();
        result.mismatch = store.row(range.router);
        return result;
    }
    for (const Entry& entry : entries) {
        if (entry.gone || entry.kind != RecordKind::claim) {
            continue;
        }
        if (result.conflicts.size() == kConflictsReported) {
            break;
        }
        if (auto conflict = conflict_of(store, range.router, entry)) {
            result.outcome = UpdateOutcome::merged;
            result.conflicts.push_back(*conflict);
        }
    }
    return result;
}

// If the generations differ, every record of the newer one is missing.
std::uint64_t lag(const Position& local, const Position& source) noexcept {
    if (local.generation != source.generation) {
        return std::max(std::max(local, source).version, std::uint64_t{1});
    }
    return local.version < source.version ? source.version - local.version
                                          : local.version - source.version;
}

RowComparison compare_rows(std::span<const DigestRow> local,
                           std::span<const DigestRow> peer,
                           std::size_t most) {
    RowComparison found;
    Drift& drift = found.drift;
    for (const auto& [router, rows] : pairs(local, peer)) {
        DigestRow none{};
        none.router = RouterId{router};
        const DigestRow& ours = rows.first == nullptr ? none : *rows.first;
        const DigestRow& theirs = rows.second == nullptr ? none : *rows.second;
        const std::uint64_t apart = lag(ours.at, theirs.at);
        drift.sum = apart > std::numeric_limits<std::uint64_t>::max() - drift.sum
                        ? std::numeric_limits<std::uint64_t>::max()
                        : drift.sum + apart;
        if (apart > drift.max) {
            drift.max = apart;
            drift.router = RouterId{router};
        }
        if (found.differences.size() < most &&
            (ours.at != theirs.at || ours.fingerprint != theirs.fingerprint)) {
            found.differences.push_back({RouterId{router}, ours.at, theirs.at});
        }
    }
    return found;
}

std::vector<RouterId> detect_route_inconsistencies(std::span<const DigestRow> local,
                                                   std::span<const DigestRow> peer) {
    std::vector<RouterId> found;
    for (const auto& [router, rows] : pairs(local, peer)) {
        if (rows.first != nullptr && rows.second != nullptr && rows.first->at == rows.second->at &&
            rows.first->fingerprint != rows.second->fingerprint) {
            found.push_back(RouterId{router});
        }
    }
    return found;
}

}  // namespace posthaste::gossip::claims
