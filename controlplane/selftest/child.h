// SPDX-License-Identifier: BSD-3-Clause
// run_child: runs the test in a process of its own. A driver that crashes or hangs on new hardware
// then leaves a report, and so do the lines that DPDK writes.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <string_view>

namespace posthaste::controlplane::selftest {

struct ChildEnd {
    enum class How : unsigned char { returned, interrupted, crashed, hung, not_started };

    How how = How::returned;
    std::string detail;  // the signal or the exit status; why it was not started
    std::string log;     // the end of what it wrote to stdout and stderr
};

// Gives a line to the parent.
using Tell = std::function<void(std::string_view line)>;

// Call it while the process has one thread. `hear` gets each line that `work` tells. The child is
// killed if it tells nothing for `silence_max`. SIGINT, SIGTERM and SIGHUP are passed on to it.
[[nodiscard]] ChildEnd run_child(const std::function<void(const Tell&)>& work,
                                 const Tell& hear,
                                 std::chrono::milliseconds silence_max);

// Whether such a signal has come. `work` should then close its devices and return.
[[nodiscard]] bool is_interrupted() noexcept;

}  // namespace posthaste::controlplane::selftest
