// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/start_check.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string_view>
#include <thread>
#include <utility>

#include "controlplane/cluster/address_check.h"
#include "controlplane/cluster/keyring_file.h"
#include "controlplane/config/access_summary.h"
#include "controlplane/config/key_lines.h"
#include "controlplane/config/loopback_mtu.h"
#include "controlplane/config/memory_plan.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/config/port_cards.h"
#include "controlplane/config/port_devices.h"
#include "controlplane/config/queue_owners.h"
#include "controlplane/config/socket_defaults.h"
#include "controlplane/identity/secret_files.h"
#include "controlplane/listen/listen_config.h"
#include "controlplane/memory/machine_memory.h"
#include "controlplane/numa/node_planner.h"
#include "controlplane/policy/policy_rules.h"
#include "controlplane/ports/capture_files.h"
#include "controlplane/process/eal.h"
#include "controlplane/process/file_locks.h"
#include "controlplane/process/instance.h"
#include "controlplane/routes/static_entries.h"
#include "controlplane/site_address/tun.h"
#include "controlplane/store/disk_state.h"
#include "controlplane/store/store_check.h"
#include "dataplane/ports/driver_check.h"
#include "dataplane/ports/input_queues.h"
#include "dataplane/sockets/udp_socket.h"

namespace posthaste::controlplane {

namespace {

namespace fs = std::filesystem;

using Checked = std::expected<void, std::string>;

// An error if this process cannot create files in the folder. With `is_created` the start creates
// it if it is missing.
Checked check_folder(fs::path folder, bool is_created) {
    std::error_code error;
    while (is_created && !fs::exists(folder, error) && folder.has_relative_path()) {
        folder = folder.parent_path();
    }
    if (!fs::is_directory(folder, error)) {
        return std::unexpected(folder.string() + (fs::exists(folder, error)
                                                      ? " is not a directory"
                                                      : " does not exist; create the directory"));
    }
    if (access(folder.c_str(), W_OK | X_OK) != 0) {
        return std::unexpected("cannot create files in " + folder.string() + ": " +
                               std::strerror(errno));
    }
    return {};
}

// Asks on another thread, since a disk may hang. If it does, nothing is found: the router starts
// without its store.
Checked ask_disk(std::function<Checked()> question) {
    constexpr std::chrono::seconds kLongest{3};
    auto task = std::make_shared<std::packaged_task<Checked()>>(std::move(question));
    std::future<Checked> answer = task->get_future();
    std::thread([task] { (*task)(); }).detach();
    return answer.wait_for(kLongest) == std::future_status::ready ? answer.get() : Checked{};
}

class StartCheck {
  public:
    StartCheck(const Config& config, Machine machine)
        : config_(config), machine_(machine), lines_(config.path) {}

    std::vector<std::string> run() {
        check_tables();
        if (machine_ != Machine::other) {
            check_process();
            check_memory();
            check_ports();
            if (!config_.store.path.empty()) {
                check_store_file();
            }
            if (config_.cluster.address) {
                check_cluster();
            }
        }
        return std::move(problems_);
    }

  private:
    void add(const std::string& section, std::string_view key, const Checked& checked) {
        if (checked.has_value()) {
            return;
        }
        const int line = lines_.line_of(section, key);
        const std::string header = "[" + section + "] ";
        const std::string& text = checked.error();
        const bool is_complete = text.starts_with(header);
        const bool names_key = key.empty() || text.starts_with(key);
        problems_.push_back(
            config_.path + (line > 0 ? ":" + std::to_string(line) : "") + ": " +
            (is_complete ? "" : header + (names_key ? "" : std::string(key) + ": ")) + text);
    }

    void add_remarks(const std::vector<NodeRemark>& remarks) {
        for (const NodeRemark& remark : remarks) {
            add(remark.section, remark.key, std::unexpected(remark.to_text()));
        }
    }

