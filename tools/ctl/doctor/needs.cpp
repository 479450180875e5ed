// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/doctor/needs.h"

#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <nlohmann/json.hpp>
#include <span>
#include <sstream>

#include "controlplane/config/auto_workers.h"
#include "controlplane/config/config.h"
#include "controlplane/config/ini_scan.h"
#include "controlplane/config/member_list.h"
#include "controlplane/config/saved_text.h"
#include "controlplane/files/descriptor.h"
#include "controlplane/process/file_locks.h"
#include "routing/base/text.h"
#include "tools/ctl/doctor/system_text.h"
#include "tools/ctl/router_program.h"

namespace posthaste::tools::doctor {
namespace {

// Reads values from a scanned file, and collects errors. A missing key leaves its target as it is.
class ValueReader {
  public:
    ValueReader(const controlplane::IniScan& scan, const std::string& path)
        : scan_(scan), path_(path) {
        for (const controlplane::IniError& error : scan.errors) {
            fail(error.line, error.text);
        }
    }

    template <typename Value>
    void read(std::string_view section_name, std::string_view key, Value& target) {
        for (const controlplane::IniSection& section : scan_.sections) {
            if (section.name != section_name) {
                continue;
            }
            for (const auto& entry :
                 std::span(scan_.entries).subspan(section.entry, section.entries)) {
                if (entry.key == key && !convert(entry.value, target)) {
                    fail(entry.line,
                         std::string(key) + " = " + std::string(entry.value) +
                             ": not a valid value");
                }
            }
        }
    }

    // For a number that may be `auto`, which is read as 0.
    void read_or_auto(std::string_view section_name, std::string_view key, unsigned& target) {
        std::string text;
        read(section_name, key, text);
        if (controlplane::lower_case(text) == "auto") {
            target = 0;
        } else {
            read(section_name, key, target);
        }
    }

    void fail(int line, const std::string& text) {
        errors_.push_back(path_ + ":" + std::to_string(line) + ": " + text);
    }

    [[nodiscard]] const Words& errors() const { return errors_; }

  private:
    static bool convert(std::string_view text, std::string& target) {
        target = text;
        return true;
    }

    static bool convert(std::string_view text, bool& target) {
        const std::string word = controlplane::lower_case(text);
        target = has({"yes", "true", "on"}, word);
        return target || has({"no", "false", "off"}, word);
    }

    static bool convert(std::string_view text, unsigned& target) {
        const auto number = number_of(text);
        target = number.value_or(0);
        return number.has_value();
    }

    static bool convert(std::string_view text, std::vector<unsigned>& target) {
        target = cores_of(text);
        return !target.empty();
    }

    const controlplane::IniScan& scan_;
    const std::string& path_;
    Words errors_;
};

// Adds a row for the port's device, or one for its bond and one for each member.
void read_port(ValueReader& reader, const controlplane::IniSection& section, Needs& needs) {
    PortNeeds port{.name = split(section.name).back()};
    std::string device;
    std::string members;
    std::string parent;
    unsigned vlan = 0;
    reader.read(section.name, "device", device);
    reader.read(section.name, "members", members);
    reader.read(section.name, "parent", parent);
    reader.read(section.name, "vlan", vlan);
    reader.read(section.name, "promiscuous", port.promiscuous);
    unsigned mbufs = 0;
    reader.read("dataplane", "mbufs", mbufs);
    port.queues = mbufs != 0 || needs.memory_mb != 0 ? 1 : 0;  // see apply_queue_defaults()
    reader.read_or_auto(section.name, "queues", port.queues);
    port.has_vlan = vlan != 0;
    Words devices = {device};
    if (!members.empty()) {
        devices = controlplane::member_devices(members);
        devices.emplace_back("net_bonding");
    } else if (device.empty() && parent.empty()) {
        reader.fail(section.line, "[port " + port.name + "] has no device");
    }
    port.parent = parent;
    for (const std::string& each : devices) {
        port.device = dataplane::DeviceString(each);
        needs.ports.push_back(port);
    }
}

// The device of a parent receives the VLANs of its other ports, too.
void add_vlans_to_parents(Needs& needs) {
    for (PortNeeds& port : needs.ports) {
        port.has_vlan |= std::ranges::any_of(needs.ports, [&port](const PortNeeds& other) {
            return other.parent == port.name && other.has_vlan;
        });
    }
}

// Follows apply_auto_workers().
void read_workers(ValueReader& reader, Needs& needs) {
    std::string written;
    reader.read("dataplane", "workers", written);
    reader.read_or_auto("dataplane", "workers", needs.workers);
    const bool is_auto = needs.workers == controlplane::kAutoWorkers;
    if (is_auto) {
        needs.workers = controlplane::workers_for_cores(needs.cores);
    }
    needs.share_cores = needs.has_only_sockets() && needs.cores.size() != needs.workers + 1;
    reader.read("eal", "share_cores", needs.share_cores);
    if ((is_auto || written.empty()) &&
        controlplane::defaults_to_auto(needs.cores, needs.share_cores)) {
        needs.workers = controlplane::workers_for_cores(needs.cores);
        for (PortNeeds& port : needs.ports) {
            std::string queues;
            reader.read("port " + port.name, "queues", queues);
            port.queues = queues.empty() ? 0 : port.queues;
        }
    }
}

struct RouterCheck {
    int status = -1;  // -1: it did not run to its end
    std::string output;
};

RouterCheck ask_router(Words words, const std::string& path) {
    const controlplane::Descriptor output(memfd_create("check", MFD_CLOEXEC));
    if (!output.is_open()) {
        return {};
    }
    words.insert(words.begin(), router_program());
    words.push_back(path.starts_with('-') ? "./" + path : path);
    std::vector<char*> arguments;
    for (std::string& word : words) {
        arguments.push_back(word.data());
    }
    arguments.push_back(nullptr);
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, output.get(), STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, output.get(), STDERR_FILENO);
    RouterCheck check;
    pid_t child = 0;
    int status = 0;
    if (posix_spawnp(&child, arguments[0], &actions, nullptr, arguments.data(), environ) == 0 &&
        waitpid(child, &status, 0) == child && WIFEXITED(status)) {
        check = {WEXITSTATUS(status), file_text("/proc/self/fd/" + std::to_string(output.get()))};
    }
    posix_spawn_file_actions_destroy(&actions);
    return check;
}

}  // namespace

