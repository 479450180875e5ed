// SPDX-License-Identifier: BSD-3-Clause
// RateLimits: the limits of all ports and tenants, as workers apply them. Immutable once published;
// the buckets and counters that it refers to are atomic or per worker, and outlast a reload.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "routing/base/counter.h"
#include "routing/base/per_worker.h"
#include "routing/limits/agent_meters.h"
#include "routing/limits/frame_cost.h"
#include "routing/limits/rate_verdict.h"

namespace posthaste::routing {

struct RateLimit {
    std::uint64_t per_second = 0;  // 0: there is none
    double ticks_each = 0;
    std::string key{};
    std::string place{};  // FILE:LINE
};

// A [port] or a [tenant] that has limits. Of its four, a port has only the first two.
struct RateSection {
    static constexpr std::size_t kLimits = 4;

    using Batches = std::array<TokenBatch, 2>;  // by RateMeasure

    struct WorkerState {
        Batches batches;                       // from State::common
        std::array<Counter, kLimits> refused;  // frames
        std::array<Counter, kLimits> counted;
    };

    struct State {
        // Of a port: shared by senders that are not registered here. Of a tenant: `of_tenant` has
        // its limits as a whole.
        AgentMeter common;
        RateBucket move_signals;  // the allowance that all its senders share
        PerWorker<WorkerState> workers;
    };

    [[nodiscard]] static std::size_t index_of(RateScope scope, RateMeasure measure) noexcept {
        return (scope == RateScope::tenant ? 2U : 0U) + static_cast<std::size_t>(measure);
    }

    bool enforce = true;
    std::shared_ptr<State> state{};
    std::array<RateLimit, kLimits> limits{};
    bool is_tenant = false;
    std::string name{};
};

// What all versions of the limits share.
struct RateLedger {
    explicit RateLedger(const std::array<std::uint64_t, 2>& secret) noexcept : fragments(secret) {}

    FragmentAccounts fragments;
    std::unique_ptr<AgentMeters> meters;
    // A recent time. It tells how often the milliseconds of workers have wrapped.
    std::atomic<std::uint64_t> recent_ms{0};
};

struct RateSender {
    static constexpr std::uint32_t kStranger = ~0U;

    std::uint32_t agent_slot = kStranger;
    std::uint16_t tenant = 0;
};

struct RateLimits {
    // An agent's ACKs are free while it has credit. These are bytes.
    static constexpr std::uint32_t kAckCostMin = 128;
    static constexpr std::uint32_t kAckCreditMax = 1U << 20;

    struct OfPort {
        const RateSection* section = nullptr;
        std::uint32_t error_rate = 0;  // errors a second, for each agent
    };

    [[nodiscard]] bool is_limited(std::uint16_t port) const noexcept {
        return (limited_ports >> port & 1) != 0;
    }

    [[nodiscard]] RateTicks ticks_at(std::uint32_t now_ms) const noexcept;

    // Decides about a frame that came in on the port, and charges it if it passes.
    [[nodiscard]] RateVerdict judge(const MeteredFrame& frame,
                                    std::uint16_t port,
                                    RateSender sender,
                                    RateTicks now,
                                    unsigned worker) const noexcept;

    // Charges a frame that has passed `times` more, also into debt.
    void charge_again(const WireHeader& header,
                      std::uint32_t times,
                      std::uint16_t port,
                      RateSender sender,
                      RateTicks now,
                      unsigned worker) const noexcept;

    // A frame goes to this agent. If it asks for a report, the agent may send that for free.
    void allow_report(const WireHeader& header, std::uint32_t agent_slot) const noexcept;

    // A short frame earns two short ACKs, and a long one an ACK of its own length.
    [[nodiscard]] static std::uint32_t ack_credit_for(const MeteredFrame& frame) noexcept {
        return std::max(frame.bytes(), 2 * kAckCostMin);
    }

    // Returns the credit that the agent had before.
    std::uint32_t add_ack_credit(std::uint32_t agent_slot, std::uint32_t bytes) const noexcept {
        std::atomic<std::uint32_t>& credit = ledger->meters->at(agent_slot).report_bytes;
        const std::uint32_t before = credit.load(std::memory_order_relaxed);
        if (before < kAckCreditMax) {
            credit.fetch_add(bytes, std::memory_order_relaxed);
        }
        return before;
    }

    // Null: a reload has removed it.
    [[nodiscard]] const RateSection* section_of(RateLimitName limit,
                                                std::uint16_t port) const noexcept;
    // As in "[port edge0] agent_bytes_per_second = 1000 (posthaste.ini:12)".
    [[nodiscard]] std::string text_of(RateLimitName limit, std::uint16_t port) const;

    // A bit for each port that has limits, or on which a tenant with limits may register.
    std::uint64_t limited_ports = 0;
    std::shared_ptr<RateLedger> ledger;
    std::vector<OfPort> ports;
    std::vector<const RateSection*> tenants;  // by FibEntry::tenant; may be shorter
    std::vector<std::unique_ptr<const RateSection>> sections;
};

}  // namespace posthaste::routing
