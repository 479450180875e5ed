// SPDX-License-Identifier: BSD-3-Clause
// run_session: the part of the selftest that needs DPDK. It starts EAL, opens the two ports, runs
// the checks and closes the ports. It can run once in a process.
//
// It tells lines of JSON, each with one of these keys:
//   begin     [CHECK, SUBJECT]: a check begins
//   result    a row of the report's results
//   settings  more keys for the report's settings
//   port      more keys for the report's port of number `side`
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "controlplane/selftest/child.h"
#include "controlplane/selftest/plan.h"

namespace posthaste::controlplane::selftest {

// What prevents the start of a router with this configuration.
using FindProblems = std::function<std::vector<std::string>(const Config&)>;

void run_session(const Plan& plan,
                 const FindProblems& find_problems,
                 bool with_second_mac,
                 const Tell& tell);

}  // namespace posthaste::controlplane::selftest
