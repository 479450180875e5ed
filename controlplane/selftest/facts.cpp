// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/facts.h"

#include <net/if.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <fstream>
#include <set>
#include <sstream>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/config/joined.h"
#include "dataplane/ports/vdev.h"

namespace posthaste::controlplane::selftest {
namespace {

namespace fs = std::filesystem;

// The rest of the first line that begins with `start`, without separators and quotes.
std::string line_in(const fs::path& file, std::string_view start = "") {
    std::ifstream stream(file);
    for (std::string line; std::getline(stream, line);) {
        if (line.starts_with(start)) {
            line.erase(0, line.find_first_not_of(" \t:=\"", start.size()));
            return line.substr(0, line.find_last_not_of(" \t\"") + 1);
        }
    }
    return {};
}

std::set<fs::path> entries_in(const fs::path& folder, std::string_view start = "") {
    std::set<fs::path> entries;
    std::error_code error;
    for (fs::directory_iterator at(folder, error); !error && at != fs::directory_iterator();
         at.increment(error)) {
        if (at->path().filename().string().starts_with(start)) {
            entries.insert(at->path());
        }
    }
    return entries;
}

fs::path target_of(const fs::path& link) {
    std::error_code error;
    return fs::read_symlink(link, error);
}

void put_known(Json& facts, const char* key, const std::string& text) {
    if (!text.empty()) {
        facts[key] = text;
    }
}

long number_in(const fs::path& file) {
    return std::strtol(line_in(file).c_str(), nullptr, 10);
}

Json node_facts(const fs::path& node) {
    Json facts = {{"node", std::atoi(node.filename().c_str() + std::string_view("node").size())},
                  {"cpus", line_in(node / "cpulist")}};
    for (const auto& [size, key] : {std::pair("hugepages-2048kB", "free_pages_2m"),
                                    std::pair("hugepages-1048576kB", "free_pages_1g")}) {
        facts[key] = number_in(node / "hugepages" / size / "free_hugepages");
    }
    return facts;
}

// Other options may name disks, addresses or keys.
std::string kernel_options(const fs::path& root) {
    constexpr std::array<std::string_view, 9> kTold = {"intel_iommu=",
                                                       "amd_iommu=",
                                                       "iommu=",
                                                       "isolcpus=",
                                                       "nohz_full=",
                                                       "hugepages=",
                                                       "hugepagesz=",
                                                       "default_hugepagesz=",
                                                       "pcie_aspm="};
    std::istringstream words(line_in(root / "proc/cmdline"));
    std::vector<std::string> told;
    for (std::string word; words >> word;) {
        if (std::ranges::count(kTold, word.substr(0, word.find('=') + 1)) > 0) {
            told.push_back(word);
        }
    }
    return joined(told, " ");
}

// What the descriptors of a process link to if it uses the card.
std::set<fs::path> files_of_card(const fs::path& card) {
    std::set<fs::path> files;
    for (const fs::path& uio : entries_in(card / "uio")) {
        files.insert("/dev" / uio.filename());
    }
    for (const fs::path& verbs : entries_in(card / "infiniband_verbs")) {
        files.insert("/dev/infiniband" / verbs.filename());
    }
    if (const fs::path group = target_of(card / "iommu_group").filename(); !group.empty()) {
        files.insert("/dev/vfio" / group);
    }
    return files;
}

std::set<fs::path> packet_sockets_on(const fs::path& root, const std::string& interface) {
    const std::string index = std::to_string(if_nametoindex(interface.c_str()));
    std::set<fs::path> sockets;
    std::ifstream table(root / "proc/net/packet");
    // sk RefCnt Type Proto Iface R Rmem User Inode
    for (std::array<std::string, 9> row; std::ranges::all_of(
             row, [&table](std::string& word) { return static_cast<bool>(table >> word); });) {
        if (row[4] == index && index != "0") {
            sockets.insert("socket:[" + row[8] + "]");
        }
    }
    return sockets;
}

bool has_dpdk_thread(const fs::path& process) {
    return std::ranges::any_of(entries_in(process / "task"), [](const fs::path& thread) {
        const std::string name = line_in(thread / "comm");
        return name == "eal-intr-thread" || name == "dpdk-intr";  // the latter since DPDK 23.11
    });
}

}  // namespace

Json machine_facts(const fs::path& root) {
    Json facts = Json::object();
    put_known(facts, "system", line_in(root / "etc/os-release", "PRETTY_NAME"));
    put_known(facts, "kernel", line_in(root / "proc/sys/kernel/osrelease"));
    put_known(facts, "kernel_options", kernel_options(root));
    put_known(facts, "vendor", line_in(root / "sys/class/dmi/id/sys_vendor"));
    put_known(facts, "model", line_in(root / "sys/class/dmi/id/product_name"));
    put_known(facts, "bios", line_in(root / "sys/class/dmi/id/bios_version"));
    put_known(facts, "cpu", line_in(root / "proc/cpuinfo", "model name"));
    put_known(facts, "cpus", line_in(root / "sys/devices/system/cpu/online"));
    put_known(facts, "memory", line_in(root / "proc/meminfo", "MemTotal"));
    facts["iommu"] = !entries_in(root / "sys/class/iommu").empty();
    facts["nodes"] = Json::array();
    for (const fs::path& node : entries_in(root / "sys/devices/system/node", "node")) {
        facts["nodes"].push_back(node_facts(node));
    }
    return facts;
}

Json card_facts(const fs::path& root, const std::string& device) {
    const dataplane::DeviceString parsed(device);
    Json facts = {{"device", device}};
    const auto interface = dataplane::interface_of(parsed);
    if (!parsed.pci() && !interface) {
        return facts;
    }
    const fs::path card = interface ? root / "sys/class/net" / *interface / "device"
                                    : root / "sys/bus/pci/devices" / parsed.name();
    const auto id_of = [&card](const char* maker, const char* model) {
        const std::string first = line_in(card / maker, "0x");
        return first.empty() ? first : first + ":" + line_in(card / model, "0x");
    };
    put_known(facts, "pci_id", id_of("vendor", "device"));
    put_known(facts, "subsystem_id", id_of("subsystem_vendor", "subsystem_device"));
    put_known(facts, "kernel_driver", target_of(card / "driver").filename());
    if (const std::string node = line_in(card / "numa_node"); !node.empty() && node != "-1") {
        facts["node"] = number_in(card / "numa_node");
    }
    if (number_in(card / "current_link_width") > 0) {
        facts["pcie_lanes"] = number_in(card / "current_link_width");
        facts["pcie_lanes_max"] = number_in(card / "max_link_width");
        facts["pcie_speed"] = line_in(card / "current_link_speed");
        facts["pcie_speed_max"] = line_in(card / "max_link_speed");
    }
    return facts;
}

std::optional<CheckResult> check_slot(const Json& card) {
    if (!card.contains("pcie_lanes")) {
        return std::nullopt;
    }
    const auto link_text = [&card](const char* lanes, const char* speed) {
        return "x" + card[lanes].dump() + " at " + card[speed].get<std::string>();
    };
    const std::string now = link_text("pcie_lanes", "pcie_speed");
    const std::string most = link_text("pcie_lanes_max", "pcie_speed_max");
    if (now == most) {
        return CheckResult{Verdict::ok, now};
    }
    return CheckResult{Verdict::warning,
                       "the NIC uses " + now + ", but supports " + most,
                       "move it to a wider or faster slot if its throughput is too low"};
}

std::optional<std::string> other_user(const fs::path& root, const std::string& device) {
    const dataplane::DeviceString parsed(device);
    const auto interface = dataplane::interface_of(parsed);
    const std::set<fs::path> files =
        interface      ? packet_sockets_on(root, *interface)
        : parsed.pci() ? files_of_card(root / "sys/bus/pci/devices" / parsed.name())
                       : std::set<fs::path>{};
    if (files.empty()) {
        return std::nullopt;
    }
    for (const fs::path& process : entries_in(root / "proc")) {
        const auto is_of_device = [&](const fs::path& fd) { return files.contains(target_of(fd)); };
        // tcpdump and lldpd have packet sockets too, and do no harm.
        if (std::atoi(process.filename().c_str()) > 0 &&
            std::ranges::any_of(entries_in(process / "fd"), is_of_device) &&
            (!interface || has_dpdk_thread(process))) {
            return process.filename().string();
        }
    }
    return std::nullopt;
}

}  // namespace posthaste::controlplane::selftest
