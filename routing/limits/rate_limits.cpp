// SPDX-License-Identifier: BSD-3-Clause
#include "routing/limits/rate_limits.h"

#include <algorithm>
#include <bit>

namespace posthaste::routing {

namespace {

constexpr std::uint32_t kReportCostMin = RateLimits::kAckCostMin;

bool is_free_report(const MeteredFrame& frame, AgentMeter& meter) noexcept {
    const std::uint32_t cost = std::max(frame.bytes(), kReportCostMin);
    std::uint32_t saved = meter.report_bytes.load(std::memory_order_relaxed);
    while (saved >= cost && !meter.report_bytes.compare_exchange_weak(
                                saved, saved - cost, std::memory_order_relaxed)) {
    }
    return saved >= cost;
}

// The limits of one sender.
struct RatePayer {
    RatePayer(const RateLimits& limits, std::uint16_t port, RateSender sender) noexcept
        : of_port(limits.ports[port].section),
          of_tenant(sender.tenant < limits.tenants.size() ? limits.tenants[sender.tenant]
                                                          : nullptr) {
        if (sender.agent_slot == RateSender::kStranger) {
            meter = of_port == nullptr ? nullptr : &of_port->state->common;
        } else if (of_port != nullptr || of_tenant != nullptr) {
            meter = &limits.ledger->meters->at(sender.agent_slot);
        }
    }

    const RateSection* of_port;
    const RateSection* of_tenant;
    AgentMeter* meter = nullptr;  // null: it has no limit
};

// An empty probe with which a caller looks for a free slot, or recalls a queued request.
bool is_move_signal(const WireHeader& header) noexcept {
    constexpr auto kSignalTlv = static_cast<Tlv>(61);
    return header.flags == (flag::extended | flag::acknowledge | flag::probe) &&
           header.payload_length == 0 && header.performative == kInform &&
           static_cast<Addressing>(header.addressing()) != Addressing::capability_all &&
           has_tlv(header, kSignalTlv);
}

std::uint64_t highest_message_limit(const RateSection* section) noexcept {
    const auto limit = [&](RateScope scope) {
        return section->limits[RateSection::index_of(scope, RateMeasure::messages)].per_second;
    };
    return section == nullptr
               ? 0
               : std::max(limit(RateScope::agent_of_tenant), limit(RateScope::tenant));
}

// The application does not send these signals, so a few of them do not count as its messages.
// False: the allowance of the tenant, or else of the port, is used up.
[[gnu::cold]] bool take_signal_allowance(const RatePayer& payer, RateTicks now) noexcept {
    constexpr std::uint64_t kPerSecondMax = 50;
    const RateSection* const section =
        highest_message_limit(payer.of_tenant) != 0 ? payer.of_tenant : payer.of_port;
    const std::uint64_t per_second = std::min(highest_message_limit(section), kPerSecondMax);
    if (per_second == 0 || section->state->move_signals.wait(now) != 0) {
        return false;
    }
    section->state->move_signals.take(1, rate_ticks_each(per_second), now);
    return true;
}

// One bucket that a frame draws on.
struct RateItem {
    const RateSection* section;
    RateBucket* bucket;
    TokenBatch* batch;  // null: the bucket belongs to one agent
    RateScope scope;
    RateMeasure measure;
    RateTicks cost;

    [[nodiscard]] std::size_t index() const noexcept {
        return RateSection::index_of(scope, measure);
    }

    [[nodiscard]] RateTicks wait(RateTicks now) const noexcept {
        return batch == nullptr ? bucket->wait(now) : batch->wait(*bucket, cost, now);
    }

