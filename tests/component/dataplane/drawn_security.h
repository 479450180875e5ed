// SPDX-License-Identifier: BSD-3-Clause
// The content policies and rate limits of one router in the differential test, and their state.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "routing/policy/policy_set.h"
#include "tests/component/dataplane/some_limits.h"

namespace posthaste::test {

class DrawnSecurity {
  public:
    static constexpr std::uint32_t kAgents = 60;

    explicit DrawnSecurity(CapabilityRouter& router)
        : router_(router),
          // The tenants' limits are so low that workers take no tokens in advance.
          limits_(limits_for(
              router, {20'000, 0}, {{0, 9'000'000, 30'000}, {10'000, 0, 30'000}, {10'000}})) {
        for (unsigned directions = 1; directions < 4; ++directions) {
            policies_.push_back(compile(directions, false));
            policies_.push_back(compile(directions, true));
        }
    }

    // `directions` has bit 0 for ingress, and bit 1 for egress. Null: none.
    [[nodiscard]] std::shared_ptr<const routing::PolicySet> policies(unsigned directions,
                                                                     bool is_joinable) const {
        return directions == 0 ? nullptr
                               : policies_.at(2 * (directions - 1) + (is_joinable ? 1 : 0));
    }

    // The fast path charges its frames first. So a sender's bucket is either full or deep in debt,
    // and its credit covers a burst. Then the order does not matter.
    [[nodiscard]] std::shared_ptr<const routing::RateLimits> fresh_limits(std::uint32_t round) {
        constexpr routing::RateTicks kDebt = routing::RateTicks{1} << 50;
        for (std::uint32_t number = 1; number < kAgents; ++number) {
            if (routing::AgentMeter* const meter = meter_of(number)) {
                meter->of_port[0].set_full_at((number + round) % 9 == 0 ? kDebt : 0);
                meter->of_tenant[0].set_full_at((number + round) % 7 == 0 ? kDebt : 0);
                meter->report_bytes = 200'000;
            }
        }
        return limits_;
    }

    // All counters and buckets.
    [[nodiscard]] std::vector<std::uint64_t> state() {
        std::vector<std::uint64_t> all;
        for (const auto& set : policies_) {
            for (std::size_t rank = 0; rank < set->policies().size(); ++rank) {
                all.insert(all.end(), {set->sums(rank).matched, set->sums(rank).acted});
            }
            for (std::size_t rule = 0; rule < set->rule_count(); ++rule) {
                all.push_back(set->hits(rule));
            }
        }
        for (std::uint32_t number = 1; number < kAgents; ++number) {
            if (const routing::AgentMeter* const meter = meter_of(number)) {
                add_meter(*meter, all);
            }
        }
        for (const auto& section : limits_->sections) {
            add_meter(section->state->common, all);
        }
        return all;
    }

  private:
    // Joinable rules have no anchors, and match so rarely that most bursts are clean.
    static std::shared_ptr<const routing::PolicySet> compile(unsigned directions,
                                                             bool is_joinable) {
        using routing::PolicyAction;
        using routing::PolicyDirection;
        std::vector<routing::Policy> all;
        for (const PolicyDirection direction : {PolicyDirection::in, PolicyDirection::out}) {
            const auto add = [&](PolicyAction action,
                                 const std::vector<std::string>& rules) -> routing::Policy& {
                routing::Policy& policy = all.emplace_back();
                for (const std::string& rule : rules) {
                    policy.rules.push_back({{rule, {}}, {}});
                }
                policy.ports = {kEdge, kFabric, kIpv4Only, kTagged};
                policy.direction = direction;
                policy.action = action;
                return policy;
            };
            if ((directions >> static_cast<unsigned>(direction) & 1) == 0) {
                continue;
            }
            if (is_joinable) {
                add(PolicyAction::drop, {R"(xx\xff\xfe\xfe)"}).ports = {kEdge, kTagged};
                add(PolicyAction::count, {R"(\bx\xfe\xfe\xfe\xfe)", R"(\xfd\xfd\xfd\xfd\xfdx\b)"});
                routing::Policy& scoped = add(PolicyAction::drop, {R"(x\xfc\xfd\xfe)"});
                scoped.capability = routing::capability_id(scoped.capability_name = "shared");
                continue;
            }
            add(PolicyAction::drop, {R"(xx\xff)"}).ports = {kEdge, kTagged};
            add(PolicyAction::count, {R"(x\xfe\xfe)", R"(x\xfd$)", R"(^\xfc)"});
            add(PolicyAction::drop, {R"(\xfc\xfcx)"}).enforce = false;
            add(PolicyAction::count, {R"(\xffx\xff)"}).depth = 50;
            routing::Policy& scoped = add(PolicyAction::drop, {R"(x\xfc\xfd)"});
            scoped.capability = routing::capability_id(scoped.capability_name = "a");
            if (direction == PolicyDirection::in) {
                add(PolicyAction::redirect, {R"(x\xfd\xfd\xfd\xfd)"}).redirect =
                    routing::capability_id("one");
            }
        }
        auto set = routing::PolicySet::compile(
            all, {.workers = 1, .ports = kPortCount, .database_bytes_max = 1U << 20});
        CHECK(set.has_value());
        return std::move(*set);
    }

    static void add_meter(const routing::AgentMeter& meter, std::vector<std::uint64_t>& to) {
        to.insert(to.end(),
                  {meter.of_port[0].full_at(),
                   meter.of_tenant[0].full_at(),
                   meter.of_tenant[1].full_at(),
                   meter.report_bytes,
                   meter.refused,
                   meter.counted});
    }

    routing::AgentMeter* meter_of(std::uint32_t number) {
        const routing::FibEntry* const entry = router_.fib().find(agent(number));
        const bool is_local = entry != nullptr && entry->kind == routing::RouteKind::local;
        return is_local ? &limits_->ledger->meters->at(entry->agent_slot) : nullptr;
    }

    CapabilityRouter& router_;
    std::shared_ptr<routing::RateLimits> limits_;
    std::vector<std::shared_ptr<const routing::PolicySet>> policies_;
};

}  // namespace posthaste::test
