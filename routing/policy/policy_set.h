// SPDX-License-Identifier: BSD-3-Clause
// PolicySet: all policies of a router, compiled, with their counters.
//
// Immutable, except for counters and scratch memory. Each scanner (one per worker, and one for
// operators' tests) has its own, so that scanners never write to the same cache line. The builder
// thread makes the set; it is published with the ForwardingState. The control thread frees it when
// no ForwardingState refers to it any more.
//
// All policies of the same direction, depth and mode (bytes or UTF-8) form one Hyperscan database
// in block mode. So one scan serves them all. The matching rules tell which policies matched; ports
// and capabilities are checked outside the scan. Each rule is reported at most once per scan.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <tl/expected.hpp>
#include <vector>

#include "routing/base/counter.h"
#include "routing/policy/policy.h"

namespace posthaste::routing {

// A bit per policy, by rank. The policy with the highest priority has the lowest bit.
using PolicyMask = std::uint64_t;

struct PolicySetOptions {
    unsigned workers = 1;
    std::size_t ports = 0;
    std::size_t database_bytes_max = 0;  // limit for all databases together
};

// Error of compile(). The last three members are empty if no single rule is the cause.
struct PolicyFault {
    std::string why;
    std::string policy;
    std::string where;
    std::string expression;
};

// Frames counted for one policy.
struct PolicyCounters {
    Counter matched;
    Counter acted;  // frames on which its action was taken
    Counter lost;   // copies that could not be made or queued
};

struct PolicySums {
    std::uint64_t matched = 0;
    std::uint64_t acted = 0;
    std::uint64_t lost = 0;
};

// Work done by scans. A rule is reported at most once per scan, so `reports` is at most scans times
// rules, for any payloads.
struct PolicyWork {
    std::uint64_t bytes = 0;  // scanned payload
    // matches that Hyperscan reported, including those of policies that do not apply
    std::uint64_t reports = 0;

    PolicyWork& operator+=(const PolicyWork& other) noexcept {
        bytes += other.bytes;
        reports += other.reports;
        return *this;
    }
};

class PolicySet {
  public:
    // May take up to a minute for the highest number of rules. Policies are ranked by falling
    // priority, then in the given order.
    [[nodiscard]] static tl::expected<std::unique_ptr<const PolicySet>, PolicyFault> compile(
        std::vector<Policy> policies, const PolicySetOptions& options);
    ~PolicySet();
    PolicySet(const PolicySet&) = delete;
    PolicySet& operator=(const PolicySet&) = delete;

    // --- lcores ---
    // The policies that apply to frames of this port.
    [[nodiscard]] PolicyMask at(PolicyDirection direction, std::size_t port) const noexcept {
        return ports_[port][static_cast<std::size_t>(direction)];
    }

    // The policies of `among` that apply to frames addressed to this capability; null: to an agent.
    [[nodiscard]] PolicyMask about(PolicyMask among, const AgentId* capability) const noexcept;

    // The same for a frame to an agent with these header TLVs. The policies of every capability
    // that they name apply, too.
    [[nodiscard]] PolicyMask about_named(PolicyMask among,
                                         std::span<const std::uint8_t> tlvs) const noexcept;

    // The highest `depth` of all policies.
    [[nodiscard]] std::uint32_t depth() const noexcept { return depth_; }

    // Finds the policies of `among` that match, and counts them. All must be of one direction.
    // `payload` may be cut to depth() bytes. False: Hyperscan failed, and `matched` is not valid.
    [[nodiscard]] bool scan(unsigned worker,
                            PolicyMask among,
                            std::span<const std::uint8_t> payload,
                            PolicyMask& matched) const noexcept;
    // The matching policy with the highest priority that does more than count, or null.
    [[nodiscard]] const Policy* decisive(PolicyMask matched, unsigned& rank) const noexcept;
    // Buffer of depth() bytes that belongs to this worker.
    [[nodiscard]] std::uint8_t* gather_buffer(unsigned worker) const noexcept;
    [[nodiscard]] PolicyCounters& counters(unsigned worker, unsigned rank) const noexcept;

    // --- control thread ---
    [[nodiscard]] const std::vector<Policy>& policies() const noexcept { return policies_; }

    // Rules are numbered over all policies, in the order of policies().
    [[nodiscard]] std::size_t rule_count() const noexcept { return policy_of_rule_.size(); }

    [[nodiscard]] std::size_t policy_of(std::size_t rule) const noexcept {
        return policy_of_rule_[rule];
    }

    [[nodiscard]] std::size_t first_rule(std::size_t rank) const noexcept { return first_[rank]; }

    // Frames that the rule matched, over all workers.
    [[nodiscard]] std::uint64_t hits(std::size_t rule) const noexcept;
    // Sums of counters() over all workers.
    [[nodiscard]] PolicySums sums(std::size_t rank) const noexcept;
    // Work of all workers' scans. Excludes matching_rules().
    [[nodiscard]] PolicyWork work() const noexcept;
    // The rules that a payload matches in one direction, ascending. Counts nothing. False:
    // Hyperscan failed.
    [[nodiscard]] bool matching_rules(PolicyDirection direction,
                                      std::span<const std::uint8_t> payload,
                                      std::vector<std::uint32_t>& rules) const;

    [[nodiscard]] std::size_t database_bytes() const noexcept { return database_bytes_; }

    [[nodiscard]] std::size_t databases() const noexcept;

    // Scratch memory per scanner.
    [[nodiscard]] std::size_t scratch_bytes() const noexcept { return scratch_bytes_; }

  private:
    struct Group;
    struct Scanner;

    PolicySet();
    [[nodiscard]] tl::expected<void, PolicyFault> compile_groups(std::size_t bytes_max);
    [[nodiscard]] tl::expected<void, PolicyFault> compile_group(Group& group);
    [[nodiscard]] tl::expected<void, PolicyFault> make_scanners(unsigned workers);
    [[nodiscard]] PolicyFault fault_of(std::size_t rule, std::string why) const;

    std::vector<Policy> policies_;  // by rank
    std::vector<std::size_t> first_;
    std::vector<std::uint8_t> policy_of_rule_;
    std::vector<std::array<PolicyMask, kPolicyDirections>> ports_;
    PolicyMask any_destination_ = 0;
    PolicyMask counting_ = 0;  // policies whose action is `count`
    std::uint32_t depth_ = 0;
    std::vector<Group> groups_;
    std::vector<std::unique_ptr<Scanner>> scanners_;  // one per worker, and one for operators
    std::size_t database_bytes_ = 0;
    std::size_t scratch_bytes_ = 0;
};

}  // namespace posthaste::routing
