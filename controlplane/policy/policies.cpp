// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/policy/policies.h"

#include <algorithm>
#include <limits>
#include <map>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

using routing::Policy;
using routing::PolicySet;
using routing::PolicySums;

constexpr std::uint32_t kRemoved = std::numeric_limits<std::uint32_t>::max();

// Finds policies and rules of a set by their name and expression, to match them with another
// set.
class Places {
  public:
    explicit Places(const PolicySet* set) {
        for (std::size_t rank = 0; set != nullptr && rank < set->policies().size(); ++rank) {
            const Policy& policy = set->policies()[rank];
            Place& place = places_[policy.name];
            place.policy = static_cast<std::uint32_t>(rank);
            for (std::size_t i = 0; i < policy.rules.size(); ++i) {
                const routing::Expression& expression = policy.rules[i].expression;
                place.flags = expression.flags;  // the same for all rules of a policy
                place.rules.emplace(expression.text,
                                    static_cast<std::uint32_t>(set->first_rule(rank) + i));
            }
        }
    }

    [[nodiscard]] std::uint32_t of(const Policy& policy) const {
        const auto place = places_.find(policy.name);
        return place == places_.end() ? kRemoved : place->second.policy;
    }

    [[nodiscard]] std::uint32_t of(const Policy& policy,
                                   const routing::Expression& expression) const {
        const auto place = places_.find(policy.name);
        if (place == places_.end() || place->second.flags != expression.flags) {
            return kRemoved;
        }
        const auto rule = place->second.rules.find(expression.text);
        return rule == place->second.rules.end() ? kRemoved : rule->second;
    }

  private:
    struct Place {
        std::uint32_t policy = kRemoved;
        routing::ExpressionFlags flags;
        std::unordered_map<std::string_view, std::uint32_t> rules;
    };

    std::map<std::string_view, Place> places_;
};

PolicySums& operator+=(PolicySums& sum, const PolicySums& more) {
    sum.matched += more.matched;
    sum.acted += more.acted;
    sum.lost += more.lost;
    return sum;
}

void add_counters(routing::LongMessageSums& sum, const routing::LongMessageSums& more) {
    sum.evicted += more.evicted;
    sum.unexamined += more.unexamined;
}

void log_ready(const BuiltPolicies& built) {
    if (built.set == nullptr) {
        log_notice("policies: all removed");
        return;
    }
    log_notice("policies: " + std::to_string(built.policies->size()) + " with " +
               std::to_string(built.set->rule_count()) + " rules active, compiled in " +
               std::to_string(built.took_ms) + " ms to " +
               std::to_string(built.set->database_bytes()) + " bytes");
}

}  // namespace

void Policies::replace(const BuiltPolicies& built) {
    if (built.set != running_.set) {
        install(built);
        log_ready(running_);
    }
}

void Policies::install(const BuiltPolicies& built) {
    const BuiltPolicies before = std::exchange(running_, built);
    const Places places(running_.set.get());
    Retired retired;
    retired.set = before.set;
    if (before.set != nullptr) {
        for (const Policy& policy : before.set->policies()) {
            retired.policy.push_back(places.of(policy));
            for (const routing::PolicyRule& rule : policy.rules) {
                retired.rule.push_back(places.of(policy, rule.expression));
            }
        }
    }
    const auto hits = std::exchange(
        carried_hits_,
        std::vector<std::uint64_t>(running_.set == nullptr ? 0 : running_.set->rule_count()));
    const auto sums = std::exchange(
        carried_sums_,
        std::vector<PolicySums>(running_.set == nullptr ? 0 : running_.set->policies().size()));
    for (std::size_t i = 0; i < hits.size(); ++i) {
        if (retired.rule[i] != kRemoved) {
            carried_hits_[retired.rule[i]] += hits[i];
        }
    }
    for (std::size_t i = 0; i < sums.size(); ++i) {
        if (retired.policy[i] != kRemoved) {
            carried_sums_[retired.policy[i]] += sums[i];
        }
    }
    for (Retired& earlier : retired_) {
        std::ranges::for_each(earlier.rule, [&](std::uint32_t& rule) {
            rule = rule == kRemoved ? kRemoved : retired.rule[rule];
        });
        std::ranges::for_each(earlier.policy, [&](std::uint32_t& policy) {
            policy = policy == kRemoved ? kRemoved : retired.policy[policy];
        });
    }
    if (retired.set != nullptr) {
        retired_.push_back(std::move(retired));
    }
    changed_ = true;
}

std::string_view Policies::redirect_name(const routing::AgentId& id) const noexcept {
    const auto name_in = [&id](const PolicySet* set) -> std::string_view {
        for (std::size_t rank = 0; set != nullptr && rank < set->policies().size(); ++rank) {
            const Policy& policy = set->policies()[rank];
            if (policy.action == routing::PolicyAction::redirect && policy.redirect == id) {
                return policy.redirect_name;
            }
        }
        return {};
    };
    std::string_view name = name_in(running_.set.get());
    for (std::size_t i = retired_.size(); name.empty() && i-- > 0;) {
        name = name_in(retired_[i].set.get());
    }
    return name;
}

bool Policies::turn() {
    fold_retired();
    return std::exchange(changed_, false);
}

// Adds up the counters of old sets that no lcore uses any more, and frees them.
void Policies::fold_retired() {
    std::erase_if(retired_, [this](const Retired& retired) {
        if (retired.set.use_count() > 1) {
            return false;
        }
        add(retired, carried_hits_, carried_sums_);
        carried_work_ += retired.set->work();
        add_counters(carried_messages_, retired.set->long_messages());
        return true;
    });
}

void Policies::add(const Retired& from,
                   std::vector<std::uint64_t>& hits,
                   std::vector<PolicySums>& sums) {
    for (std::size_t i = 0; i < from.rule.size(); ++i) {
        if (from.rule[i] != kRemoved) {
            hits[from.rule[i]] += from.set->hits(i);
        }
    }
    for (std::size_t i = 0; i < from.policy.size(); ++i) {
        if (from.policy[i] != kRemoved) {
            sums[from.policy[i]] += from.set->sums(i);
        }
    }
}

std::vector<std::uint64_t> Policies::hits() const {
    std::vector<std::uint64_t> hits = carried_hits_;
    std::vector<PolicySums> sums = carried_sums_;
    for (const Retired& retired : retired_) {
        add(retired, hits, sums);
    }
    for (std::size_t i = 0; i < hits.size(); ++i) {
        hits[i] += running_.set->hits(i);
    }
    return hits;
}

routing::PolicyWork Policies::work() const noexcept {
    routing::PolicyWork work = carried_work_;
    for (const Retired& retired : retired_) {
        work += retired.set->work();
    }
    if (running_.set != nullptr) {
        work += running_.set->work();
    }
    return work;
}

routing::LongMessageSums Policies::long_messages() const noexcept {
    auto sums =
        running_.set == nullptr ? routing::LongMessageSums() : running_.set->long_messages();
    add_counters(sums, carried_messages_);
    for (const Retired& retired : retired_) {
        add_counters(sums, retired.set->long_messages());
    }
    return sums;
}

std::vector<PolicySums> Policies::sums() const {
    std::vector<std::uint64_t> hits = carried_hits_;
    std::vector<PolicySums> sums = carried_sums_;
    for (const Retired& retired : retired_) {
        add(retired, hits, sums);
    }
    for (std::size_t i = 0; i < sums.size(); ++i) {
        sums[i] += running_.set->sums(i);
    }
    return sums;
}

}  // namespace posthaste::controlplane
