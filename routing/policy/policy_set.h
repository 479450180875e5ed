// SPDX-License-Identifier: BSD-3-Clause
// PolicySet: all policies of a router, compiled, with their counters.
//
// Immutable, except for what belongs to one worker: its RuleScanner and its Examiner. Operators'
// tests have a scanner, too. The builder
// thread makes the set; it is published with the ForwardingState. The control thread frees it when
// no ForwardingState refers to it any more.
//
// One scan serves all policies of a RuleGroup. The matching rules tell which policies matched;
// ports and capabilities are checked outside the scan. Each rule is reported at most once per scan.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "routing/frame/message.h"
#include "routing/policy/policy.h"
#include "routing/policy/rule_scanner.h"

namespace posthaste::routing {

class Examiner;
class SenderWorkers;

struct PolicySetOptions {
    unsigned workers = 1;
    std::size_t ports = 0;
    std::size_t database_bytes_max = 0;   // limit for all databases in block mode together
    std::size_t message_bytes = 1 << 20;  // of each worker, for messages in fragments
};

// Error of compile(). The last three members are empty if no single rule is the cause.
struct PolicyFault {
    std::string why;
    std::string policy;
    std::string where;
    std::string expression;
};

// Of the messages in fragments, over all workers.
struct LongMessageSums {
    std::uint64_t open = 0;  // that are being searched
    std::uint64_t open_max = 0;
    std::uint64_t bytes = 0;
    std::uint64_t bytes_max = 0;
    std::uint64_t evicted = 0;
    std::uint64_t unexamined = 0;  // fragments
};

struct PolicySums {
    std::uint64_t matched = 0;
    std::uint64_t acted = 0;
    std::uint64_t lost = 0;
};

class PolicySet {
  public:
    // May take up to a minute for the highest number of rules. Policies are ranked by falling
    // priority, then in the given order.
    [[nodiscard]] static std::expected<std::unique_ptr<const PolicySet>, PolicyFault> compile(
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

    // One of these two, by the addressing of a valid message. Its TLVs follow the header.
    [[nodiscard]] PolicyMask about_message(PolicyMask among,
                                           const WireHeader& header) const noexcept {
        if ((among & ~any_destination_) == 0) {
            return among;
        }
        const std::span all(reinterpret_cast<const std::uint8_t*>(&header), header.header_bytes());
        return header.addressing() == static_cast<std::uint8_t>(Addressing::agent)
                   ? about_named(among, all.subspan(kHeaderBytesMin))
                   : about(among, &header.destination);
    }

    // The policies that redirect to this capability.
    [[nodiscard]] PolicyMask redirecting_to(const AgentId& capability) const noexcept;

    // Finds the policies of `among` that match a message in one piece, and counts them. All must be
    // of one direction. False: Hyperscan failed, and `matched` is not valid.
    [[nodiscard]] bool scan(unsigned worker,
                            PolicyMask among,
                            std::span<const std::uint8_t> payload,
                            PolicyMask& matched) const noexcept;
    // The matching policy with the highest priority that does more than count, or null.
    [[nodiscard]] const Policy* decisive(PolicyMask matched, unsigned& rank) const noexcept;

    [[nodiscard]] const PolicyActions& actions() const noexcept { return actions_; }

    [[nodiscard]] RuleScanner& scanner(unsigned worker) const noexcept {
        return *scanners_[worker];
    }

    [[nodiscard]] Examiner& examiner(unsigned worker) const noexcept { return *examiners_[worker]; }

    [[nodiscard]] SenderWorkers& sender_workers() const noexcept { return *sender_workers_; }

    [[nodiscard]] PolicyCounters& counters(unsigned worker, unsigned rank) const noexcept;

    // --- control thread ---
    [[nodiscard]] const std::vector<Policy>& policies() const noexcept { return policies_; }

    // Rules are numbered over all policies, in the order of policies().
    [[nodiscard]] std::size_t rule_count() const noexcept { return rules_.size(); }

    [[nodiscard]] std::size_t policy_of(std::size_t rule) const noexcept {
        return rules_[rule].rank;
    }

    [[nodiscard]] std::size_t first_rule(std::size_t rank) const noexcept { return first_[rank]; }

    [[nodiscard]] const PolicyRule& rule(std::size_t number) const noexcept {
        return policies_[policy_of(number)].rules[number - first_[policy_of(number)]];
    }

    [[nodiscard]] std::span<const RuleGroup> groups() const noexcept { return groups_; }

    // Messages that the rule matched, over all workers.
    [[nodiscard]] std::uint64_t hits(std::size_t rule) const noexcept;
    // Sums of counters() over all workers.
    [[nodiscard]] PolicySums sums(std::size_t rank) const noexcept;
    // Work of all workers' scans. Excludes matching_rules().
    [[nodiscard]] PolicyWork work() const noexcept;
    [[nodiscard]] LongMessageSums long_messages() const noexcept;
    // The rules that a payload matches in one direction, ascending. Counts nothing. False:
    // Hyperscan failed.
    [[nodiscard]] bool matching_rules(PolicyDirection direction,
                                      std::span<const std::uint8_t> payload,
                                      std::vector<std::uint32_t>& rules) const;

    [[nodiscard]] std::size_t database_bytes() const noexcept { return database_bytes_; }

    // The same rules in streaming mode.
    [[nodiscard]] std::size_t stream_database_bytes() const noexcept { return stream_bytes_; }

    // Of each worker.
    [[nodiscard]] std::size_t message_bytes() const noexcept { return message_bytes_; }

    [[nodiscard]] std::size_t databases() const noexcept;

    // Scratch memory per scanner.
    [[nodiscard]] std::size_t scratch_bytes() const noexcept { return scratch_bytes_; }

  private:
    PolicySet();
    [[nodiscard]] std::expected<void, PolicyFault> compile_groups(std::size_t bytes_max);
    [[nodiscard]] std::expected<HyperscanDatabase, PolicyFault> compile_group(
        const RuleGroup& group, unsigned mode, std::size_t& bytes, unsigned more_flags = 0) const;
    void compile_lines(std::size_t bytes_max);
    [[nodiscard]] std::expected<void, PolicyFault> make_scanners(const PolicySetOptions& options);
    [[nodiscard]] PolicyFault fault_of(std::size_t rule, std::string why) const;

    std::vector<Policy> policies_;  // by rank
    std::vector<std::size_t> first_;
    std::vector<RuleFacts> rules_;
    std::vector<std::array<PolicyMask, kPolicyDirections>> ports_;
    PolicyMask any_destination_ = 0;
    PolicyActions actions_;
    std::vector<RuleGroup> groups_;
    std::vector<std::unique_ptr<RuleScanner>> scanners_;  // one per worker, and one for operators
    std::vector<std::unique_ptr<Examiner>> examiners_;    // one per worker
    std::unique_ptr<SenderWorkers> sender_workers_;
    std::size_t stream_bytes_ = 0;
    std::size_t message_bytes_ = 0;
    std::size_t database_bytes_ = 0;
    std::size_t scratch_bytes_ = 0;
};

}  // namespace posthaste::routing
