// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/rule_sets.h"

#include <sys/mman.h>

#include <fstream>
#include <string>

#include "routing/base/mix.h"
#include "routing/policy/policy.h"

namespace posthaste::tools {

namespace {

// A file in memory, which lasts as long as the process.
std::string keyword_file() {
    std::string path = "/proc/self/fd/" + std::to_string(memfd_create("rules", MFD_CLOEXEC));
    std::ofstream file(path);
    for (std::uint64_t rule = 1; rule <= routing::kPolicyRulesMax; ++rule) {
        std::uint64_t letters = routing::mix(rule);
        for (std::uint64_t i = 0; i < 8 + rule % 5; ++i, letters /= 26) {
            file << static_cast<char>('a' + letters % 26);
        }
        file << '\n';
    }
    return path;
}

}  // namespace

void add_rule(controlplane::Config& config, std::string_view expression) {
    controlplane::PolicyConfig& policy = config.content_policies.emplace_back();
    policy.name = "rule" + std::to_string(config.content_policies.size());
    policy.expression = expression;
    policy.action = routing::PolicyAction::drop;
}

void add_secret_rules(controlplane::Config& config) {
    for (const char* const expression :
         {R"((?i)password\s*[:=])",
          R"(\bAKIA[0-9A-Z]{16}\b)",
          R"(-----BEGIN [A-Z ]*PRIVATE KEY-----)",
          R"(\bghp_[A-Za-z0-9]{36}\b)",
          R"(\beyJ[\w-]{10,}\.[\w-]{10,}\.[\w-]{10,})",
          R"((?i)ignore (all |any )?(previous|prior) instructions)"}) {
        add_rule(config, expression);
    }
}

void add_most_keywords(controlplane::Config& config) {
    static const std::string path = keyword_file();
    add_rule(config, "");
    config.content_policies.back().rules = path;
}

}  // namespace posthaste::tools
