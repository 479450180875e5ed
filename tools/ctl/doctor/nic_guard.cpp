// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/doctor/nic_guard.h"

#include <algorithm>

#include "tools/ctl/doctor/network_settings.h"

namespace posthaste::tools::doctor {
namespace {

using Use = NicVerdict::Use;

constexpr const char* kFreeTheNic =
    "give the port another NIC, or remove this one from the machine's network settings";

NicVerdict expected_because(const std::string& cause) {
    return {Use::expected,
            cause,
            std::string(kFreeTheNic) +
                "; if the machine is not managed through it, you can also set "
                "Environment=POSTHASTE_DHCP_GUARD=no with systemctl edit posthaste"};
}

NicVerdict in_another_namespace(const std::string& subject) {
    return {Use::hidden,
            subject + " is in another network namespace",
            "give the port another NIC, or move the interface out of that namespace"};
}

NicVerdict worse_of(const NicVerdict& one, const NicVerdict& other) {
    return other.use > one.use ? other : one;
}

}  // namespace

NicVerdict NicGuard::check(const Card& card) const {
    return worse_of(check_alone(card), check_group(card, true));
}

NicVerdict NicGuard::check_for_binding(const std::string& address) const {
    const Card* const card = machine_.card(address);
    if (card == nullptr) {
        return {Use::certain,
                "it is not a NIC",
                "posthastectl doctor --all lists the NICs of this machine"};
    }
    return worse_of(check_alone(*card), check_group(*card, false));
}

NicVerdict NicGuard::check_alone(const Card& card) const {
    if (card.is_bound()) {
        return {};
    }
    if (!card.has_network_driver) {
        // At boot, the kernel may not have loaded the driver of the management NIC yet.
        return has_management_address()
                   ? NicVerdict{}
                   : NicVerdict{Use::unsettled, "no NIC has a management address yet"};
    }
    NicVerdict verdict;
    for (const std::string& name : card.interfaces) {
        const Interface* const interface = machine_.interface(name);
        if (interface == nullptr) {
            return in_another_namespace(name);
        }
        if (const std::string use = present_use(card, *interface); !use.empty()) {
            return {Use::certain, use, kFreeTheNic};
        }
        verdict = worse_of(verdict, expected_use(card, *interface));
    }
    if (card.has_virtual_functions && !card.is_bifurcated()) {
        return {Use::certain,
                "it serves virtual functions",
                "give the port one of them or another NIC, or set its sriov_numvfs to 0"};
    }
    return card.interfaces.empty() ? in_another_namespace("its interface") : verdict;
}

// VFIO opens an IOMMU group only while no kernel driver has any of its devices.
NicVerdict NicGuard::check_group(const Card& card, bool may_bind_others) const {
    const bool works_by_uio =
        has(card.modules(), card.driver) && card.driver != "vfio-pci" && !card.is_translated;
    if (card.is_bifurcated() || works_by_uio) {
        return {};
    }
    for (const std::string& address : card.group) {
        const Card* const other = machine_.card(address);
        const bool can_bind = other != nullptr && !other->is_bifurcated();
        const bool is_spare =
            can_bind && other->is_supported() && !check_alone(*other).is_refused();
        // Another port of the router gets a verdict of its own.
        if (may_bind_others ? !is_spare : !can_bind || !has(ports_, address)) {
            return {
                Use::certain,
                "it shares its IOMMU group with " + address + ", which is bound to a kernel driver",
                is_spare ? "bind that NIC to vfio-pci too, or make it a port of the router"
                         : "give the port another NIC, or move this one to another slot"};
        }
    }
    return {};
}

// The router sets the interface of a bifurcated NIC up. It may then get an address and a default
// route from any router advertisement, which must not prevent the next start.
std::string NicGuard::present_use(const Card& card, const Interface& interface) const {
    if (!is_shared_port(card)) {
        return kernel_use(interface);
    }
    Interface own = interface;
    std::erase_if(own.addresses,
                  [&](const std::string& address) { return has(interface.advertised, address); });
    own.has_default_route &= !own.addresses.empty();
    return kernel_use(own);
}

// For an interface without an address.
NicVerdict NicGuard::expected_use(const Card& card, const Interface& interface) const {
    const auto [kind, file] = read_network_settings(machine_.root, interface);
    const std::string& name = interface.name;
    if (kind == NetworkSettings::Kind::no_address) {
        return {};
    }
    if (kind == NetworkSettings::Kind::named) {
        return expected_because(name + " is about to be configured by " + file);
    }
    const bool is_managed = has_management_address();
    const bool wants_address = kind == NetworkSettings::Kind::wildcard || interface.has_dhcp_client;
    // Many systems try DHCP on every NIC, also on those that are meant for the router.
    if (wants_address && !has_default_route() && !is_shared_port(card)) {
        return expected_because(name + " waits for an address, and there is no default route yet");
    }
    // Without further evidence, the management interface differs from a spare one only by being up.
    const bool is_plainly_spare = interface.has_carrier && is_management_link_down();
    if (!is_managed && interface.is_up && !is_plainly_spare && !is_shared_port(card)) {
        return expected_because(name + " is up, and no NIC has a management address yet");
    }
    if (kind == NetworkSettings::Kind::pending || wants_address || !is_managed) {
        return {Use::unsettled, name + " may still get an address"};
    }
    return {};
}

bool NicGuard::is_shared_port(const Card& card) const {
    return card.is_bifurcated() && has(ports_, card.address);
}

// Not counting a route that a router advertisement has put on a port of the router.
bool NicGuard::has_default_route() const {
    return std::ranges::any_of(machine_.interfaces, [this](const Interface& interface) {
        return interface.has_default_route &&
               std::ranges::none_of(machine_.cards, [&](const Card& card) {
                   return is_shared_port(card) && has(card.interfaces, interface.name);
               });
    });
}

// Addresses of virtual interfaces, such as a container bridge, do not make the machine reachable.
bool NicGuard::has_management_address() const {
    return has_default_route() || std::ranges::any_of(machine_.cards, [this](const Card& card) {
               return std::ranges::any_of(card.interfaces, [&](const std::string& name) {
                   const Interface* const interface = machine_.interface(name);
                   return interface != nullptr && !present_use(card, *interface).empty();
               });
           });
}

// Whether a NIC that stays with the kernel is up, but has no link.
bool NicGuard::is_management_link_down() const {
    return !ports_.empty() && std::ranges::any_of(machine_.cards, [this](const Card& card) {
        return !has(ports_, card.address) &&
               std::ranges::any_of(card.interfaces, [this](const std::string& name) {
                   const Interface* const interface = machine_.interface(name);
                   return interface != nullptr && interface->is_up && !interface->has_carrier;
               });
    });
}

}  // namespace posthaste::tools::doctor