    void charge(RateTicks now) const noexcept {
        batch == nullptr ? bucket->charge(cost, now) : batch->charge(*bucket, cost, now);
    }
};

// The buckets that one frame draws on. It stores no items: with all calls inlined, a limit that is
// not set costs one comparison.
struct RateBill {
    template <typename Use>
    [[gnu::always_inline]] void for_each(const Use& use) const noexcept {
        if (payer.of_port != nullptr) {
            RateSection::State& state = *payer.of_port->state;
            RateSection::Batches* const batches =
                payer.meter == &state.common ? &state.workers[worker].batches : nullptr;
            visit(*payer.of_port, RateScope::agent_of_port, payer.meter->of_port, batches, use);
        }
        if (payer.of_tenant != nullptr) {
            const RateSection& section = *payer.of_tenant;
            RateSection::State& state = *section.state;
            visit(section, RateScope::agent_of_tenant, payer.meter->of_tenant, nullptr, use);
            visit(section,
                  RateScope::tenant,
                  state.common.of_tenant,
                  &state.workers[worker].batches,
                  use);
        }
    }

    template <typename Use>
    [[gnu::always_inline]] void visit(const RateSection& section,
                                      RateScope scope,
                                      RateBuckets& buckets,
                                      RateSection::Batches* batches,
                                      const Use& use) const noexcept {
#pragma GCC unroll 2
        for (std::size_t at = 0; at < amounts.size(); ++at) {
            const auto measure = static_cast<RateMeasure>(at);
            const RateLimit& limit = section.limits[RateSection::index_of(scope, measure)];
            if (limit.per_second != 0 && amounts[at] != 0) {
                use(RateItem{&section,
                             &buckets[at],
                             batches == nullptr ? nullptr : &(*batches)[at],
                             scope,
                             measure,
                             rate_cost(amounts[at], limit.ticks_each)});
            }
        }
    }

