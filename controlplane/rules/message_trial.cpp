// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/rules/message_trial.h"

#include <array>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/config/config_values.h"
#include "routing/capability/capability_name.h"

namespace posthaste::controlplane {

namespace {

class MessageTrial {
  public:
    MessageTrial(const MessageWays& ways, const routing::PolicySet* policies, const Config& config)
        : ways_(ways), policies_(policies), config_(config) {}

    // False: Hyperscan failed. Workers do not search empty messages.
    [[nodiscard]] bool search(std::span<const std::uint8_t> payload) {
        if (policies_ == nullptr || payload.empty()) {
            return true;
        }
        std::vector<std::uint32_t> rules;
        for (const auto direction : {routing::PolicyDirection::in, routing::PolicyDirection::out}) {
            if (!policies_->matching_rules(direction, payload, rules)) {
                return false;
            }
            for (const std::uint32_t rule : rules) {
                first_match_.try_emplace(policies_->policy_of(rule), rule);
            }
        }
        return true;
    }

    [[nodiscard]] Json run(const routing::AccessRules& access) {
        std::set<std::uint16_t> out_ports;
        bool is_accepted = false;
        for (const auto& [receiver, ports] : ways_.receivers) {
            if (passes_access(access, receiver)) {
                is_accepted = true;
                out_ports.insert(ports.begin(), ports.end());
            }
        }
        // A worker chooses among the providers that accept the sender.
        if (!is_accepted) {
            stop("refused");
        } else if (any_passes(routing::PolicyDirection::in, ways_.in_ports) &&
                   any_passes(routing::PolicyDirection::out, out_ports)) {
            ends_.insert("allowed");
        }
        return {{"result", ends_.size() == 1 ? *ends_.begin() : "depends"},
                {"where", stopped_by_.is_null() ? admitted_by_ : stopped_by_},
                {"steps", std::move(steps_)}};
    }

  private:
    void add_step(std::string_view step, const std::string& at, std::string_view verdict) {
        steps_.push_back({{"step", step},
                          {"at", at},
                          {"verdict", verdict},
                          {"policy", nullptr},
                          {"rule", nullptr},
                          {"where", nullptr}});
    }

    // The last step ends the way.
    void stop(std::string_view end) {
        ends_.insert(end);
        if (stopped_by_.is_null()) {
            stopped_by_ = steps_.back()["where"];
        }
    }

    bool passes_access(const routing::AccessRules& access, routing::TenantIndex receiver) {
        constexpr std::array<std::string_view, 3> kVerdicts = {"pass", "would refuse", "refuse"};
        const routing::AccessVerdict verdict = access.judge(ways_.sender, receiver);
        add_step(
            "access", tenant_text(access, receiver), kVerdicts[static_cast<std::size_t>(verdict)]);
        if (access.is_guarded(receiver)) {
            const routing::AccessRule& rule = *access.rule_of(receiver);
            steps_.back()["rule"] = "accept_from = " + write_value(rule.accept_from);
            steps_.back()["where"] = rule.place;
            if (verdict != routing::AccessVerdict::refused) {
                admitted_by_ = rule.place;
            }
        }
        return verdict != routing::AccessVerdict::refused;
    }

    bool any_passes(routing::PolicyDirection direction, const std::set<std::uint16_t>& ports) {
        bool passes = ports.empty();
        for (const std::uint16_t port : ports) {
            passes = passes_port(direction, port) || passes;
        }
        return passes;
    }

    [[nodiscard]] routing::PolicyMask matched_at(routing::PolicyDirection direction,
                                                 std::uint16_t port) const {
        routing::PolicyMask matched = 0;
        for (const auto& [rank, rule] : first_match_) {
            matched |= routing::PolicyMask{1} << rank;
        }
        const routing::AgentId id = routing::capability_id(ways_.capability);
        return matched == 0 ? 0
                            : matched & policies_->about(policies_->at(direction, port),
                                                         ways_.capability.empty() ? nullptr : &id);
    }

    // A step for each policy that matches, by falling priority.
    bool passes_port(routing::PolicyDirection direction, std::uint16_t port) {
        constexpr std::array<std::string_view, 4> kActions = {
            "count", "refuse", "mirror", "redirect"};
        constexpr std::array<std::string_view, 4> kNotEnforced = {
            "count", "would refuse", "would mirror", "would redirect"};
        const std::string_view step = direction == routing::PolicyDirection::in ? "in" : "out";
        const routing::PolicyMask matched = matched_at(direction, port);
        if (matched == 0) {
            add_step(step, config_.ports[port].name, "pass");
            return true;
        }
        unsigned decisive_rank = 0;
        const routing::Policy* const decisive = policies_->decisive(matched, decisive_rank);
        bool passes = true;
        for (const auto& [rank, rule] : first_match_) {
            if ((matched >> rank & 1) == 0) {
                continue;
            }
            const routing::Policy& policy = policies_->policies()[rank];
            const auto action = &policy == decisive ? policy.action : routing::PolicyAction::count;
            const routing::PolicyRule& found = policy.rules[rule - policies_->first_rule(rank)];
            add_step(step,
                     config_.ports[port].name,
                     policy.enforce ? kActions[static_cast<std::size_t>(action)]
                                    : kNotEnforced[static_cast<std::size_t>(policy.action)]);
            steps_.back().update(Json{
                {"policy", policy.name}, {"rule", found.expression.text}, {"where", found.where}});
            if (action == routing::PolicyAction::drop ||
                action == routing::PolicyAction::redirect) {
                stop(action == routing::PolicyAction::drop ? "refused" : "redirected");
                passes = false;
            }
        }
        return passes;
    }

    const MessageWays& ways_;
    const routing::PolicySet* policies_;
    const Config& config_;
    std::map<std::size_t, std::uint32_t> first_match_;  // by the rank of a policy: its rule
    Json steps_ = Json::array();
    std::set<std::string_view> ends_;  // of the ways
    Json stopped_by_;
    Json admitted_by_;
};

}  // namespace

Outcome try_message(const MessageWays& ways,
                    std::span<const std::uint8_t> payload,
                    const routing::AccessRules& access,
                    const routing::PolicySet* policies,
                    const Config& config) {
    MessageTrial trial(ways, policies, config);
    if (!trial.search(payload)) {
        return refuse(code::failed, "Hyperscan failed");
    }
    return trial.run(access);
}

}  // namespace posthaste::controlplane
