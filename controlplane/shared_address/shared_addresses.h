// SPDX-License-Identifier: BSD-3-Clause
// SharedAddresses: the virtual routers of all ports for one family, and the advertisements that
// they exchange with other routers. No socket or clock.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/neighbours/neighbours.h"
#include "controlplane/shared_address/advertisement.h"
#include "controlplane/shared_address/hearing_watch.h"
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
    FrameBytes poll;              // the same; see HearingWatch
    bool announce = false;        // announce the MAC address of the shared address
};

// Makes a port accept frames for the address that it serves.
void accept_served(routing::PortRules& rules, const ServedAddress& served);

class SharedAddresses {
  public:
    // After the last advertisement of another group with the same VRID; see has_foreign_group().
    static constexpr std::uint64_t kForeignMs = 600'000;

    // Between two warnings of a port that advertisements are refused.
    static constexpr std::uint64_t kWarningMs = 600'000;

    // What the module knows of a port at each turn.
    struct PortFacts {
        routing::Mac mac;
        std::uint64_t frames_received = 0;
    };

    // The ports are down.
    explicit SharedAddresses(std::span<const PortConfig> ports,
                             routing::Family family = routing::Family::ipv4);

    [[nodiscard]] routing::Family family() const noexcept { return family_; }

    // For a reload. The shared addresses and their ids stay as they are.
    void set_config(std::span<const PortConfig> ports);

    // `reaches_router`: another router answers on the fabric.
    void set_fitness(Fitness fitness, bool reaches_router, std::uint64_t now_ms);
    void observe(std::uint16_t port, const PortFacts& facts);
    void set_port_up(std::uint16_t port, bool up, std::uint64_t now_ms);
    // The router shuts down: gives up all addresses for good.
    void leave();
    // Takes a punted VRRP frame. none: consumed; otherwise the drop reason to count.
    [[nodiscard]] routing::Drop receive(std::uint16_t port,
                                        std::span<const std::uint8_t> frame,
                                        std::uint64_t now_ms);
    // Takes another punted frame. False: it is no poll of a backup.
    [[nodiscard]] bool receive_poll(std::uint16_t port,
                                    std::span<const std::uint8_t> frame,
                                    std::uint64_t now_ms);
    // Another router says that it polls this master.
    void note_polled(const routing::IpAddress& master, std::uint64_t now_ms);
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
    // Whether routers with other addresses use the VRID. They have the same virtual MAC address, so
    // the address is served with the port's own one.
    [[nodiscard]] bool has_foreign_group(std::size_t port) const noexcept;
    // Whether this router has given the address up because the port receives nothing.
    [[nodiscard]] bool is_deaf(std::size_t port) const noexcept;
    // Adds the own addresses of the masters that this router polls.
    void add_polled_masters(std::vector<routing::IpAddress>& masters) const;
    // Whether a router that is no last resort serves one of the addresses.
    [[nodiscard]] bool hears_able_master() const noexcept;
    // Whether any master or backup of the same address is heard.
    [[nodiscard]] bool hears_other_router(std::uint64_t now_ms) const noexcept;
    [[nodiscard]] const SharedAddressCounters& counters(std::size_t port) const noexcept;

  private:
    struct Port {
        std::string name;
        std::uint16_t vlan = 0;
        routing::IpAddress address;
        std::uint8_t id = 0;
        std::vector<routing::IpAddress> advertised;  // `address`; over IPv6 a link-local one first
        bool pseudo_header = true;
        bool derives_source = false;  // the port has no link-local address, so its MAC gives one
        std::optional<std::uint64_t> warned_ms;
        std::optional<VirtualRouter> router;  // none: the port shares no address
        bool up = false;
        PortFacts facts;
        HearingWatch hearing;
        std::uint64_t foreign_until_ms = 0;  // 0: there is no foreign group
        std::uint64_t announce_at_ms = 0;    // while there is one
        std::uint64_t polled_ms = 0;
        bool wants_poll = false;
        VirtualRouterState told_state = VirtualRouterState::initialize;
        std::optional<routing::IpAddress> told_server;
        routing::Mac told_mac;
        SharedAddressCounters counters;
    };

    static void configure(Port& port, const PortConfig& config);
    void refuse(Port& port, std::string_view why, std::uint64_t now_ms);
    void start_or_stop(Port& port, std::uint64_t now_ms) const;
    void note_foreign_group(Port& port, const routing::IpAddress& source, std::uint64_t now_ms);
    void watch_hearing(Port& port, std::uint64_t now_ms);
    [[nodiscard]] static routing::Mac mac_of(const Port& port) noexcept;

    routing::Family family_;
    std::vector<Port> ports_;
    bool reaches_router_ = false;
    std::vector<std::string> warnings_;
    bool leaving_ = false;
};

}  // namespace posthaste::controlplane
