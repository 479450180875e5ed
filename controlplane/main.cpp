// SPDX-License-Identifier: BSD-3-Clause
// posthaste: reads the options and the configuration, and runs the router.
//
// Exit codes: 0 success; 1 the file is malformed, the start failed, or a replay could not write its
// output; 2 the configuration or the command line is invalid.
#include <cpuid.h>
#include <unistd.h>
#include <csignal>
#include <cstdio>
#include <string_view>
#include <utility>

#include "controlplane/event_loop.h"
#include "controlplane/identity/secret_files.h"
#include "controlplane/monitoring/open_metrics.h"
#include "controlplane/options.h"
#include "controlplane/process/log.h"
#include "controlplane/reference.h"
#include "controlplane/router_catalog.h"
#include "controlplane/router_process.h"
#include "controlplane/selftest/selftest.h"
#include "controlplane/small_process.h"
#include "controlplane/start_check.h"

// jemalloc reads this at its start. Lcores read provider sets and flow caches on the heap at
// random addresses. Pages of 2 MiB, where the kernel has them, save TLB misses.
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf = "thp:always";
}

namespace {

using namespace posthaste::controlplane;

// DPDK is compiled for SSE4.2, and its libraries run code before main(). This runs before them.
__attribute__((target("arch=x86-64"), no_sanitize("address", "thread", "undefined"))) void
require_cpu() {
    constexpr unsigned kNeeded = bit_SSSE3 | bit_SSE4_1 | bit_SSE4_2 | bit_POPCNT;
    static constexpr char kText[] =
        "posthaste: this CPU lacks SSE4.2 or POPCNT; a virtual machine needs the CPU type host or "
        "x86-64-v2\n";
    unsigned eax = 0;
    unsigned ebx = 0;
    unsigned features = 0;
    unsigned edx = 0;
    __cpuid(1, eax, ebx, features, edx);
    if ((features & kNeeded) != kNeeded) {
        [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, kText, sizeof kText - 1);
        _exit(1);
    }
}

[[gnu::section(".preinit_array"), gnu::used]] void (*first_of_all)() = require_cpu;

int say(const Answer& answer) {
    std::fputs(answer.out.c_str(), stdout);
    std::fputs(answer.err.c_str(), stderr);
    return answer.exit_code;
}

}  // namespace

int main(int argc, char** argv) {
    if (argc > 1 && std::string_view(argv[1]) == "--selftest") {
        const auto problems = [](const Config& config) {
            return find_start_problems(config, Machine::free);
        };
        return selftest::run_selftest({argv + 2, argv + argc}, {admin_path, problems});
    }
    const auto options = parse_options(argc, argv);
    if (!options.has_value()) {
        return say(options.error());
    }
    if (options->action == Action::print_defaults) {
        return say({0, print_defaults(), {}});
    }
    if (options->action == Action::print_commands) {
        return say({0, to_line(command_reference()), {}});
    }
    if (options->action == Action::print_findings) {
        return say({0, to_line(finding_reference()), {}});
    }
    if (options->action == Action::print_reasons) {
        return say({0, to_line(reason_reference()), {}});
    }
    if (options->action == Action::print_metrics) {
        return say({0, to_line(describe_metrics(catalog().metrics())), {}});
    }
    if (options->action == Action::check) {
        return say(check_file(*options));
    }
    if (options->action == Action::print_plan) {
        return say(print_plan(*options));
    }
    // First: signals that come from now on wait for the event loop, and all threads inherit the
    // mask.
    const SignalSource signals;
    auto config = config_of(*options);
    if (config.has_value()) {
        keep_process_small(*config);
        set_log_level(options->log_level.value_or(config->system.log_level));
        config = with_default_secret_file(nullptr, std::move(*config)).and_then(with_secrets);
    }
    if (!config.has_value()) {
        log_flush_all();
        return say({config.error().exit_code, {}, config.error().text});
    }
    if (getpid() == 1) {
        std::signal(SIGCHLD, SIG_IGN);  // so the kernel reaps the orphans of a container
    }
    const int code = run_router(*options, *config, signals);
    log_flush_all();
    return code;
}