    RatePayer payer;
    std::array<std::uint32_t, 2> amounts;  // by RateMeasure
    unsigned worker;
};

// Of the limits that a frame exceeds, the one that makes it wait longest.
struct LongestWait {
    RateItem item{};
    RateTicks wait = 0;  // 0: it exceeds none
};

LongestWait longest_wait(const RateBill& bill, bool enforced, RateTicks now) noexcept {
    LongestWait longest;
    bill.for_each([&](const RateItem& item) {
        if (const RateTicks wait = item.wait(now);
            item.section->enforce == enforced && wait > longest.wait) {
            longest = {item, wait};
        }
    });
    return longest;
}

// Limits that only count are charged as if they were enforced: not for what they would refuse.
LongestWait pay_and_count(const RateBill& bill, RateTicks now) noexcept {
    const LongestWait counting = longest_wait(bill, false, now);
    bill.for_each([&](const RateItem& item) {
        if (item.section->enforce || counting.wait == 0) {
            item.charge(now);
        }
    });
    return counting;
}

// A sender is told to wait beyond the end of its debt, for the room of several short frames. It
// then sends in batches, and its probes do not use up the room of the frames behind them.
std::uint32_t told_wait_ms(const LongestWait& refusing) noexcept {
    const RateItem& item = refusing.item;
    constexpr double kFrames = 16;
    const double ticks = kFrames * item.section->limits[item.index()].ticks_each *
                         (item.measure == RateMeasure::messages ? 1 : kReportCostMin);
    const RateTicks refill =
        std::clamp(static_cast<RateTicks>(ticks), 50 * kRateTicksPerMs, 800 * kRateTicksPerMs);
    return static_cast<std::uint32_t>((refusing.wait + refill) / kRateTicksPerMs);
}

RateVerdict note_excess(const RateItem& item,
                        RateSender sender,
                        AgentMeters& meters,
                        unsigned worker) noexcept {
    const RateLimitName limit{item.scope, item.measure, sender.tenant};
    const bool refuses = item.section->enforce;
    RateSection::WorkerState& state = item.section->state->workers[worker];
    (refuses ? state.refused : state.counted)[item.index()].add(1);
    if (sender.agent_slot != RateSender::kStranger) {
        AgentMeter& meter = meters.at(sender.agent_slot);
        meter.last_limit.store(std::bit_cast<std::uint32_t>(limit), std::memory_order_relaxed);
        (refuses ? meter.refused : meter.counted).fetch_add(1);
        meters.mark(sender.agent_slot);
    }
    return {refuses ? RateOutcome::dropped : RateOutcome::counted, limit, 0};
}

}  // namespace

RateTicks RateLimits::ticks_at(std::uint32_t now_ms) const noexcept {
    const std::uint64_t recent = ledger->recent_ms.load(std::memory_order_relaxed);
    const auto since = static_cast<std::int32_t>(now_ms - static_cast<std::uint32_t>(recent));
    return static_cast<RateTicks>(
               std::max<std::int64_t>(0, static_cast<std::int64_t>(recent) + since)) *
           kRateTicksPerMs;
}

RateVerdict RateLimits::judge(const MeteredFrame& frame,
                              std::uint16_t port,
                              RateSender sender,
                              RateTicks now,
                              unsigned worker) const noexcept {
    const RatePayer payer(*this, port, sender);
    if (payer.meter == nullptr) {
        return {};
    }
    AgentMeter& meter = *payer.meter;
    if (frame.is_report() && is_free_report(frame, meter)) {
        return {};
    }
    FrameCost cost(frame, ledger->fragments);
    const bool is_allowed = is_move_signal(frame.header) && take_signal_allowance(payer, now);
    const RateBill bill{payer, {is_allowed ? 0 : cost.messages(), frame.bytes()}, worker};
    RateTicks waits = 0;
    bill.for_each([&](const RateItem& item) { waits |= item.wait(now); });
    if (waits == 0) [[likely]] {
        bill.for_each([now](const RateItem& item) { item.charge(now); });
        cost.settle();
        return {};
    }
    const LongestWait refusing = longest_wait(bill, true, now);
    if (refusing.wait == 0) {
        const LongestWait counting = pay_and_count(bill, now);
        cost.settle();
        return counting.wait == 0 ? RateVerdict{}
                                  : note_excess(counting.item, sender, *ledger->meters, worker);
    }
    RateVerdict verdict = note_excess(refusing.item, sender, *ledger->meters, worker);
    const std::uint32_t error_rate = ports[port].error_rate;
    if ((frame.header.flags & flag::want_error) != 0 && error_rate != 0 &&
        meter.errors.wait(now) == 0) {
        meter.errors.take(1, rate_ticks_each(error_rate), now);
        verdict.outcome = RateOutcome::answered;
        verdict.wait_ms = told_wait_ms(refusing);
    }
    return verdict;
}

void RateLimits::charge_again(const WireHeader& header,
                              std::uint32_t times,
                              std::uint16_t port,
                              RateSender sender,
                              RateTicks now,
                              unsigned worker) const noexcept {
    if (const RatePayer payer(*this, port, sender); payer.meter != nullptr) {
        pay_and_count({payer, {times, times * MeteredFrame{header, {}}.bytes()}, worker}, now);
    }
}

void RateLimits::allow_report(const WireHeader& header, std::uint32_t agent_slot) const noexcept {
    const MeteredFrame frame{header, {}};
    if (frame.asks_for_report() && header.type == static_cast<std::uint8_t>(Type::message)) {
        add_ack_credit(agent_slot, ack_credit_for(frame));
    }
}

const RateSection* RateLimits::section_of(RateLimitName limit, std::uint16_t port) const noexcept {
    if (limit.scope == RateScope::agent_of_port) {
        return port < ports.size() ? ports[port].section : nullptr;
    }
    return limit.tenant < tenants.size() ? tenants[limit.tenant] : nullptr;
}

std::string RateLimits::text_of(RateLimitName limit, std::uint16_t port) const {
    const RateSection* const section = section_of(limit, port);
    const std::size_t index = RateSection::index_of(limit.scope, limit.measure);
    if (section == nullptr || section->limits[index].per_second == 0) {
        return "a limit that a reload has removed";
    }
    const RateLimit& rate = section->limits[index];
    return (section->is_tenant ? "[tenant " : "[port ") + section->name + "] " + rate.key + " = " +
           std::to_string(rate.per_second) + " (" + rate.place + ")";
}

}  // namespace posthaste::routing
