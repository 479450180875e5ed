// SPDX-License-Identifier: BSD-3-Clause
#include "routing/limits/rate_limits.h"

#include <algorithm>
#include <bit>

namespace posthaste::routing {

namespace {

// A short frame earns two short reports, and a long one a report of its own length.
constexpr std::uint32_t kReportCostMin = 128;
constexpr std::uint32_t kReportEarnedMin = 2 * kReportCostMin;
constexpr std::uint32_t kReportSavedMax = 1U << 20;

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

// The buckets that one frame draws on.
class RateBill {
  public:
    struct Item {
        const RateSection* section;
        RateBucket* bucket;
        TokenBatch* batch;  // null: the bucket belongs to one agent
        RateScope scope;
        RateMeasure measure;
        RateTicks cost;
        RateTicks wait;

        [[nodiscard]] std::size_t index() const noexcept {
            return RateSection::index_of(scope, measure);
        }
    };

    [[gnu::always_inline]] RateBill(const RatePayer& payer,
                                    std::uint32_t messages,
                                    std::uint32_t bytes,
                                    RateTicks now,
                                    unsigned worker) noexcept
        : amounts_{messages, bytes}, now_(now) {
        if (payer.of_port != nullptr) {
            RateSection::State& state = *payer.of_port->state;
            add(*payer.of_port,
                RateScope::agent_of_port,
                payer.meter->of_port,
                payer.meter == &state.common ? &state.workers[worker].batches : nullptr);
        }
        if (payer.of_tenant != nullptr) {
            RateSection::State& state = *payer.of_tenant->state;
            add(*payer.of_tenant, RateScope::agent_of_tenant, payer.meter->of_tenant, nullptr);
            add(*payer.of_tenant,
                RateScope::tenant,
                state.common.of_tenant,
                &state.workers[worker].batches);
        }
    }

    void add(const RateSection& section,
             RateScope scope,
             RateBuckets& buckets,
             RateSection::Batches* batches) noexcept {
        for (const RateMeasure measure : {RateMeasure::messages, RateMeasure::bytes}) {
            const auto at = static_cast<std::size_t>(measure);
            const RateLimit& limit = section.limits[RateSection::index_of(scope, measure)];
            if (limit.per_second == 0 || amounts_[at] == 0) {
                continue;
            }
            Item& item = items_[count_++];
            TokenBatch* const batch = batches == nullptr ? nullptr : &(*batches)[at];
            const RateTicks cost = rate_cost(amounts_[at], limit.ticks_each);
            const RateTicks wait =
                batch == nullptr ? buckets[at].wait(now_) : batch->wait(buckets[at], cost, now_);
            item = {&section, &buckets[at], batch, scope, measure, cost, wait};
            const Item*& worst = section.enforce ? refusing_ : counting_;
            if (item.wait > (worst == nullptr ? 0 : worst->wait)) {
                worst = &item;
            }
        }
    }

    // The enforced limit that makes the frame wait longest. Null: none does.
    [[nodiscard]] const Item* refusing() const noexcept { return refusing_; }

    // The same for limits that are not enforced.
    [[nodiscard]] const Item* counting() const noexcept { return counting_; }

    // Limits that only count are charged as if they were enforced: not for what they would refuse.
    void pay() noexcept {
        for (const Item& item : std::span(items_).first(count_)) {
            if (item.section->enforce || counting_ == nullptr) {
                if (item.batch == nullptr) {
                    item.bucket->charge(item.cost, now_);
                } else {
                    item.batch->charge(*item.bucket, item.cost, now_);
                }
            }
        }
    }

  private:
    std::array<std::uint32_t, 2> amounts_;
    RateTicks now_;
    std::array<Item, 6> items_;
    std::size_t count_ = 0;
    const Item* refusing_ = nullptr;
    const Item* counting_ = nullptr;
};

// A sender is told to wait beyond the end of its debt, for the room of several short frames. It
// then sends in batches, and its probes do not use up the room of the frames behind them.
std::uint32_t told_wait_ms(const RateBill::Item& item) noexcept {
    constexpr double kFrames = 16;
    const double ticks = kFrames * item.section->limits[item.index()].ticks_each *
                         (item.measure == RateMeasure::messages ? 1 : kReportCostMin);
    const RateTicks refill =
        std::clamp(static_cast<RateTicks>(ticks), 50 * kRateTicksPerMs, 800 * kRateTicksPerMs);
    return static_cast<std::uint32_t>((item.wait + refill) / kRateTicksPerMs);
}

RateVerdict note_excess(const RateBill::Item& item,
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
    RateBill bill(payer, is_allowed ? 0 : cost.messages(), frame.bytes(), now, worker);
    if (bill.refusing() == nullptr) [[likely]] {
        bill.pay();
        cost.settle();
        return bill.counting() == nullptr
                   ? RateVerdict{}
                   : note_excess(*bill.counting(), sender, *ledger->meters, worker);
    }
    RateVerdict verdict = note_excess(*bill.refusing(), sender, *ledger->meters, worker);
    const std::uint32_t error_rate = ports[port].error_rate;
    if ((frame.header.flags & flag::want_error) != 0 && error_rate != 0 &&
        meter.errors.wait(now) == 0) {
        meter.errors.take(1, rate_ticks_each(error_rate), now);
        verdict.outcome = RateOutcome::answered;
        verdict.wait_ms = told_wait_ms(*bill.refusing());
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
        RateBill(payer, times, times * MeteredFrame{header, {}}.bytes(), now, worker).pay();
    }
}

void RateLimits::allow_report(const WireHeader& header, std::uint32_t agent_slot) const noexcept {
    const MeteredFrame frame{header, {}};
    if (!frame.asks_for_report() || header.type != static_cast<std::uint8_t>(Type::message)) {
        return;
    }
    std::atomic<std::uint32_t>& saved = ledger->meters->at(agent_slot).report_bytes;
    if (saved.load(std::memory_order_relaxed) < kReportSavedMax) {
        saved.fetch_add(std::max(frame.bytes(), kReportEarnedMin), std::memory_order_relaxed);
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