    void check_socket(std::string_view key, const std::string& socket) {
        const fs::path folder = fs::path(socket).parent_path();
        if (folder / "" != fs::path(config_.system.run_dir) / "") {  // the start creates run_dir
            add("admin", key, check_folder(folder, false));
        }
        const dataplane::SocketState state = dataplane::probe_socket(socket);
        if (state == dataplane::SocketState::other_file) {
            add("admin", key, std::unexpected(socket + " exists and is not a socket"));
        } else if (state == dataplane::SocketState::live && machine_ == Machine::free) {
            add("admin", key, std::unexpected("another process listens on " + socket));
        }
    }

    void check_process() {
        add("system", "run_dir", check_folder(config_.system.run_dir, true));
        check_socket("socket", admin_path(config_));
        if (config_.admin.monitor_socket == admin_path(config_)) {
            add("admin",
                "monitor_socket",
                std::unexpected(std::string("the admin socket has this path")));
        } else if (!config_.admin.monitor_socket.empty()) {
            check_socket("monitor_socket", config_.admin.monitor_socket);
        }
    }

    void check_memory() {
        MemoryPlan plan = plan_memory(config_);
        const Topology topology = read_topology();
        const auto placement = place_router(config_, plan, topology, machine_ == Machine::free);
        if (placement.has_value()) {
            plan.nodes = placement->nodes;
            add_remarks(placement->problems);
            add_remarks(placement->shortages);
        } else {
            add("eal", "cores", std::unexpected(placement.error()));
        }
        if (machine_ == Machine::free && (!placement || placement->shortages.empty())) {
            add("eal", "memory_mb", check_machine(config_, plan, read_machine_memory()));
        }
    }

    void check_ports() {
        for (const PortConfig& port : config_.ports) {
            for (const std::string& device : written_devices(port)) {
                check_device(port, dataplane::DeviceString(device));
            }
            if (port.is_socket()) {
                check_socket_port(port);
            }
            add("port " + port.name,
                "kernel_interface",
                check_tun(port.kernel_interface, machine_ == Machine::running));
        }
    }

    // If a UDP port has more than ten sockets, Linux may let one on all addresses join them
    // (udp_lib_get_port()). The spare sockets of another router then reveal it.
    static bool is_taken(const routing::IpAddress& address, std::uint16_t port) {
        const routing::IpAddress spares = dataplane::UdpSocket::spare_address(address.family);
        return is_in_use(socket_address(address, port), SocketKind::udp) ||
               (address.is_any() && is_in_use(socket_address(spares, port), SocketKind::udp));
    }

    void check_socket_port(const PortConfig& port) {
        for (const routing::Prefix& own : port.addresses) {
            const SocketAddress local = socket_address(own.address, udp_port_of(config_, port));
            if (const auto why = not_an_own_address(local)) {
                add("port " + port.name,
                    "addresses",
                    std::unexpected(own.address.to_text() + ": " + *why));
            } else if (machine_ == Machine::free &&
                       is_taken(own.address, udp_port_of(config_, port))) {
                add("port " + port.name,
                    "addresses",
                    std::unexpected("another process uses " + text_of(local) +
                                    "; stop that process, or choose another UDP port"));
            }
        }
    }

    void check_device(const PortConfig& port, const dataplane::DeviceString& device) {
        const auto socket = dataplane::listening_socket(device);
        const bool is_own = machine_ == Machine::running && socket.has_value() &&
                            dataplane::probe_socket(*socket) == dataplane::SocketState::live;
        Checked found = is_own ? Checked{} : check_prerequisites(device);
        // [eal] extra may load further drivers.
        if (found.has_value() && config_.eal.extra.empty()) {
            found = check_driver(device);
        }
        add("port " + port.name, device_key(port), found);
        add("port " + port.name, "queues", check_queue_count(device, port.queues));
    }

    void check_store_file() {
        const bool free = machine_ == Machine::free;
        add("store", "path", ask_disk([path = config_.store.path, free]() -> Checked {
                if (disk_error(path)) {
                    return {};  // the router starts without it
                }
                Checked found = check_store(path);
                if (found && free && is_locked(path)) {
                    found = std::unexpected("another process uses " + path +
                                            "; stop that process, or set another path");
                }
                return found;
            }));
    }

