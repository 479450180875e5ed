// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/doctor/interfaces.h"

#include <ifaddrs.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <netpacket/packet.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstring>
#include <format>
#include <map>

#include "controlplane/files/descriptor.h"
#include "tools/ctl/doctor/kernel_addresses.h"

namespace posthaste::tools::doctor {
namespace {

bool ask_ethtool(const std::string& interface, void* question) {
    const controlplane::Descriptor asker(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (!asker.is_open()) {
        return false;
    }
    ifreq request{};
    interface.copy(request.ifr_name, IFNAMSIZ - 1);
    request.ifr_data = static_cast<char*>(question);
    return ioctl(asker.get(), SIOCETHTOOL, &request) == 0;
}

// Memory for a struct of ethtool that ends in an array of `bytes`.
template <typename Head>
class WithArray {
  public:
    explicit WithArray(std::size_t bytes) : memory_(sizeof(Head) + bytes) {}

    Head* get() { return reinterpret_cast<Head*>(memory_.data()); }

    Head* operator->() { return get(); }

  private:
    std::vector<std::byte> memory_;
};

Words read_offloads(const std::string& interface) {
    WithArray<ethtool_sset_info> sets(sizeof(std::uint32_t));
    sets->cmd = ETHTOOL_GSSET_INFO;
    sets->sset_mask = 1U << ETH_SS_FEATURES;
    if (!ask_ethtool(interface, sets.get())) {
        return {};
    }
    const std::uint32_t count = sets->data[0];
    WithArray<ethtool_gstrings> names(count * ETH_GSTRING_LEN);
    names->cmd = ETHTOOL_GSTRINGS;
    names->string_set = ETH_SS_FEATURES;
    const std::uint32_t blocks = (count + 31) / 32;
    WithArray<ethtool_gfeatures> states(blocks * sizeof(ethtool_get_features_block));
    states->cmd = ETHTOOL_GFEATURES;
    states->size = blocks;
    if (!ask_ethtool(interface, names.get()) || !ask_ethtool(interface, states.get())) {
        return {};
    }
    Words offloads;
    for (std::uint32_t i = 0; i < count; ++i) {
        const ethtool_get_features_block& block = states->features[i / 32];
        if ((block.active & block.available & (1U << (i % 32))) != 0) {
            const auto* name = reinterpret_cast<const char*>(names->data + i * ETH_GSTRING_LEN);
            offloads.emplace_back(name, strnlen(name, ETH_GSTRING_LEN));
        }
    }
    return offloads;
}

// The local addresses of established TCP connections, as 32-bit words in hexadecimal.
std::set<std::string> connected_addresses() {
    constexpr std::string_view kMappedIpv4 = "0000000000000000FFFF0000";
    constexpr std::string_view kEstablished = "01";
    std::set<std::string> addresses;
    for (const char* table : {"/proc/net/tcp", "/proc/net/tcp6"}) {
        for (const std::string& line : split(file_text(table), "\n")) {
            // Number, local address and port, remote address and port, state.
            const Words row = split(line, " :");
            if (row.size() > 5 && row[5] == kEstablished) {
                addresses.insert(
                    row[1].substr(row[1].starts_with(kMappedIpv4) ? kMappedIpv4.size() : 0));
            }
        }
    }
    return addresses;
}

Words default_route_interfaces() {
    Words names;
    for (const std::string& line : split(file_text("/proc/net/route"), "\n")) {
        constexpr std::size_t kMask = 7;
        if (const Words row = split(line); row.size() > kMask && row[kMask] == "00000000") {
            names.push_back(row.front());
        }
    }
    for (const std::string& line : split(file_text("/proc/net/ipv6_route"), "\n")) {
        constexpr std::size_t kLength = 1;
        if (const Words row = split(line); row.size() > kLength && row[kLength] == "00") {
            names.push_back(row.back());
        }
    }
    return names;
}

// The indices of the interfaces with a packet socket for IPv4 or for all protocols. A DHCP client
// needs one until it has an address.
std::set<unsigned> interfaces_with_packet_sockets() {
    std::set<unsigned> indices;
    for (const std::string& line : split(file_text("/proc/net/packet"), "\n")) {
        // Socket, references, type, protocol, interface.
        if (const Words row = split(line); row.size() > 4 && has({"0800", "0003"}, row[3])) {
            indices.insert(number_of(row[4]).value_or(0));
        }
    }
    return indices;
}

void add_address(const KernelAddress& address,
                 const std::set<std::string>& connected,
                 Interface& to) {
    std::string hexadecimal;
    for (const std::uint32_t word : address.words) {
        hexadecimal += std::format("{:08X}", word);
    }
    to.has_connections |= connected.contains(hexadecimal);
    if (!address.is_link_local) {
        to.addresses.push_back(address.text);
    }
    if (!address.is_link_local && address.is_advertised) {
        to.advertised.push_back(address.text);
    }
}

std::map<std::string, Interface> list_interfaces() {
    ifaddrs* first = nullptr;
    if (getifaddrs(&first) != 0) {
        return {};
    }
    std::map<std::string, Interface> interfaces;
    for (const ifaddrs* entry = first; entry != nullptr; entry = entry->ifa_next) {
        const std::string label = entry->ifa_name;  // "eth0:1" is an address of eth0
        Interface& interface = interfaces[label.substr(0, label.find(':'))];
        interface.is_up = (entry->ifa_flags & IFF_UP) != 0;
        interface.has_carrier = (entry->ifa_flags & IFF_RUNNING) != 0;
        interface.is_loopback = (entry->ifa_flags & IFF_LOOPBACK) != 0;
        const int family = entry->ifa_addr != nullptr ? entry->ifa_addr->sa_family : AF_UNSPEC;
        if (family != AF_INET && family != AF_INET6) {
            interface.is_ethernet =
                family == AF_PACKET &&
                reinterpret_cast<const sockaddr_ll*>(entry->ifa_addr)->sll_hatype == ARPHRD_ETHER;
        }
    }
    freeifaddrs(first);
    return interfaces;
}

}  // namespace

std::vector<Interface> read_interfaces() {
    const Words routed = default_route_interfaces();
    const std::set<std::string> connected = connected_addresses();
    const std::set<unsigned> with_packet_sockets = interfaces_with_packet_sockets();
    const std::vector<KernelAddress> addresses = read_kernel_addresses();
    std::vector<Interface> interfaces;
    for (auto& [name, interface] : list_interfaces()) {
        interface.name = name;
        interface.index = if_nametoindex(name.c_str());
        interface.has_dhcp_client = with_packet_sockets.contains(interface.index);
        for (const KernelAddress& address : addresses) {
            if (address.interface == interface.index) {
                add_address(address, connected, interface);
            }
        }
        // The loopback interface has IPv6's route for unreachable addresses.
        interface.has_default_route = !interface.is_loopback && has(routed, name);
        interface.offloads = read_offloads(name);
        for (const std::string& entry : names_in("/sys/class/net/" + name)) {
            if (constexpr std::string_view kUpper = "upper_"; entry.starts_with(kUpper)) {
                interface.uppers.push_back(entry.substr(kUpper.size()));
            }
        }
        interface.queues = dataplane::queues_of_interface(name);
        interfaces.push_back(interface);
    }
    return interfaces;
}

std::string kernel_use(const Interface& interface) {
    if (interface.has_default_route) {
        return interface.name + " has the default route";
    }
    if (interface.has_connections) {
        return interface.name + " has TCP connections";
    }
    if (!interface.addresses.empty()) {
        return interface.name + " has the address " + interface.addresses.front();
    }
    return interface.uppers.empty() ? "" : interface.name + " carries " + join(interface.uppers);
}

}  // namespace posthaste::tools::doctor
