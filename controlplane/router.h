// SPDX-License-Identifier: BSD-3-Clause
// Router: the modules of the running router, in their order, and the cycle of the control thread.
// Control thread only.
//
// Lcores use only their own Worker, the published ForwardingState and the Fib.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/command/event_log.h"
#include "controlplane/config/config.h"
#include "controlplane/config/memory_plan.h"
#include "controlplane/core/conservation.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/core/modules.h"
#include "controlplane/core/pools.h"
#include "controlplane/memory/memory_guard.h"
#include "controlplane/policy/policy_rules.h"
#include "controlplane/process/builder.h"
#include "controlplane/process/spare_threads.h"
#include "controlplane/process/thread_cpus.h"

namespace posthaste::controlplane {

class Router;

struct RouterStart {
    const Config& config;
    BuiltPolicies policies;
    std::vector<unsigned> cpus;           // first the control thread's, then the workers'
    std::optional<LogLevel> log_level{};  // of the command line
    NodePlan nodes{};
    HelperCpus helper_cpus{};
    bool replaces = false;  // another process runs as this router until take_over()
    // Called before anything is opened that another process may have: the store, the ports and the
    // sockets of the cluster. The router has its tables by then, so agents can be loaded.
    std::function<std::expected<void, std::string>(Router&)> take_over = [](Router&) {
        return std::expected<void, std::string>{};
    };
};

class Router {
  public:
    // Opens all modules and configures them. The workers do not run yet. EAL must be running. The
    // error is one sentence that names the missing part.
    [[nodiscard]] static std::expected<std::unique_ptr<Router>, std::string> open(
        const RouterStart& start);
    ~Router();
    Router(const Router&) = delete;
    Router& operator=(const Router&) = delete;

    // Loads what the last run has saved, and launches the workers. An error ends the start.
    [[nodiscard]] std::expected<void, std::string> start();
    // For take_over(): does some of the work that loaded agents have caused. True: there is more.
    [[nodiscard]] bool settle_tables();
    // Runs one cycle. It never blocks, and its work is bounded. True: there is more to do at once.
    bool cycle(std::uint64_t now_ms);
    // Waits for the workers, drops the frames that still wait, and closes the ports.
    [[nodiscard]] Conservation stop();

    // These ask or tell all modules; see Module.
    [[nodiscard]] bool is_work_pending() const;
    [[nodiscard]] std::vector<Waker> wakers() const;
    [[nodiscard]] std::uint64_t in_flight() const;
    void begin_drain(std::uint64_t now_ms);
    void save();
    void release();

    [[nodiscard]] const Modules& modules() const noexcept { return modules_; }

    [[nodiscard]] const Config& config() const noexcept { return config_; }

    [[nodiscard]] const ControlClock& clock() const noexcept { return clock_; }

    [[nodiscard]] CycleWatch& cycles() noexcept { return cycles_; }

    [[nodiscard]] EventLog& events() noexcept { return events_; }

  private:
    using Result = std::expected<void, std::string>;

    explicit Router(const RouterStart& start);

    template <typename Kind>
    Kind& add(const typename Kind::Parts& parts);
    template <typename Kind, typename... Arguments>
    [[nodiscard]] Result open_module(const Arguments&... arguments);
    template <typename Kind>
    [[nodiscard]] Kind& get() const;

    [[nodiscard]] Result open_core();
    void add_network();
    void add_routes();
    void add_agents();
    [[nodiscard]] Result open_devices();
    [[nodiscard]] Result open_cluster();
    void add_operation(std::optional<LogLevel> log_level);
    void add_monitoring();
    // The part of a cycle that may run before the workers do.
    bool serve(std::uint64_t now_ms);

    Config config_;
    std::vector<unsigned> cpus_;
    HelperCpus helper_cpus_;
    ControlClock clock_;
    MemoryPlan plan_;
    MemoryGuard memory_guard_;
    EventLog events_;
    Pools pools_;
    CycleWatch cycles_;
    Modules modules_{cycles_};
    Builder builder_;             // after the modules, which its completions use
    SpareThreads spare_threads_;  // the same
    CycleWatch::Part builder_part_ = cycles_.add_part("builder");
    Publisher* publisher_ = nullptr;
    std::uint64_t second_began_ms_ = 0;
};

}  // namespace posthaste::controlplane
