// SPDX-License-Identifier: BSD-3-Clause
// The guard that decides whether a NIC may be taken from the kernel. doctor's checks, `--ini` and
// posthaste.service all use it.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "tools/ctl/doctor/machine.h"

namespace posthaste::tools::doctor {

struct NicVerdict {
    // In order of severity.
    enum class Use : std::uint8_t {
        free,
        unsettled,  // nothing claims the NIC yet, but the machine's network is still starting
        expected,   // the kernel is probably about to configure it
        hidden,     // its interface is in another namespace, unless its driver is still probing
        certain,
    };

    Use use = Use::free;
    std::string cause{};  // "eno1 has the default route"; empty if the NIC is free
    std::string fix{};    // empty unless the NIC is refused

    [[nodiscard]] bool is_refused() const { return use >= Use::expected; }
};

class NicGuard {
  public:
    // `ports` has the PCI addresses of the router's NICs. It is empty if they are not chosen yet.
    NicGuard(const Machine& machine, Words ports) : machine_(machine), ports_(std::move(ports)) {}

    // Whether the kernel needs the NIC, or another device of its IOMMU group.
    [[nodiscard]] NicVerdict check(const Card& card) const;
    // The same without the IOMMU group, which does not matter for using the kernel's interface.
    [[nodiscard]] NicVerdict check_alone(const Card& card) const;
    // As check(), but a NIC of the same IOMMU group must also be among the ports, since nothing
    // else is unbound from the kernel. `address` may be that of any PCI device.
    [[nodiscard]] NicVerdict check_for_binding(const std::string& address) const;

  private:
    [[nodiscard]] NicVerdict check_group(const Card& card, bool may_bind_others) const;
    [[nodiscard]] std::string present_use(const Card& card, const Interface& interface) const;
    [[nodiscard]] NicVerdict expected_use(const Card& card, const Interface& interface) const;
    [[nodiscard]] bool is_shared_port(const Card& card) const;
    [[nodiscard]] bool has_default_route() const;
    [[nodiscard]] bool has_management_address() const;
    [[nodiscard]] bool is_management_link_down() const;

    const Machine& machine_;
    Words ports_;
};

}  // namespace posthaste::tools::doctor
