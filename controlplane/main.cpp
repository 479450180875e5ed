// SPDX-License-Identifier: BSD-3-Clause
// posthaste: options, configuration, instance lock, policies, EAL, router, event loop.
//
// Exit codes: 0 success; 1 the file is malformed, or the start failed; 2 the configuration or
// the command line is invalid.
#include <chrono>
#include <cstdio>
#include <memory>
#include <string_view>
#include <utility>

#include "controlplane/event_loop.h"
#include "controlplane/identity/secret_files.h"
#include "controlplane/monitoring/open_metrics.h"
#include "controlplane/options.h"
#include "controlplane/policy/policy_rules.h"
#include "controlplane/process/eal.h"
#include "controlplane/process/handover.h"
#include "controlplane/process/instance.h"
#include "controlplane/process/log.h"
#include "controlplane/router.h"
#include "controlplane/router_catalog.h"
#include "controlplane/selftest/selftest.h"
#include "controlplane/start_check.h"

// jemalloc reads this at its start. Lcores read provider sets and flow caches on the heap at
// random addresses. Pages of 2 MiB, where the kernel has them, save TLB misses.
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf = "thp:always";
}

namespace {

using namespace posthaste::controlplane;

constexpr int kExitStart = 1;

int say(const Answer& answer) {
    std::fputs(answer.out.c_str(), stdout);
    std::fputs(answer.err.c_str(), stderr);
    return answer.exit_code;
}

int refuse_start(const std::string& why) {
    log_error(why);
    log_flush_all();
    return kExitStart;
}

int run(const Options& options, const Config& config, const SignalSource& signals) {
    const std::string socket = admin_path(config);
    std::unique_ptr<Instance> instance;
    const auto claim = [&](std::chrono::milliseconds patience) -> tl::expected<void, std::string> {
        auto claimed = Instance::claim(config.system.run_dir, config.system.name, socket, patience);
        if (!claimed.has_value()) {
            return tl::unexpected(claimed.error());
        }
        instance = std::move(*claimed);
        return {};
    };
    const bool replaces =
        options.replace && Instance::is_claimed(config.system.run_dir, config.system.name);
    if (auto ready = replaces ? check_replaceable(config) : claim({}); !ready.has_value()) {
        return refuse_start(ready.error());
    }
    const std::vector<std::string> problems =
        find_start_problems(config, replaces ? Machine::running : Machine::free);
    for (const std::string& problem : problems) {
        log_error(problem);
    }
    auto policies = build_policies(policy_source(config));
    if (!policies.has_value()) {
        std::fputs(policies.error().text.c_str(), stderr);
        return policies.error().exit_code;
    }
    if (!problems.empty()) {
        return kExitStart;
    }
    std::vector<unsigned> free_cpus = available_cpus();  // EAL narrows them
    const auto eal = Eal::start(config);
    if (!eal.has_value()) {
        return refuse_start(eal.error());
    }
    for (const unsigned cpu : (*eal)->cpus()) {
        std::erase(free_cpus, cpu);
    }
    // The running process forwards until this one needs its ports.
    const auto take_over = [&]() -> tl::expected<void, std::string> {
        if (!replaces) {
            return {};
        }
        if (auto asked = ask_to_hand_over(socket); !asked.has_value()) {
            return asked;
        }
        return claim(kHandoverMax);
    };
    const auto router = Router::open({.config = config,
                                      .policies = std::move(*policies),
                                      .cpus = (*eal)->cpus(),
                                      .log_level = options.log_level,
                                      .nodes = (*eal)->nodes(),
                                      .free_cpus = free_cpus,
                                      .replaces = replaces,
                                      .take_over = take_over});
    if (!router.has_value()) {
        return refuse_start(router.error());
    }
    auto loop = EventLoop::open(**router, signals, options, socket);
    if (!loop.has_value()) {
        return refuse_start(loop.error());
    }
    const int code = (*loop)->run();
    // A new process may take over while this one frees its memory.
    (*router)->release();
    instance.reset();
    return code;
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
        const Names none = [](ValueKind) { return std::vector<std::string>(); };
        return say({0, to_line(describe_commands(commands(), none)), {}});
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
    const auto config = load_config(options->config_path).and_then(with_secrets);
    if (!config.has_value()) {
        std::fputs(config.error().text.c_str(), stderr);
        return config.error().exit_code;
    }
    set_log_level(options->log_level.value_or(config->system.log_level));
    const int code = run(*options, *config, signals);
    log_flush_all();
    return code;
}
