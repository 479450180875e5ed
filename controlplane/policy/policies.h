// SPDX-License-Identifier: BSD-3-Clause
// Policies: the content policies that run, with their counters. Control thread only.
//
// A reload replaces them. A rule keeps its hit counter as long as its policy's name and its
// expression do not change.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/policy/policy_rules.h"
#include "routing/policy/policy_set.h"

namespace posthaste::controlplane {

class Policies {
  public:
    // Replaces the policies, unless `built` is running(). They apply from the next
    // ForwardingState on.
    void replace(const BuiltPolicies& built);
    // Call it once per cycle. True: current() has changed.
    bool turn();

    // The policies for the next ForwardingState; null: there are none.
    [[nodiscard]] const std::shared_ptr<const routing::PolicySet>& current() const noexcept {
        return running_.set;
    }

    [[nodiscard]] const BuiltPolicies& running() const noexcept { return running_; }

    [[nodiscard]] std::uint32_t took_ms() const noexcept { return running_.took_ms; }

    // The name of the capability with this id, if a policy redirects to it and lcores may still
    // use that policy. Otherwise empty. Redirected frames do not carry the name. Valid until the
    // next turn().
    [[nodiscard]] std::string_view redirect_name(const routing::AgentId& id) const noexcept;

    // Frames that matched each rule and policy of current() since the start, in its order.
    [[nodiscard]] std::vector<std::uint64_t> hits() const;
    [[nodiscard]] std::vector<routing::PolicySums> sums() const;

    // Sum over all policy sets since the start.
    [[nodiscard]] routing::PolicyWork work() const noexcept;

    // The gauges of current(), and the counters since the start.
    [[nodiscard]] routing::LongMessageSums long_messages() const noexcept;

    // Number of old sets that lcores may still use.
    [[nodiscard]] std::size_t retired_count() const noexcept { return retired_.size(); }

  private:
    // An old set, and the index of its rules and policies in the current one.
    struct Retired {
        std::shared_ptr<const routing::PolicySet> set;
        std::vector<std::uint32_t> rule;    // by rule of the old set; kRemoved: it no longer exists
        std::vector<std::uint32_t> policy;  // by rank in the old set
    };

    void install(const BuiltPolicies& built);
    static void add(const Retired& from,
                    std::vector<std::uint64_t>& hits,
                    std::vector<routing::PolicySums>& sums);
    void fold_retired();

    BuiltPolicies running_;
    bool changed_ = false;
    std::vector<Retired> retired_;
    // Hits from sets that no longer exist, by rule and policy of the current one.
    std::vector<std::uint64_t> carried_hits_;
    std::vector<routing::PolicySums> carried_sums_;
    routing::PolicyWork carried_work_;           // of sets that no longer exist
    routing::LongMessageSums carried_messages_;  // their counters
};

}  // namespace posthaste::controlplane
