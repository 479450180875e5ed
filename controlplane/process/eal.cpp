// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/process/eal.h"

#include <fcntl.h>
#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_log.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <sstream>
#include <system_error>

#include "controlplane/config/joined.h"
#include "controlplane/config/memory_plan.h"
#include "controlplane/config/port_devices.h"
#include "controlplane/config/socket_defaults.h"
#include "controlplane/files/descriptor.h"
#include "controlplane/memory/machine_memory.h"
#include "controlplane/numa/cores.h"
#include "controlplane/process/log.h"
#include "dataplane/ports/device_state.h"
#include "dataplane/ports/vdev.h"

namespace posthaste::controlplane {
namespace {

std::string list_of(const std::vector<unsigned>& cpus) {
    return joined(cpus, ",", [](unsigned cpu) { return std::to_string(cpu); });
}

// What EAL says about NUMA nodes and IOVA does not concern sockets.
const char* dpdk_level(const Config& config) {
    const LogLevel level = config.system.log_level;
    const bool is_brief = has_only_sockets(config) && level != LogLevel::debug;
    switch (is_brief ? std::min(level, LogLevel::warning) : level) {
        case LogLevel::error:
            return "error";
        case LogLevel::warning:
            return "warning";
        case LogLevel::notice:
            return "notice";
        case LogLevel::info:
            return "info";
        case LogLevel::debug:
            return "debug";
    }
    return "info";
}

// net_memif frees its listening socket but leaves it registered with EAL's interrupt thread.
// That thread would then read unmapped memory during the cleanup.
bool listens_by_memif(const Config& config) {
    return std::any_of(config.ports.begin(), config.ports.end(), [](const PortConfig& port) {
        const dataplane::DeviceString device(port.device);
        return device.name().starts_with("net_memif") && dataplane::listens(device);
    });
}

}  // namespace

std::vector<unsigned> available_cpus(const std::vector<unsigned>& named) {
    cpu_set_t inherited;
    if (sched_getaffinity(0, sizeof inherited, &inherited) != 0) {
        return {};
    }
    cpu_set_t set = inherited;
    for (const unsigned cpu : named) {
        CPU_SET(cpu, &set);
    }
    // The kernel leaves out cpus that are offline or outside the cpuset (sched_setaffinity(2)).
    if (!CPU_EQUAL(&set, &inherited)) {
        sched_setaffinity(0, sizeof set, &set);
        sched_getaffinity(0, sizeof set, &set);
        sched_setaffinity(0, sizeof inherited, &inherited);
    }
    std::vector<unsigned> cpus;
    for (unsigned cpu = 0; cpu < CPU_SETSIZE; ++cpu) {
        if (CPU_ISSET(cpu, &set)) {
            cpus.push_back(cpu);
        }
    }
    return cpus;
}

std::expected<std::vector<unsigned>, std::string> place_threads(
    const Config& config, const std::vector<unsigned>& available) {
    const EalConfig& eal = config.eal;
    const std::size_t threads = config.dataplane.workers + std::size_t{1};
    for (const unsigned cpu : eal.cores) {
        if (std::find(available.begin(), available.end(), cpu) == available.end()) {
            return std::unexpected(
                "[eal] cores = " + list_of(eal.cores) + ": cpu " + std::to_string(cpu) +
                " is not available to this process; allowed: " + list_of(available));
        }
    }
    const std::vector<unsigned>& chosen = eal.cores.empty() ? available : eal.cores;
    const std::set<unsigned> distinct(chosen.begin(), chosen.end());
    if (chosen.empty()) {
        return std::unexpected(std::string{"no cpu is available to this process"});
    }
    if (!eal.share_cores && (distinct.size() < threads || distinct.size() < chosen.size())) {
        return std::unexpected(
            "the control thread and " + std::to_string(config.dataplane.workers) +
            " workers need " + std::to_string(threads) + " cpus of their own, but " +
            (eal.cores.empty() ? "this process may use only " : "[eal] cores lists only ") +
            std::to_string(distinct.size()) + " (" + list_of(chosen) +
            "); set fewer workers in [dataplane], more cores, or share_cores = yes in [eal]");
    }
    std::vector<unsigned> cpus;
    for (std::size_t thread = 0; thread < threads; ++thread) {
        cpus.push_back(chosen[thread % chosen.size()]);
    }
    return cpus;
}

std::expected<Placement, std::string> place_router(const Config& config,
                                                   const MemoryPlan& plan,
                                                   const Topology& topology,
                                                   bool counts_pages) {
    const std::vector<unsigned> available = available_cpus(config.eal.cores);
    const auto cpus = place_threads(
        config,
        config.eal.cores.empty() ? near_cpus_first(config, topology, available) : available);
    if (!cpus) {
        return std::unexpected(cpus.error());
    }
    return place_on_nodes(config, plan, topology, *cpus, counts_pages);
}

namespace {

// An option in `extra` replaces the router's own, since DPDK 25.11 refuses repeated options.
void append_extra(const std::string& extra, std::vector<std::string>& arguments) {
    std::vector<std::string> words;
    std::istringstream text(extra);
    for (std::string word; text >> word;) {
        const std::string option = word.substr(0, word.find('='));
        const bool may_repeat = option == "-a" || option == "--log-level";
        const auto own = std::ranges::find(arguments, option);
        if (option.starts_with('-') && !may_repeat && own != arguments.end()) {
            const bool has_value = own + 1 != arguments.end() && !own[1].starts_with('-');
            arguments.erase(own, own + (has_value ? 2 : 1));
        }
        words.push_back(word);
    }
    arguments.insert(arguments.end(), words.begin(), words.end());
}

// The megabytes of node 0, 1, ...
std::string socket_memory_of(const NodePlan& nodes) {
    std::vector<unsigned> megabytes;
    for (int node = 0; node <= nodes.shares.rbegin()->first; ++node) {
        megabytes.push_back(nodes.megabytes_on(node));
    }
    return list_of(megabytes);
}

// LCORE@CPU for each thread. With share_cores each thread may run on any of the cores. A thread
// bound to one core would wait there for other programs while another core is idle.
std::string lcores_of(const EalConfig& eal,
                      const std::vector<unsigned>& cpus,
                      const std::vector<unsigned>& further_cpus) {
    std::set<unsigned> distinct(cpus.begin(), cpus.end());
    distinct.insert(further_cpus.begin(), further_cpus.end());
    const bool any = eal.share_cores && distinct.size() > 1;
    const std::string all = "(" + list_of({distinct.begin(), distinct.end()}) + ")";
    std::string text;
    for (std::size_t lcore = 0; lcore < cpus.size(); ++lcore) {
        text += (lcore == 0 ? "" : ",") + std::to_string(lcore) + '@' +
                (any ? all : std::to_string(cpus[lcore]));
    }
    return text;
}

}  // namespace

std::vector<std::string> eal_arguments(const Config& config,
                                       const std::vector<unsigned>& cpus,
                                       std::uint32_t memory_mb,
                                       const NodePlan& nodes,
                                       const std::vector<unsigned>& further_cpus) {
    std::vector<std::string> arguments = {"posthaste", "--file-prefix", config.system.name};
    if (nodes.shares.empty()) {
        arguments.insert(arguments.end(), {"-m", std::to_string(memory_mb)});
    } else {
        arguments.insert(arguments.end(), {"--socket-mem", socket_memory_of(nodes)});
    }
    arguments.insert(arguments.end(),
                     {"--lcores", lcores_of(config.eal, cpus, further_cpus), "--main-lcore", "0"});
    // No files are created, so a crash leaves none behind. In return, other DPDK processes
    // cannot attach (dpdk-dumpcap, dpdk-proc-info).
    if (config.eal.hugepages) {
        // One file for each memory segment list, not for each page: virtio_user can pass at most
        // eight file descriptors to its backend, and memif passes descriptors to its peer too.
        arguments.insert(arguments.end(), {"--in-memory", "--single-file-segments"});
    } else {
        arguments.insert(arguments.end(), {"--no-huge", "--no-shconf"});
    }
    arguments.emplace_back("--no-telemetry");
    arguments.insert(arguments.end(), {"--log-level", dpdk_level(config)});
    std::vector<std::string> devices;
    for (const PortConfig& port : config.ports) {
        const std::vector<std::string> of_port = written_devices(port);
        devices.insert(devices.end(), of_port.begin(), of_port.end());
    }
    bool any_pci = false;
    for (const std::string& text : devices) {
        const dataplane::DeviceString device(text);
        for (const std::string& part : device.pci_parts()) {
            any_pci = true;
            arguments.insert(arguments.end(), {"-a", part});
        }
        if (device.pci()) {
            any_pci = true;
            arguments.insert(
                arguments.end(),
                {"-a",
                 device.arguments().empty() ? device.name()
                                            : device.name() + ',' + device.arguments()});
        }
    }
    if (!any_pci) {
        // Physical addresses are needed only for devices that use DMA.
        arguments.insert(arguments.end(), {"--no-pci", "--iova-mode", "va"});
    }
    append_extra(config.eal.extra, arguments);
    return arguments;
}

std::expected<std::unique_ptr<Eal>, std::string> Eal::start(const Config& config) {
    MemoryPlan plan = plan_memory(config);
    const Topology topology = read_topology();
    const auto placement = place_router(config, plan, topology);
    if (!placement) {
        return std::unexpected(placement.error());
    }
    if (auto fits = check_plan(config, plan); !fits) {
        return std::unexpected(std::move(fits).error());
    }
    for (const auto* const refusals : {&placement->problems, &placement->shortages}) {
        if (!refusals->empty()) {
            return std::unexpected(refusals->front().text);
        }
    }
    plan.nodes = placement->nodes;
    if (auto enough = check_machine(config, plan, read_machine_memory()); !enough) {
        return std::unexpected(std::move(enough).error());
    }
    for (const NodeRemark& warning : placement->warnings) {
        log_warning(warning.to_text());
    }
    std::unique_ptr<Eal> eal{new Eal};
    eal->placement_ = *placement;
    // Otherwise all such routers of a machine would crowd on its first two CPUs.
    const bool roams = has_only_sockets(config) && config.eal.cores.empty();
    eal->arguments_ = eal_arguments(config,
                                    placement->cpus,
                                    eal_megabytes(config, plan),
                                    plan.nodes,
                                    roams ? available_cpus() : std::vector<unsigned>{});
    // EAL's own choice, /tmp/dpdk or /var/run/dpdk, may belong to another user or be read-only.
    if (has_only_sockets(config)) {
        setenv("RUNTIME_DIRECTORY", config.system.run_dir.c_str(), 1);
    }

    // Otherwise a peer that closes its socket while this process writes would end the process.
    std::signal(SIGPIPE, SIG_IGN);
    // By default EAL's log also goes to syslog, and waits for the reader of stderr.
    rte_openlog_stream(log_stream());
    // EAL keeps pointers to the arguments and reorders them.
    for (std::string& argument : eal->storage_ = eal->arguments_) {
        eal->pointers_.push_back(argument.data());
    }
    eal->pointers_.push_back(nullptr);
    const int count = static_cast<int>(eal->arguments_.size());
    if (rte_eal_init(count, eal->pointers_.data()) < 0) {
        return std::unexpected("DPDK cannot start: " + std::string{rte_strerror(rte_errno)} +
                               "; see the EAL messages above");
    }
    eal->cleanup_ = !listens_by_memif(config);
    eal->runtime_dir_ = rte_eal_get_runtime_dir();
    return eal;
}

namespace {

// EAL unmaps its memory, but keeps the files behind it open. A thread that waits for a disk can
// keep the process after its end, and the hugepages with it.
void close_memory_files() {
    std::error_code error;
    std::vector<int> files;
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", error)) {
        std::error_code unreadable;
        const std::string file = std::filesystem::read_symlink(entry.path(), unreadable).string();
        if (file.starts_with("/memfd:")) {
            files.push_back(std::stoi(entry.path().filename().string()));
        }
    }
    for (const int file : files) {
        close(file);
    }
}

}  // namespace

// Only memif listens on sockets of this type. EAL's interrupt thread aborts if one of its
// descriptors is not valid, so a silent one takes the place of each.
void close_memif_listeners() {
    const auto option = [](int fd, int name) {
        int value = 0;
        socklen_t size = sizeof value;
        return getsockopt(fd, SOL_SOCKET, name, &value, &size) == 0 ? value : 0;
    };
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", error)) {
        const int fd = std::stoi(entry.path().filename().string());
        if (option(fd, SO_TYPE) == SOCK_SEQPACKET && option(fd, SO_ACCEPTCONN) != 0) {
            const Descriptor silent(eventfd(0, EFD_CLOEXEC));
            dup3(silent.get(), fd, O_CLOEXEC);
        }
    }
}

Eal::~Eal() {
    if (cleanup_ && !dataplane::has_abandoned_device()) {
        rte_eal_cleanup();
        close_memory_files();
    }
    // EAL's runtime directory is empty, as nothing is shared. rmdir() leaves it if another
    // process uses it.
    if (!runtime_dir_.empty()) {
        rmdir(runtime_dir_.c_str());
    }
}

}  // namespace posthaste::controlplane
