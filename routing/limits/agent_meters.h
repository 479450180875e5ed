// SPDX-License-Identifier: BSD-3-Clause
// AgentMeters: what each agent has used of its limits, by its agent slot in the Fib.
//
// Workers charge the meters. The control thread does the rest. It keeps the buckets of an agent
// that leaves until they are full, so that registering again gains nothing.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "routing/limits/rate_bucket.h"
#include "routing/limits/rate_verdict.h"
#include "routing/lookup/fib.h"

namespace posthaste::routing {

using RateBuckets = std::array<RateBucket, 2>;  // by RateMeasure

struct alignas(64) AgentMeter {
    RateBuckets of_port;
    RateBuckets of_tenant;
    RateBucket errors;                           // that it is sent
    std::atomic<std::uint32_t> report_bytes{0};  // that it may send beside its limits
    // Since the control thread has looked:
    std::atomic<std::uint32_t> refused{0};
    std::atomic<std::uint32_t> counted{0};
    std::atomic<std::uint32_t> last_limit{0};  // the bits of a RateLimitName
};

// The frames of one agent that have exceeded a limit.
struct RateExcess {
    const FibEntry& agent;
    RateLimitName limit;  // of the last one
    std::uint32_t refused;
    std::uint32_t counted;
};

class AgentMeters final : public SlotWatcher {
  public:
    using Told = std::function<void(const RateExcess&)>;

    static constexpr std::size_t kDepartedMax = 16'384;

    // Null: there is no address space for them. A meter takes memory once its slot is used. `fib`
    // must outlive the object.
    [[nodiscard]] static std::unique_ptr<AgentMeters> create(Fib& fib, Told told);
    ~AgentMeters() override;

    // --- any lcore ---
    [[nodiscard]] AgentMeter& at(std::uint32_t agent_slot) const noexcept {
        return meters_[agent_slot];
    }

    // Has collect() look at the meter.
    void mark(std::uint32_t agent_slot) noexcept;

    // --- control thread ---
    // Calls `told` for marked agents, at most `budget`. True: there are more.
    bool collect(unsigned budget);
    // Forgets the agents that have left and whose buckets are full.
    void expire(RateTicks now);

    // Debts are times, so a higher limit would not shorten them. After this call, the next calls of
    // forgive_some() clear them.
    void begin_forgiving(RateTicks now);
    // True: there is more to do.
    bool forgive_some(RateTicks now) noexcept;

    [[nodiscard]] std::size_t departed_count() const noexcept { return departed_.size(); }

  private:
    using FullAt = std::array<RateTicks, 4>;

    AgentMeters(Fib& fib, AgentMeter* meters, Told told);

    void slot_given(const FibEntry& entry) override;
    void slot_freed(const FibEntry& entry) override;
    void tell(const FibEntry& entry);

    Fib& fib_;
    AgentMeter* meters_;
    std::vector<std::atomic<std::uint64_t>> marks_;  // a bit for each slot
    // The rest belongs to the control thread.
    alignas(64) Told told_;
    std::map<AgentId, FullAt> departed_;
    RateTicks now_ = 0;  // of the last expire()
    std::size_t next_mark_ = 0;
    std::uint32_t next_to_forgive_;
};

}  // namespace posthaste::routing
