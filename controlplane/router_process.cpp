// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/router_process.h"

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "controlplane/cluster/cluster_module.h"
#include "controlplane/config/port_devices.h"
#include "controlplane/handover/handover_module.h"
#include "controlplane/handover/predecessor.h"
#include "controlplane/identity/identity_module.h"
#include "controlplane/policy/policy_module.h"
#include "controlplane/process/eal.h"
#include "controlplane/process/handover.h"
#include "controlplane/process/instance.h"
#include "controlplane/process/log.h"
#include "controlplane/process/thread_cpus.h"
#include "controlplane/routes/lookup_module.h"
#include "controlplane/routes/routes_module.h"
#include "controlplane/start_check.h"
#include "dataplane/ports/tap_hold.h"

namespace posthaste::controlplane {

namespace {

constexpr int kExitStart = 1;

// For another process that is expected to end, but has not said so.
constexpr std::chrono::seconds kEndingMax{15};
constexpr std::chrono::milliseconds kReopenPause{200};
// With more agents in its tables, the router is left to the kernel, which frees it much faster.
constexpr std::size_t kAgentsFreedMax = 20'000;

int refuse_start(const std::string& why) {
    log_error(why);
    return kExitStart;
}

class RouterProcess {
  public:
    RouterProcess(const Options& options, Config config, const SignalSource& signals)
        : options_(options),
          signals_(signals),
          config_(std::move(config)),
          socket_(admin_path(config_)) {}

    [[nodiscard]] int run();
    // Does not return if freeing the router would take long.
    void end_if_large(int code);

  private:
    using Result = std::expected<void, std::string>;

    [[nodiscard]] Result claim(std::chrono::milliseconds patience);
    [[nodiscard]] Result take_over(Router& router);
    [[nodiscard]] Result open(bool replaces);
    [[nodiscard]] Result reopen();
    // True: this process must serve again, since a replacement has failed or its address has
    // changed.
    [[nodiscard]] bool serve(int& code);
    [[nodiscard]] bool follow_address(int& code) const;

    template <typename Kind>
    [[nodiscard]] Kind& module() const {
        return *router_->modules().find<Kind>();
    }

