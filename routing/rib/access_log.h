// SPDX-License-Identifier: BSD-3-Clause
// AccessLog: when and how often each agent is looked up, from samples.
//
// Control thread only. Time is an argument: milliseconds modulo 2^32. Lcores send about one lookup
// in a thousand to the control thread, with the Fib agent slot of the agent. Each sample adds one
// to the agent's weight, which halves every kHalfLifeMs. A sample costs O(1). Memory: 20 bytes per
// agent slot; the system provides the pages as agent slots come into use.
//
// The most used agents are kept in a list of kTopMax candidates. A sampled agent that is not in it
// displaces a lighter one, so agents that are used often soon become candidates.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

namespace posthaste::routing {

class AccessLog {
  public:
    static constexpr std::uint32_t kHalfLifeMs = 60'000;
    static constexpr std::size_t kTopMax = 8'192;
    // buckets by the number of bits of the age in milliseconds
    static constexpr unsigned kAgeBuckets = 33;

    struct Use {
        std::uint32_t agent_slot = 0;
        std::uint32_t uses = 0;        // samples since the agent got the agent slot
        double weight = 0;             // samples, decayed
        std::uint32_t used_ms = 0;     // age of the last sample
        std::uint32_t changed_ms = 0;  // age of the route's last change
    };

    // For slots 0 .. agent_slots - 1. Higher agent slots are ignored.
    explicit AccessLog(std::uint32_t agent_slots);

    // The route of the agent slot's agent was written with this version (never 0), or the agent was
    // removed.
    void route_changed(std::uint32_t agent_slot,
                       std::uint32_t version,
                       std::uint32_t now_ms) noexcept;
    void route_gone(std::uint32_t agent_slot) noexcept;

    // Adds a sample. Ignored if the route was replaced since, because the agent slot may belong to
    // another agent now.
    void used(std::uint32_t agent_slot,
              std::uint32_t version,
              std::uint32_t at_ms,
              std::uint32_t now_ms) noexcept;

    // Forgets times that are too old for the 32-bit clock, some agent slots per call. All agent
    // slots must be visited every 12 days.
    void age(std::uint32_t now_ms) noexcept;

    // Time since the route of the agent slot was written.
    [[nodiscard]] std::uint32_t changed_ms(std::uint32_t agent_slot,
                                           std::uint32_t now_ms) const noexcept;
    // nullopt: no sample.
    [[nodiscard]] std::optional<Use> find(std::uint32_t agent_slot,
                                          std::uint32_t now_ms) const noexcept;
    // The most used agents, heaviest first, at most kTopMax.
    [[nodiscard]] std::vector<Use> top(std::size_t count, std::uint32_t now_ms) const;

    // Histogram of the age of routes at the time of a sample. Bucket i counts ages of i bits.
    [[nodiscard]] std::span<const std::uint64_t> ages() const noexcept { return ages_; }

    [[nodiscard]] std::uint64_t samples() const noexcept { return samples_; }

    [[nodiscard]] std::uint64_t outdated() const noexcept { return outdated_; }

    [[nodiscard]] static std::size_t planned_bytes(std::uint32_t agent_slots) noexcept;

  private:
    struct Record {
        std::uint32_t version;  // 0: no agent
        std::uint32_t used_at_ms;
        std::uint32_t changed_at_ms;
        std::uint32_t uses : 31;
        std::uint32_t candidate : 1;
        float weight;  // at used_at_ms
    };

    struct Free {
        void operator()(Record* agent_slots) const noexcept;
    };

    [[nodiscard]] static double weight_of(const Record& agent_slot, std::uint32_t now_ms) noexcept;
    [[nodiscard]] Use describe(std::uint32_t agent_slot, std::uint32_t now_ms) const noexcept;
    void nominate(std::uint32_t agent_slot, std::uint32_t now_ms);

    std::uint32_t slot_count_;
    std::unique_ptr<Record[], Free> records_;
    std::vector<std::uint32_t> candidates_;
    std::size_t hand_ = 0;         // next candidate to compare with
    std::uint32_t next_aged_ = 0;  // agent slot where age() continues
    std::array<std::uint64_t, kAgeBuckets> ages_{};
    std::uint64_t samples_ = 0;
    std::uint64_t outdated_ = 0;  // ignored samples
};

}  // namespace posthaste::routing
