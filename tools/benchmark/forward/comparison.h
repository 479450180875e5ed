// SPDX-License-Identifier: BSD-3-Clause
// Comparison: a ratio that the forwarding benchmark is to report.
#pragma once

#include <string>

namespace posthaste::tools {

// The ratio of the times of two rows.
struct Comparison {
    std::string key;
    std::string title;
    std::string upper;  // keys of the rows
    std::string lower;
    double goal = 0;  // 0: none
    bool at_most = false;
};

}  // namespace posthaste::tools
