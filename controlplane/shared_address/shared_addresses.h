// SPDX-License-Identifier: BSD-3-Clause
// SharedAddresses: the virtual routers of all ports, and the advertisements that they exchange with
// other routers. No socket or clock.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/neighbours/neighbours.h"
#include "controlplane/shared_address/advertisement.h"
#include "controlplane/shared_address/virtual_router.h"
#include "routing/frame/drop.h"
#include "routing/frame/frame.h"

namespace posthaste::controlplane {

struct SharedAddressCounters {
    std::uint64_t advertisements_sent = 0;
    std::uint64_t advertisements_received = 0;  // of this virtual router
    std::uint64_t advertisements_refused = 0;   // malformed
    std::uint64_t times_served = 0;
};

// What the module has to do for one port, in this order.
struct SharedAddressOrder {
    std::uint16_t port = 0;
    bool server_changed = false;  // tell operators which router serves the address now
    bool state_changed = false;   // tell workers
    FrameBytes advertisement;     // to be sent; may be empty
    bool announce = false;        // announce the MAC address of the shared address
};

// Makes a port accept frames for the address that it serves.
void accept_served(routing::PortRules& rules, const ServedAddress& served);

class SharedAddresses {
  public:
    // The ports are down. `adopt_ms`: see adopts_agents().
    SharedAddresses(std::span<const PortConfig> ports, std::uint32_t adopt_ms);

    // For a reload. The shared addresses and their ids stay as they are.
    void set_config(std::span<const PortConfig> ports);

    // For later changes of the master.
    void set_adopt_ms(std::uint32_t adopt_ms) noexcept { adopt_ms_ = adopt_ms; }

    void set_port_up(std::uint16_t port, bool up, std::uint64_t now_ms);
    // The router shuts down: gives up all addresses for good.
    void leave();
    // Takes a punted VRRP frame. none: consumed; otherwise the drop reason to count.
    [[nodiscard]] routing::Drop receive(std::uint16_t port,
                                        std::span<const std::uint8_t> frame,
                                        std::uint64_t now_ms);
    void advance(std::uint64_t now_ms);

    [[nodiscard]] std::vector<SharedAddressOrder> take_orders();
    // What is wrong with other routers' advertisements, for the log.
    [[nodiscard]] std::vector<std::string> take_warnings();

    // Null: the port shares no address.
    [[nodiscard]] const VirtualRouter* virtual_router(std::size_t port) const noexcept;
    // Address of the router that serves the shared address; none: unknown.
    [[nodiscard]] std::optional<routing::IpAddress> server(std::size_t port) const noexcept;
    // The shared address while this router serves it.
    [[nodiscard]] std::optional<ServedAddress> served(std::size_t port) const noexcept;
    // Whether this router has served the address for less than `adopt_ms`, so that agents of the
    // router before it may still come.
    [[nodiscard]] bool adopts_agents(std::size_t port) const noexcept;
    [[nodiscard]] const SharedAddressCounters& counters(std::size_t port) const noexcept;

  private:
    struct Port {
        std::string name;
        std::uint16_t vlan = 0;
        routing::IpAddress address;
        std::uint8_t id = 0;
        std::optional<VirtualRouter> router;  // none: the port shares no address
        std::uint64_t adopts_until_ms = 0;    // 0: it does not
        VirtualRouterState told_state = VirtualRouterState::initialize;
        std::optional<routing::IpAddress> told_server;
        bool told_adopts = false;
        SharedAddressCounters counters;
    };

    std::vector<Port> ports_;
    std::uint32_t adopt_ms_;
    std::vector<std::string> warnings_;
    bool leaving_ = false;
};

}  // namespace posthaste::controlplane
