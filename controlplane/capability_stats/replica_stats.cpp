// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/capability_stats/replica_stats.h"

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

ReplicaStats::Admission ReplicaStats::admit(const routing::AgentId& agent,
                                            std::uint64_t sequence,
                                            std::uint64_t now_ms) {
    Replica& replica = replicas_[agent];
    if (const std::uint32_t token = providers_.token_of(agent); replica.token != token) {
        remove_rows(replica);
        replica = {.token = token};
    }
    if (!replica.rate.take(static_cast<std::uint32_t>(now_ms))) {
        return Admission::rate_limited;
    }
    return replica.seen.insert(sequence) ? Admission::fresh : Admission::duplicate;
}

void ReplicaStats::add(const routing::AgentId& agent,
                       routing::TenantSlot tenant,
                       std::uint64_t sequence,
                       const OfferReport& report,
                       std::uint64_t now_ms) {
    std::vector<Row>& rows = replicas_.at(agent).rows;
    auto row = std::ranges::find(rows, report.offer, &Row::offer);
    const RequestCounts& counts = report.counts;
    if (row == rows.end() && report.gauges.is_idle() &&
        counts.completed() + counts.expired + counts.cancelled + counts.rejected == 0) {
        return;
    }
    names_.admit(report.offer, tenant, now_ms)->stats.add(report.counts, now_ms);
    if (row == rows.end()) {
        if (rows.size() >= limits_.offers_per_agent || row_count_ >= limits_.offers) {
            return;
        }
        row = rows.insert(row, Row{.offer = report.offer});
        ++row_count_;
    }
    row->stats.add(report.counts, now_ms);
    row->reported_ms = now_ms;
    if (sequence >= row->sequence) {
        detach(*row);
        row->sequence = sequence;
        row->stats.gauges = report.gauges;
        attach(*row, providers_.state_of(agent, row->offer));
    }
}

const RequestStats* ReplicaStats::find(const routing::AgentId& agent, const OfferKey& offer) const {
    const auto replica = replicas_.find(agent);
    if (replica == replicas_.end() || replica->second.token != providers_.token_of(agent)) {
        return nullptr;
    }
    const auto row = std::ranges::find(replica->second.rows, offer, &Row::offer);
    return row == replica->second.rows.end() ? nullptr : &row->stats;
}

void ReplicaStats::detach(Row& row) {
    if (const auto series = std::exchange(row.counted_in, nullptr)) {
        series->stats.gauges.queued -= row.stats.gauges.queued;
        series->stats.gauges.running -= row.stats.gauges.running;
        series->reporting_providers -= row.is_available ? 1 : 0;
    }
}

void ReplicaStats::attach(Row& row, OfferState state) {
    if (state == OfferState::unreachable) {
        return;
    }
    row.is_available = state == OfferState::available;
    row.counted_in = names_.series_of(row.offer);
    row.counted_in->stats.gauges.queued += row.stats.gauges.queued;
    row.counted_in->stats.gauges.running += row.stats.gauges.running;
    row.counted_in->reporting_providers += row.is_available ? 1 : 0;
}

void ReplicaStats::remove_rows(Replica& replica) {
    std::ranges::for_each(replica.rows, detach);
    row_count_ -= replica.rows.size();
    replica.rows.clear();
}

void ReplicaStats::refresh(const routing::AgentId& agent, Replica& replica, std::uint64_t now_ms) {
    constexpr std::uint64_t kWithdrawnForMs = 60'000;
    for (auto row = replica.rows.begin(); row != replica.rows.end();) {
        const OfferState state = providers_.state_of(agent, row->offer);
        detach(*row);
        if (state == OfferState::withdrawn && row->stats.gauges.is_idle() &&
            now_ms >= row->reported_ms + kWithdrawnForMs) {
            row = replica.rows.erase(row);
            --row_count_;
        } else {
            attach(*row++, state);
        }
    }
}

bool ReplicaStats::sweep(std::uint64_t now_ms) {
    constexpr std::size_t kWorkPerCall = 32;  // agents and rows
    auto at = replicas_.lower_bound(sweep_from_);
    for (std::size_t work = 0; work < kWorkPerCall && at != replicas_.end();) {
        auto& [agent, replica] = *at;
        work += 1 + replica.rows.size();
        if (replica.token == providers_.token_of(agent)) {
            refresh(agent, replica, now_ms);
            ++at;
        } else {
            remove_rows(replica);
            at = replicas_.erase(at);
        }
    }
    sweep_from_ = at == replicas_.end() ? routing::AgentId{} : at->first;
    return at != replicas_.end();
}

}  // namespace posthaste::controlplane