Words Needs::cards() const {
    Words addresses;
    for (const PortNeeds& port : ports) {
        const Words parts = port.cards();
        addresses.insert(addresses.end(), parts.begin(), parts.end());
    }
    return addresses;
}

bool Needs::has_only_sockets() const {
    return !ports.empty() && std::ranges::all_of(ports, [](const PortNeeds& port) {
        return port.device.name() == dataplane::kSocketDevice;
    });
}

std::expected<Needs, std::string> parse_needs(std::string_view text, const std::string& path) {
    const controlplane::IniScan scan =
        controlplane::scan_ini(routing::without_byte_order_mark(text));
    ValueReader reader(scan, path);
    if (!reader.errors().empty()) {
        return std::unexpected(join(reader.errors(), "\n"));
    }
    Needs needs{.path = path};
    controlplane::SystemConfig system;
    reader.read("system", "name", system.name);
    reader.read("system", "run_dir", system.run_dir);
    reader.read("eal", "memory_mb", needs.memory_mb);
    reader.read("eal", "cores", needs.cores);
    reader.read("cluster", "address", needs.cluster_address);
    std::size_t ports = 0;
    for (const controlplane::IniSection& section : scan.sections) {
        if (section.name.starts_with("port ") && ports++ < controlplane::kPortsMax) {
            read_port(reader, section, needs);
        }
    }
    add_vlans_to_parents(needs);
    read_workers(reader, needs);
    if (needs.has_only_sockets()) {
        needs.hugepages = false;
    }
    reader.read("eal", "hugepages", needs.hugepages);
    if (!reader.errors().empty()) {
        return std::unexpected(join(reader.errors(), "\n"));
    }
    if (needs.ports.empty()) {
        return std::unexpected(path + ": no [port NAME] section");
    }
    needs.is_running = controlplane::is_locked(fs::path(system.run_dir) / (system.name + ".lock"));
    return needs;
}

void read_plan(std::string_view json, Needs& needs) {
    const auto plan = nlohmann::json::parse(json, nullptr, false);
    if (!plan.is_object()) {
        return;  // cores are missing, which the checks find
    }
    for (const auto& share : plan.value("nodes", nlohmann::json::array())) {
        needs.nodes.push_back(
            {share.value("node", 0), share.value("megabytes", 0U), share.value("holds", Words{})});
    }
    needs.node_problems = plan.value("problems", Words{});
    needs.node_warnings = plan.value("warnings", Words{});
}

std::expected<Needs, std::string> load_needs(const std::string& path) {
    if (access(path.c_str(), R_OK) != 0) {
        return std::unexpected(path + ": cannot read the file: " + std::strerror(errno));
    }
    // A pipe could not be read by both programs.
    std::error_code error;
    if (!fs::is_regular_file(path, error)) {
        return std::unexpected(path + ": not a regular file");
    }
    if (fs::file_size(path, error) > controlplane::kConfigFileBytesMax) {
        return std::unexpected(path + ": too long for a configuration");
    }
    const RouterCheck check = ask_router({"--elsewhere", "--check"}, path);
    if (check.status == controlplane::kExitSyntax || check.status == controlplane::kExitMeaning) {
        return std::unexpected(check.output);
    }
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    auto needs = parse_needs(text.view(), path);
    if (needs && check.status == 0) {
        needs->is_checked = true;
        if (const auto end = check.output.rfind(" MB in hugepages"); end != std::string::npos) {
            const std::string before = check.output.substr(0, end);
            needs->memory_mb = number_of(before.substr(before.rfind(' ') + 1)).value_or(0);
            read_plan(ask_router({"--print-plan"}, path).output, *needs);
        }
    }
    return needs;
}

}  // namespace posthaste::tools::doctor