    const Options& options_;
    const SignalSource& signals_;
    Config config_;
    const std::string socket_;
    BuiltPolicies policies_;
    HelperCpus helper_cpus_;
    std::optional<routing::IpAddress> new_address_;
    bool has_failed_successor_ = false;  // until this process serves again
    std::deque<dataplane::TapHold> taps_;
    ServiceNotifier service_;
    Predecessor predecessor_;  // ends after all that follows
    std::unique_ptr<Instance> instance_;
    std::unique_ptr<Eal> eal_;
    std::unique_ptr<Router> router_;
    std::unique_ptr<EventLoop> loop_;
};

int RouterProcess::run() {
    const bool replaces =
        options_.replace && Instance::is_claimed(config_.system.run_dir, config_.system.name);
    if (auto ready = replaces ? check_replaceable(config_) : claim({}); !ready) {
        return refuse_start(ready.error());
    }
    const std::vector<std::string> problems =
        find_start_problems(config_, replaces ? Machine::running : Machine::free);
    for (const std::string& problem : problems) {
        log_error(problem);
    }
    auto policies = build_policies(policy_source(config_));
    if (!policies.has_value()) {
        std::fputs(policies.error().text.c_str(), stderr);
        return policies.error().exit_code;
    }
    if (!problems.empty()) {
        return kExitStart;
    }
    policies_ = std::move(*policies);
    for (const PortConfig& port : config_.ports) {
        for (const std::string& device : devices_of(port)) {
            taps_.emplace_back(dataplane::DeviceString(device));
        }
    }
    const std::vector<unsigned> available = available_cpus();  // EAL narrows them
    auto eal = Eal::start(config_);
    if (!eal.has_value()) {
        return refuse_start(eal.error());
    }
    eal_ = std::move(*eal);
    helper_cpus_ = helper_cpus(available, eal_->cpus());
    int code = 0;
    Result opened = open(replaces);
    while (opened && serve(code)) {
        opened = reopen();
    }
    return opened ? code : refuse_start(opened.error());
}

RouterProcess::Result RouterProcess::claim(std::chrono::milliseconds patience) {
    const SystemConfig& system = config_.system;
    const auto holder = [&system] { return Instance::holder(system.run_dir, system.name); };
    // If a third process gets the lock first, that one is the router.
    const auto waits = [&holder, first = holder()] {
        return holder() == first && !is_told_to_end();
    };
    auto claimed = Instance::claim(system.run_dir, system.name, socket_, patience, waits);
    if (!claimed.has_value()) {
        return std::unexpected(claimed.error());
    }
    instance_ = std::move(*claimed);
    return {};
}

// The running process forwards until this one needs its ports.
RouterProcess::Result RouterProcess::take_over(Router& router) {
    const SystemConfig& system = config_.system;
    const Modules& modules = router.modules();
    const auto outcome = predecessor_.take_over(
        {.config = router.config(),
         .clock = router.clock(),
         .rib = modules.find<Tables>()->rib(),
         .fib = modules.find<Tables>()->fib(),
         .publisher = *modules.find<Publisher>(),
         .store = *modules.find<StoreModule>(),
         .settle = [&] { return router.settle_tables(); },
         .use_exchange_secret = std::bind_front(&Authenticator::use_exchange_secret,
                                                &modules.find<IdentityModule>()->authenticator())});
    if (!outcome) {
        return std::unexpected(outcome.error());
    }
    if (*outcome == Predecessor::Outcome::broken_off) {
        return claim(kEndingMax);
    }
    if (*outcome == Predecessor::Outcome::not_asked &&
        Instance::is_claimed(system.run_dir, system.name)) {
        if (Result asked = ask_to_hand_over(socket_); !asked) {
            return asked;
        }
    }
    // That process stops, however long it takes. To give up would leave no router.
    return claim(std::chrono::years(1));
}

RouterProcess::Result RouterProcess::open(bool replaces) {
    auto router = Router::open(
        {.config = config_,
         .policies = policies_,
         .cpus = eal_->cpus(),
         .log_level = options_.log_level,
         .nodes = eal_->nodes(),
         .helper_cpus = helper_cpus_,
         .replaces = replaces,
         .take_over = [&](Router& opened) { return replaces ? take_over(opened) : Result(); }});
    if (!router.has_value()) {
        return std::unexpected(router.error());
    }
    auto loop = EventLoop::open(**router, signals_, options_, socket_);
    if (!loop.has_value()) {
        return std::unexpected(loop.error());
    }
    router_ = std::move(*router);
    loop_ = std::move(*loop);
    policies_ = {};
    return {};
}

// The kernel may need a moment to release what a killed process had.
RouterProcess::Result RouterProcess::reopen() {
    config_ = router_->config();
    config_.cluster.address = new_address_ ? new_address_ : config_.cluster.address;
    policies_ = module<PolicyModule>().policies().running();
    Result opened = claim(kEndingMax);
    if (!opened) {
        return opened;
    }
    if (!new_address_) {
        module<StoreModule>().take_back();
    }
    router_.reset();
    const auto waits = [until = std::chrono::steady_clock::now() + kEndingMax] {
        return std::chrono::steady_clock::now() < until && !is_told_to_end();
    };
    for (opened = open(false); !opened && waits(); opened = open(false)) {
        close_memif_listeners();
        std::this_thread::sleep_for(kReopenPause);
    }
    return opened;
}

bool RouterProcess::serve(int& code) {
    code = loop_->run([this] {
        predecessor_.ready();
        service_.pause_watchdog(false);
        if (std::exchange(has_failed_successor_, false)) {
            log_notice("this process is serving again");
        }
    });
    const bool drained = loop_->drains();
    loop_.reset();
    auto& handover = module<HandoverModule>();
    handover.send_last_keys();
    router_->release();
    instance_.reset();
    service_.pause_watchdog(handover.has_handed_over());
    const auto* const cluster = router_->modules().find<ClusterModule>();
    new_address_ = cluster != nullptr && !drained ? cluster->new_address() : std::nullopt;
    if (new_address_) {
        return follow_address(code);
    }
    // The next process can read a file on a disk that hangs only when this one has ended.
    if (!handover.has_handed_over() || module<StoreModule>().hangs() ||
        handover.await_successor() != HandoverModule::Successor::failed) {
        return false;
    }
    if (drained) {
        module<StoreModule>().take_back();
        return false;
    }
    log_warning("the replacement has failed: the new process has exited; reopening the ports");
    has_failed_successor_ = true;
    return true;
}

// If the ports cannot be opened again, the service manager must start a new process.
bool RouterProcess::follow_address(int& code) const {
    const bool goes_on = check_replaceable(config_).has_value();
    log_warning("[cluster] address has changed from " + config_.cluster.address->to_text() +
                " to " + new_address_->to_text() +
                (goes_on ? "; the router is restarting with the new address"
                         : "; the router is exiting and must be restarted"));
    code = goes_on ? code : kExitStart;
    return goes_on;
}

void RouterProcess::end_if_large(int code) {
    if (router_ == nullptr || code != 0 ||
        module<RoutesModule>().fib_writer().agents() <= kAgentsFreedMax) {
        return;
    }
    if (module<LookupModule>().fib_maintenance().rekeying().holds_heap()) {
        return;  // a thread still uses EAL's memory
    }
    eal_.reset();
    log_flush_all();
    std::_Exit(code);
}

}  // namespace

int run_router(const Options& options, const Config& config, const SignalSource& signals) {
    RouterProcess process(options, config, signals);
    const int code = process.run();
    log_flush_all();
    process.end_if_large(code);
    return code;
}

}  // namespace posthaste::controlplane
