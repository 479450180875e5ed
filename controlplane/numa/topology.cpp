// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/numa/topology.h"

#include <algorithm>
#include <charconv>
#include <fstream>
#include <optional>
#include <string_view>
#include <system_error>

namespace posthaste::controlplane {
namespace {

namespace fs = std::filesystem;

// 3 for "node3".
std::optional<unsigned> number_after(std::string_view prefix, std::string_view name) {
    unsigned number = 0;
    const char* const end = name.data() + name.size();
    if (!name.starts_with(prefix)) {
        return std::nullopt;
    }
    const auto read = std::from_chars(name.data() + prefix.size(), end, number);
    return read.ec == std::errc{} && read.ptr == end ? std::optional(number) : std::nullopt;
}

// The word after `key` in a table of the kernel. Empty if there is none.
std::string word_after(std::string_view key, const fs::path& table) {
    std::ifstream file(table);
    for (std::string word; file >> word;) {
        if (word == key && file >> word) {
            return word;
        }
    }
    return {};
}

// A bit for each of the first 32 nodes from which the process's cpuset takes memory.
std::uint32_t allowed_nodes(const fs::path& root) {
    const std::string mask = word_after("Mems_allowed:", root / "proc/self/status");
    const std::string low = mask.substr(mask.rfind(',') + 1);
    std::uint32_t bits = UINT32_MAX;
    std::from_chars(low.data(), low.data() + low.size(), bits, 16);
    return bits;
}

NumaNode read_node(const fs::path& folder) {
    NumaNode node;
    std::error_code error;
    for (const auto& entry : fs::directory_iterator(folder, error)) {
        if (const auto cpu = number_after("cpu", entry.path().filename().string())) {
            node.cpus.push_back(*cpu);
        }
    }
    std::ranges::sort(node.cpus);
    node.has_memory = word_after("MemTotal:", folder / "meminfo") != "0";
    for (const HugepageSize& size : read_hugepages(folder / "hugepages")) {
        node.free_mb += size.kilobytes * size.free / 1024;
    }
    std::ifstream(folder / "hugepages/hugepages-2048kB/nr_hugepages") >> node.small_pages;
    return node;
}

}  // namespace

int Topology::node_of_cpu(unsigned cpu) const {
    for (const auto& [id, node] : nodes) {
        if (std::ranges::count(node.cpus, cpu) > 0) {
            return id;
        }
    }
    return kNoNode;
}

int Topology::node_of_card(const std::string& address) const {
    const auto found = devices.find(address);
    return found == devices.end() ? kNoNode : found->second;
}

bool Topology::is_usable(int node) const {
    const auto found = nodes.find(node);
    return found != nodes.end() && found->second.has_memory && !found->second.cpus.empty();
}

std::uint64_t Topology::free_mb(int node) const {
    return is_usable(node) ? nodes.at(node).free_mb : 0;
}

Topology read_topology(const fs::path& root) {
    Topology topology;
    const std::uint32_t allowed = allowed_nodes(root);
    std::error_code error;
    for (const auto& entry : fs::directory_iterator((root / node_folder(0)).parent_path(), error)) {
        if (const auto number = number_after("node", entry.path().filename().string())) {
            const auto id = static_cast<int>(*number);
            NumaNode& node = topology.nodes[id] = read_node(entry.path());
            node.has_memory = node.has_memory && id < kDpdkNodesMax && (allowed >> id & 1U) != 0;
        }
    }
    for (const auto& entry : fs::directory_iterator(root / "sys/bus/pci/devices", error)) {
        int node = kNoNode;
        if (std::ifstream file(entry.path() / "numa_node"); file >> node && node >= 0) {
            topology.devices[entry.path().filename().string()] = node;
        }
    }
    return topology;
}

std::string cpu_ranges(const std::vector<unsigned>& cpus) {
    std::string text;
    for (std::size_t i = 0; i < cpus.size(); ++i) {
        const bool follows = i > 0 && cpus[i - 1] + 1 == cpus[i];
        const bool is_followed = i + 1 < cpus.size() && cpus[i] + 1 == cpus[i + 1];
        if (!follows || !is_followed) {
            text += (i == 0 ? "" : follows ? "-" : ",") + std::to_string(cpus[i]);
        }
    }
    return text;
}

}  // namespace posthaste::controlplane
