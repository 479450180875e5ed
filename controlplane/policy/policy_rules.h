// SPDX-License-Identifier: BSD-3-Clause
// Compiles [policy NAME] sections and their rule files into a PolicySet, and reports every
// error.
//
// This reads files and compiles expressions, which can take a minute. So it runs before the
// workers start, for --check, or on the builder thread. The functions share no data.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/policy/rule_mistake.h"
#include "routing/policy/policy_set.h"

namespace posthaste::controlplane {

inline constexpr std::size_t kRulesFileBytesMax = 8 * 1024 * 1024;

// Error messages, each beginning on a new line. Those beyond kConfigErrorsMax are only counted.
class PolicyErrors {
  public:
    // WHERE: [policy NAME] expression = TEXT: WHY. Empty parts are left out.
    void add(const routing::PolicyFault& fault);
    void add(std::string_view where, std::string_view policy, std::string_view why);
    // Indented lines follow with the rule that was probably meant, and with a spelling that matches
    // what the rule matches now. `mistake` must have been found in `rule`.
    void add(std::string_view policy, const routing::PolicyRule& rule, const RuleMistake& mistake);

    [[nodiscard]] bool empty() const { return errors_.empty(); }

    [[nodiscard]] std::string text() const;

  private:
    [[nodiscard]] bool is_full() const { return errors_.size() >= kConfigErrorsMax; }

    std::vector<std::string> errors_;
    std::size_t left_out_ = 0;
};

// Reads a rule file: one expression per line, without surrounding blanks. Empty lines and lines
// that begin with '#' are skipped, unless they seem to hide a rule. `path` is used in messages
// only.
[[nodiscard]] std::vector<routing::PolicyRule> read_rules(std::string_view text,
                                                          std::string_view path,
                                                          std::string_view policy,
                                                          const routing::ExpressionFlags& flags,
                                                          PolicyErrors& errors);

// The part of a configuration that concerns policies.
struct PolicySource {
    std::string path;
    std::vector<PolicyConfig> policies;
    std::uint32_t database_mb = 0;
    std::uint32_t messages_mb = 1;
    std::vector<std::string> ports;  // names by index
    unsigned workers = 1;
};

[[nodiscard]] PolicySource policy_source(const Config& config);

using PolicyList = std::vector<routing::Policy>;

// Reads the rule files and checks each expression. `source` must come from a configuration that
// parse_config() returned.
[[nodiscard]] std::expected<PolicyList, ConfigError> read_policies(const PolicySource& source);

struct BuiltPolicies {
    std::shared_ptr<const PolicyList> policies;
    std::shared_ptr<const routing::PolicySet> set;  // null: there are no policies
    std::uint32_t took_ms = 0;                      // to compile
};

// If the policies and the memory limit allow it, the result is `running`.
[[nodiscard]] std::expected<BuiltPolicies, ConfigError> build_policies(
    const PolicySource& source, const BuiltPolicies& running = {});

}  // namespace posthaste::controlplane