    void check_cluster() {
        const ClusterConfig& cluster = config_.cluster;
        if (!cluster.keyring.empty()) {
            const auto keys = read_keyring(cluster.keyring);
            add("cluster", "keyring", keys ? Checked{} : std::unexpected(keys.error()));
        }
        if (cluster.address->is_any()) {  // see choose_own_address()
            add("cluster",
                "address",
                std::unexpected(std::string("no interface that is up has such an address; loopback "
                                            "and link-local addresses do not count")));
            return;
        }
        if (const auto why = not_an_own_address(socket_address(*cluster.address, 0))) {
            add("cluster", "address", std::unexpected(cluster.address->to_text() + ": " + *why));
            return;
        }
        if (machine_ == Machine::running) {
            return;
        }
        const SocketAddress members = socket_address(*cluster.address, cluster.port);
        const SocketAddress routes = socket_address(*cluster.address, cluster.route_port);
        const auto taken = [](const SocketAddress& at) {
            return std::unexpected("another process uses " + text_of(at));
        };
        if (is_in_use(members, SocketKind::udp) || is_in_use(members, SocketKind::tcp)) {
            add("cluster", "port", taken(members));
        }
        if (is_in_use(routes, SocketKind::tcp)) {
            add("cluster", "route_port", taken(routes));
        }
    }

    void check_tables() {
        if (const auto applied = try_static_entries(config_); !applied.has_value()) {
            add(applied.error().section, "", std::unexpected(applied.error().reason));
        }
    }

