// SPDX-License-Identifier: BSD-3-Clause
// Describes the machine, so that every report names it.
#pragma once

#include <string>

namespace posthaste::tools {

struct Machine {
    std::string processor;  // model name
    unsigned processors = 0;
    std::string release;  // kernel
};

[[nodiscard]] Machine this_machine();

// A CPU other than `core` on which this process may run; `core` if there is none.
[[nodiscard]] unsigned other_processor(unsigned core);

}  // namespace posthaste::tools
