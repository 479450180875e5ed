// SPDX-License-Identifier: BSD-3-Clause
// Content policies for benchmark scenarios. They drop what they match, and no payload matches.
#pragma once

#include <string_view>

#include "controlplane/config/config.h"

namespace posthaste::tools {

void add_rule(controlplane::Config& config, std::string_view expression);
// Six rules for passwords, keys, tokens and prompt injection.
void add_secret_rules(controlplane::Config& config);
// As many rules as a router allows, each a word of random letters.
void add_most_keywords(controlplane::Config& config);

}  // namespace posthaste::tools
