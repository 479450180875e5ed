// SPDX-License-Identifier: BSD-3-Clause
#include "routing/limits/agent_meters.h"

#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <utility>

#include "routing/base/advise_hugepages.h"

namespace posthaste::routing {

namespace {

std::array<RateBucket*, 4> buckets_of_meter(AgentMeter& meter) noexcept {
    auto& [port_messages, port_bytes] = meter.of_port;
    auto& [tenant_messages, tenant_bytes] = meter.of_tenant;
    return {&port_messages, &port_bytes, &tenant_messages, &tenant_bytes};
}

}  // namespace

std::unique_ptr<AgentMeters> AgentMeters::create(Fib& fib, Told told) {
    const std::size_t bytes = sizeof(AgentMeter) * fib.entry_count();
    void* const memory =
        mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        return nullptr;
    }
    advise_hugepages(memory, bytes);
    return std::unique_ptr<AgentMeters>(
        new AgentMeters(fib, static_cast<AgentMeter*>(memory), std::move(told)));
}

AgentMeters::AgentMeters(Fib& fib, AgentMeter* meters, Told told)
    : fib_(fib),
      meters_(meters),
      marks_((fib.entry_count() + 63) / 64),
      told_(std::move(told)),
      next_to_forgive_(fib.entry_count()) {
    // The control thread writes each page first, so that no worker has a page fault.
    constexpr std::uint32_t kMetersPerPage = 4'096 / sizeof(AgentMeter);
    for (std::uint32_t slot = 0; slot < fib.entry_count(); ++slot) {
        if (fib.entry_of_slot(slot) != nullptr) {
            meters_[slot].errors.set_full_at(0);
            slot |= kMetersPerPage - 1;
        }
    }
    fib.watch_slots(this);
}

AgentMeters::~AgentMeters() {
    fib_.watch_slots(nullptr);
    munmap(meters_, sizeof(AgentMeter) * fib_.entry_count());
}

void AgentMeters::mark(std::uint32_t agent_slot) noexcept {
    std::atomic<std::uint64_t>& word = marks_[agent_slot / 64];
    const std::uint64_t bit = std::uint64_t{1} << agent_slot % 64;
    if ((word.load() & bit) == 0) {
        word.fetch_or(bit);
    }
}

void AgentMeters::slot_given(const FibEntry& entry) {
    FullAt full_at{};
    if (const auto before = departed_.extract(entry.agent)) {
        full_at = before.mapped();
    }
    AgentMeter& meter = meters_[entry.agent_slot];
    const std::array buckets = buckets_of_meter(meter);
    for (std::size_t i = 0; i < buckets.size(); ++i) {
        buckets[i]->set_full_at(full_at[i]);
    }
    meter.errors.set_full_at(0);
    meter.report_bytes.store(0, std::memory_order_relaxed);
    meter.refused.store(0, std::memory_order_relaxed);
    meter.counted.store(0, std::memory_order_relaxed);
}

void AgentMeters::slot_freed(const FibEntry& entry) {
    tell(entry);
    FullAt full_at{};
    std::ranges::transform(
        buckets_of_meter(meters_[entry.agent_slot]), full_at.begin(), &RateBucket::full_at);
    if (std::ranges::max(full_at) > now_ && departed_.size() < kDepartedMax) {
        departed_[entry.agent] = full_at;
    }
}

void AgentMeters::tell(const FibEntry& entry) {
    AgentMeter& meter = meters_[entry.agent_slot];
    const std::uint32_t refused = meter.refused.exchange(0);
    const std::uint32_t counted = meter.counted.exchange(0);
    if ((refused | counted) != 0) {
        told_({entry, std::bit_cast<RateLimitName>(meter.last_limit.load()), refused, counted});
    }
}

bool AgentMeters::collect(unsigned budget) {
    unsigned told = 0;
    for (std::size_t left = marks_.size(); left > 0 && told < budget; --left) {
        const std::size_t at = std::exchange(next_mark_, (next_mark_ + 1) % marks_.size());
        std::uint64_t bits = marks_[at].load() == 0 ? 0 : marks_[at].exchange(0);
        for (; bits != 0; bits &= bits - 1, ++told) {
            const auto slot = static_cast<std::uint32_t>(64 * at) +
                              static_cast<std::uint32_t>(std::countr_zero(bits));
            if (const FibEntry* const entry = fib_.entry_of_slot(slot)) {
                tell(*entry);
            }
        }
    }
    return told >= budget;
}

void AgentMeters::expire(RateTicks now) {
    now_ = now;
    std::erase_if(departed_,
                  [now](const auto& agent) { return std::ranges::max(agent.second) <= now; });
}

void AgentMeters::begin_forgiving(RateTicks now) {
    next_to_forgive_ = 0;
    for (auto& [agent, full_at] : departed_) {
        for (RateTicks& at : full_at) {
            at = std::min(at, now + kRateBurst);
        }
    }
}

bool AgentMeters::forgive_some(RateTicks now) noexcept {
    constexpr std::uint32_t kSlotsAtOnce = 8'192;
    const std::uint32_t end = std::min(next_to_forgive_ + kSlotsAtOnce, fib_.entry_count());
    for (; next_to_forgive_ < end; ++next_to_forgive_) {
        if (fib_.entry_of_slot(next_to_forgive_) != nullptr) {
            for (RateBucket* const bucket : buckets_of_meter(meters_[next_to_forgive_])) {
                bucket->forgive(now);
            }
        }
    }
    return end < fib_.entry_count();
}

}  // namespace posthaste::routing
