// SPDX-License-Identifier: BSD-3-Clause
// Checks of the devices behind ports: bonds and VLANs.
#include <algorithm>
#include <unordered_map>

#include "controlplane/config/config_findings.h"
#include "controlplane/config/port_cards.h"
#include "controlplane/config/port_devices.h"
#include "dataplane/ports/vdev.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kEthdevsMax = 32;  // RTE_MAX_ETHPORTS of DPDK's default build

class DeviceChecker {
  public:
    DeviceChecker(const Config& config, Findings& findings)
        : config_(config), findings_(findings) {}

    void run() {
        for (const PortConfig& port : config_.ports) {
            if (findings_.is_broken(port.line.number) || !has_one_kind(port)) {
                continue;
            }
            check_bond(port);
            if (port.parent.empty()) {
                claim_devices(port);
            } else {
                check_parent(port);
            }
        }
    }

  private:
    void fail(const PortConfig& port,
              std::string_view key,
              std::string_view why,
              std::string_view allowed) {
        findings_.add(port.line.number, *find_key(SectionKind::port, key), why, allowed);
    }

    bool has_one_kind(const PortConfig& port) {
        constexpr std::string_view kOne = "one of device, members and parent";
        if (!port.device.empty() && !port.members.empty()) {
            fail(port, "members", "the port also has a device", kOne);
            return false;
        }
        if (!port.parent.empty() && !(port.device.empty() && port.members.empty())) {
            fail(port, "parent", "the port also has a device or members", kOne);
            return false;
        }
        return true;
    }

    void check_bond(const PortConfig& port) {
        if (port.bond == BondMode::none && !port.members.empty()) {
            fail(port, "bond", "the port has members", "lacp, active-backup");
        } else if (port.bond != BondMode::none && port.members.empty()) {
            fail(port,
                 "bond",
                 "the port has no members",
                 "none, or members instead of device or parent");
        }
        if (port.lacp_rate != PortConfig{}.lacp_rate && port.bond != BondMode::lacp) {
            fail(port, "lacp_rate", "the port is not an LACP bond", "only with bond = lacp");
        }
        std::vector<std::string> interfaces;
        for (const std::string& member : port.members) {
            const dataplane::DeviceString device(member);
            if (!can_be_member(device)) {
                fail(port,
                     "members",
                     device.name() + " cannot be a member of a bond",
                     "PCI NICs, and net_af_packet devices");
            }
            const auto interface = dataplane::interface_of(device);
            if (interface && std::ranges::count(interfaces, *interface) > 0) {
                fail(port,
                     "members",
                     "two members have the interface " + *interface,
                     "each interface once");
            }
            interfaces.push_back(interface.value_or(""));
        }
    }

    void claim_devices(const PortConfig& port) {
        const char* const key = device_key(port);
        std::vector<std::string> devices = devices_of(port);
        if (!port.device.empty() && devices != std::vector{port.device}) {
            devices.push_back(port.device);  // a net_bonding device, beside its members
        }
        for (const std::string& text : devices) {
            const std::string name = dataplane::DeviceString(text).name();
            const auto [user, first] = users_.emplace(name, &port);
            if (first || port.is_socket()) {
                continue;
            }
            const PortConfig& other = *user->second;
            fail(port,
                 key,
                 (text == port.device ? "the device" : name) + " is already used by [port " +
                     other.name + "]",
                 other.vlan == port.vlan
                     ? "each device once"
                     : "each device once; for a further VLAN, write parent = " + other.name);
            return;
        }
        const std::size_t before = ethdevs_;
        ethdevs_ += devices.size() + (port.members.empty() ? 0 : 1);
        if (before <= kEthdevsMax && ethdevs_ > kEthdevsMax) {
            fail(port,
                 key,
                 "too many devices for DPDK",
                 std::to_string(kEthdevsMax) + " in all; a bond and each member count");
        }
    }

    void check_parent(const PortConfig& port) {
        const auto parent = std::ranges::find(config_.ports, port.parent, &PortConfig::name);
        if (parent == config_.ports.end() || !parent->parent.empty()) {
            fail(port,
                 "parent",
                 parent == config_.ports.end() ? "there is no such port"
                                               : "that port has no device of its own",
                 "the name of a port with device or members");
            return;
        }
        for (const PortConfig* other : ports_on_device(config_, *parent)) {
            if (other == &port) {
                break;
            }
            if (other->vlan == port.vlan && !findings_.is_broken(other->line.number)) {
                fail(port,
                     "vlan",
                     "[port " + other->name + "] on the same device has it, too",
                     "another VLAN for each port of a device");
                break;
            }
        }
        for (const char* name : {"queues",
                                 "workers",
                                 "mac",
                                 "promiscuous",
                                 "link_speed",
                                 "fec",
                                 "link_wait_ms",
                                 "reconnect",
                                 "reset_on_stall"}) {
            const KeyRow& key = *find_key(SectionKind::port, name);
            if (key.write(&port) != key.initial() && key.write(&port) != key.write(&*parent)) {
                fail(port,
                     name,
                     "the key belongs to the device",
                     "only in [port " + parent->name + "]");
            }
        }
    }

    const Config& config_;
    Findings& findings_;
    std::unordered_map<std::string, const PortConfig*> users_;  // by the name of a device
    std::size_t ethdevs_ = 0;
};

}  // namespace

void check_port_devices(const Config& config, Findings& findings) {
    DeviceChecker(config, findings).run();
}

}  // namespace posthaste::controlplane
