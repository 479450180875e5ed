// SPDX-License-Identifier: BSD-3-Clause
// PolicyModule: gives workers the content policies, and has their commands. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/core/module.h"
#include "controlplane/core/publisher.h"
#include "controlplane/core/workers.h"
#include "controlplane/policy/policies.h"
#include "controlplane/policy/scan_timer.h"

namespace posthaste::controlplane {

struct PolicyTrial {
    std::vector<std::uint8_t> payload;
    std::string port;        // empty: every port
    std::string capability;  // addressed or named; empty: a message to an agent without a name
};

class PolicyModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        Publisher& publisher;
        const Workers& workers;
    };

    // Of the policies that are to replace the running ones.
    struct Compilation {
        bool is_running = false;
        std::string errors{};  // of the last one, one per line; empty: none
    };

    static const ModuleInterface kInterface;
    static constexpr std::array kPhases{Phase::collect};

    explicit PolicyModule(const Parts& parts) : parts_(parts) {}

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;

    [[nodiscard]] bool is_work_pending() const override { return scan_timer_.is_busy(); }

    void contribute(dataplane::ForwardingState& state) const override;
    void report(Json& snapshot) override;
    void add_names(ValueKind kind, std::vector<std::string>& names) const override;

    // Runs these policies from the next publication on.
    void replace(const BuiltPolicies& built);

    void follow(std::function<Compilation()> compilation) { compilation_ = std::move(compilation); }

    [[nodiscard]] const Policies& policies() const noexcept { return policies_; }

    // {policies: [{policy, action: "count"|"drop"|"mirror"|"redirect", direction: "in"|"out",
    // priority, ports: ["..."], capability: name|null, depth, message_depth: bytes, enforce: bool,
    // target: mirror port or capability|null, rules: count, matched: messages, acted: those for
    // which this policy decided, lost: copies of frames}], state: "none"|"ready"|"compiling" (the
    // listed ones run meanwhile)|"failed" (the listed ones stay), failure: ["..."]: lines, rules,
    // rules_max, databases, database_bytes, database_max_bytes, stream_database_bytes,
    // long_messages: as routing::LongMessageSums, scratch_bytes: of each worker, compile_ms:
    // number|null, scanned_bytes: payload bytes searched, rules_reported: matches that Hyperscan
    // reported, relevant or not, mirrored: copies made by all policies, scans_failed: frames
    // dropped because Hyperscan failed}
    //
    // Highest priority first. A reload keeps the counters of unchanged policies and expressions.
    [[nodiscard]] Outcome show_policies();

    // {rules: [{rule: expression, where: FILE:LINE, hits: frames}], policy, total, next}
    [[nodiscard]] Outcome show_policy(const std::string& name, const Page& page);

    // {matches: [{direction, policy, action, priority, ports, capability, rule, where}], bytes,
    // decides: [{port, in, out: policy|null}], and the keys of ScanTimer::add_times()}
    //
    // matches lists the rules that match the payload, on any port and for any capability, by
    // direction and then by falling priority. decides names the policy that decides about such a
    // message received (in) or sent (out) on the port. No counter changes. not_found: no such
    // port. bad_config: the last reload refused the policies, so the result would not describe the
    // files.
    [[nodiscard]] Reply test_policies(const PolicyTrial& trial);

  private:
    [[nodiscard]] Json long_messages() const;
    [[nodiscard]] std::string_view policies_state() const;

    Parts parts_;
    Policies policies_;
    ScanTimer scan_timer_;
    std::function<Compilation()> compilation_ = [] { return Compilation{}; };
};

}  // namespace posthaste::controlplane