    const Config& config_;
    const Machine machine_;
    const KeyLines lines_;
    std::vector<std::string> problems_;
};

// Leaves out rule files that do not exist, because they are on the other machine.
PolicySource source_for(const Options& options, const Config& config, std::string& warnings) {
    PolicySource source = policy_source(config);
    if (options.elsewhere) {
        std::error_code error;
        for (PolicyConfig& policy : source.policies) {
            if (!policy.rules.empty() && !fs::exists(policy.rules, error)) {
                warnings += config.path + ": warning: [policy " + policy.name + "] " +
                            policy.rules + " is not on this machine and was not checked\n";
                policy.rules.clear();
            }
        }
        std::erase_if(source.policies, [](const PolicyConfig& policy) {
            return policy.rules.empty() && policy.expression.empty();
        });
    }
    return source;
}

// The router starts without HTTP, too. Nobody has asked for the default address.
std::string http_warning(const Config& config) {
    for (const SocketAddress& local : http_addresses(config.http)) {
        const std::optional<std::string> why = is_in_use(local, SocketKind::tcp)
                                                   ? "another process uses it"
                                                   : not_an_own_address(local);
        if (why && config.http != HttpConfig{}) {
            return config.path + ": warning: [http] listen = " + config.http.listen + ": " + *why +
                   '\n';
        }
    }
    return {};
}

std::string queue_warnings(const Config& config) {
    std::string warnings;
    for (const PortConfig& port : config.ports) {
        const std::string unread =
            dataplane::unread_queues_warning(dataplane::DeviceString(port.device), port.queues);
        if (!unread.empty()) {
            warnings += config.path + ": warning: [port " + port.name + "] " + unread + '\n';
        }
    }
    return warnings;
}

std::string address_and_capture_warnings(const Config& config, Machine machine) {
    constexpr std::uint64_t kCheckedFrames = 100'000;  // keeps the check of a large capture quick
    std::string warnings;
    for (const PortConfig& port : config.ports) {
        const std::string prefix = config.path + ": warning: [port " + port.name + "] ";
        if (const std::string excess = excess_addresses_warning(port); !excess.empty()) {
            warnings += prefix + excess + '\n';
        }
        if (machine != Machine::other) {
            for (const std::string& text : capture_input_problems(port.device, kCheckedFrames)) {
                warnings += prefix + text + '\n';
            }
        }
    }
    return warnings;
}

// Divides the plan among the nodes of this machine. Returns the warnings about them.
std::string place_here(const Config& config, Machine machine, MemoryPlan& plan) {
    const Placement placement =
        place_router(config, plan, read_topology(), machine == Machine::free).value_or(Placement{});
    plan.nodes = placement.nodes;
    std::string warnings;
    for (const NodeRemark& warning : placement.warnings) {
        const int line = KeyLines(config.path).line_of(warning.section, warning.key);
        warnings += config.path + (line > 0 ? ":" + std::to_string(line) : "") +
                    ": warning: " + warning.to_text() + '\n';
    }
    return warnings;
}

std::string as_lines(const std::vector<std::string>& lines) {
    std::string text;
    for (const std::string& line : lines) {
        text += line + '\n';
    }
    return text;
}

}  // namespace

std::expected<Config, ConfigError> config_of(const Options& options) {
    if (options.listen.empty()) {
        return load_config(options.config_path, has_ample_memory);
    }
    return listen_config(options.listen,
                         {.secret_file = options.secret_file, .allow_anyone = options.allow_anyone},
                         options.elsewhere               ? ListenPurpose::elsewhere
                         : options.action != Action::run ? ListenPurpose::check
                         : options.replace               ? ListenPurpose::replace
                                                         : ListenPurpose::start);
}

std::string admin_path(const Config& config) {
    return config.admin.socket.empty() ? config.system.run_dir + "/" + config.system.name + ".sock"
                                       : config.admin.socket;
}

std::vector<std::string> find_start_problems(const Config& config, Machine machine) {
    return StartCheck(config, machine).run();
}

Answer check_file(const Options& options) {
    const auto config = config_of(options);
    if (!config) {
        return {config.error().exit_code, {}, config.error().text};
    }
    const bool runs = Instance::is_claimed(config->system.run_dir, config->system.name);
    const Machine machine = options.elsewhere ? Machine::other
                            : runs            ? Machine::running
                                              : Machine::free;
    std::string warnings;
    std::string errors = as_lines(find_start_problems(*config, machine));
    const auto secrets = options.elsewhere ? std::string() : check_secrets(*config);
    if (!secrets) {
        errors += secrets.error().text;
    }
    if (!errors.empty() && machine != Machine::other && has_file(*config)) {
        errors += config->path + ": use --elsewhere if the file is for another machine\n";
    }
    const auto policies = build_policies(source_for(options, *config, warnings));
    if (!policies) {
        errors += policies.error().text;
    }
    if (!errors.empty()) {
        return {kExitMeaning, {}, errors};
    }
    warnings += address_and_capture_warnings(*config, machine);
    MemoryPlan plan = plan_memory(*config);
    warnings += machine == Machine::other ? "" : place_here(*config, machine, plan);
    warnings += machine == Machine::other ? "" : queue_warnings(*config);
    if (const std::string idle = workers_without_queue(with_planned_workers(*config, plan.nodes));
        !idle.empty()) {
        warnings += config->path + ": warning: " + idle + "\n";
    }
    const std::string& store = config->store.path;
    if (const auto disk = store.empty() || options.elsewhere ? std::nullopt : disk_error(store)) {
        warnings += config->path + ": warning: " + disk->text +
                    "; until then the router refuses new agents\n";
    }
    warnings += machine == Machine::free ? http_warning(*config) : "";
    if (machine == Machine::other) {
        if (const auto fits = check_machine(*config, plan, read_machine_memory()); !fits) {
            warnings += config->path + ": does not fit this machine: " + fits.error() + "\n";
        }
    }
    const std::string note = machine == Machine::running
                                 ? " (" + config->system.name +
                                       " is running and holds this memory; free memory was not "
                                       "checked)"
                                 : "";
    return {0,
            config->path + ": ok" + note + "\n" + summarize(*config, plan) +
                access_summary(*config) + *secrets,
            warnings};
}

Answer print_plan(const Options& options) {
    const auto config = config_of(options);
    if (!config) {
        return {config.error().exit_code, {}, config.error().text};
    }
    const bool runs = Instance::is_claimed(config->system.run_dir, config->system.name);
    const MemoryPlan plan = plan_memory(*config);
    const auto placement = place_router(*config, plan, read_topology(), !runs);
    if (!placement) {
        return {kExitMeaning, {}, config->path + ": " + placement.error() + '\n'};
    }
    return {0, placement_json(*config, plan, *placement), {}};
}

}  // namespace posthaste::controlplane
