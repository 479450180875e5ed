// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/scan_costs.h"

#include <hs/hs.h>

#include <algorithm>

#include "routing/policy/scan_engine.h"

namespace posthaste::routing {

namespace {

std::optional<std::uint64_t> shortest_scan_ns(std::span<const RuleGroup> groups,
                                              std::size_t rules,
                                              std::span<const std::uint8_t> payload,
                                              ReadNanoseconds now_ns) {
    constexpr unsigned kScans = 9;
    hs_scratch_t* scratch = nullptr;
    for (const RuleGroup& group : groups) {
        if (hs_alloc_scratch(group.block.get(), &scratch) != HS_SUCCESS) {
            hs_free_scratch(scratch);
            return std::nullopt;
        }
    }
    const std::vector<RuleFacts> facts(rules);
    RuleScanner scanner(groups, facts, HyperscanScratch(scratch));
    std::uint64_t shortest = UINT64_MAX;
    for (unsigned i = 0; i < kScans && !scanner.failed(); ++i) {
        scanner.begin();
        const std::uint64_t began = now_ns();
        scanner.search(~PolicyMask{0}, payload);
        shortest = std::min(shortest, now_ns() - began);
    }
    return scanner.failed() ? std::nullopt : std::optional(shortest);
}

std::optional<std::uint64_t> scan_ns_of_rule(const Policy& policy,
                                             const Expression& expression,
                                             std::span<const std::uint8_t> payload,
                                             ReadNanoseconds now_ns) {
    hs_database_t* database = nullptr;
    hs_compile_error_t* raw_error = nullptr;
    const hs_error_t result = hs_compile(expression.text.c_str(),
                                         hyperscan_flags(expression.flags),
                                         HS_MODE_BLOCK,
                                         kScanEngine.platform,
                                         &database,
                                         &raw_error);
    const HyperscanCompileError error(raw_error);
    RuleGroup alone = RuleGroup::of(policy);
    alone.policies = 1;
    alone.block.reset(database);
    return result == HS_SUCCESS ? shortest_scan_ns({&alone, 1}, 1, payload, now_ns) : std::nullopt;
}

}  // namespace

std::optional<ScanCosts> measure_scan_costs(const PolicySet& set,
                                            std::span<const std::uint8_t> payload,
                                            ReadNanoseconds now_ns,
                                            const std::function<bool()>& may_continue) {
    const auto total = shortest_scan_ns(set.groups(), set.rule_count(), payload, now_ns);
    if (!total.has_value()) {
        return std::nullopt;
    }
    ScanCosts costs{.scan_ns = *total, .rules = {}};
    for (std::size_t rule = 0; rule < set.rule_count() && may_continue(); ++rule) {
        const Policy& policy = set.policies()[set.policy_of(rule)];
        const auto ns = scan_ns_of_rule(policy, set.rule(rule).expression, payload, now_ns);
        if (!ns.has_value()) {
            return std::nullopt;
        }
        costs.rules.push_back({rule, *ns});
    }
    std::ranges::stable_sort(costs.rules, std::greater{}, &RuleCost::scan_ns);
    return costs;
}

}  // namespace posthaste::routing
