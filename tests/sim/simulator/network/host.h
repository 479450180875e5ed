// SPDX-License-Identifier: BSD-3-Clause
// Host: a simulated machine, with its disk and IPv4. It may be a gateway, with NAT for UDP.
#pragma once

#include <map>
#include <string>

#include "tests/sim/simulator/kernel/disk.h"
#include "tests/sim/simulator/network/interface.h"
#include "tests/sim/simulator/network/tcp.h"
#include "tests/sim/simulator/network/udp.h"

namespace posthaste::sim {

class Host {
  public:
    void plug(Switch& network_switch,
              const std::string& name,
              const std::string& network,
              const std::string& port);

    [[nodiscard]] Interface& interface(const std::string& name) { return interfaces_.at(name); }

    [[nodiscard]] bool has_address(Ip ip) const;
    // Null: there is no route.
    [[nodiscard]] Interface* route(Ip to);
    // From the range of Linux. `is_taken` says whether a socket has a port.
    [[nodiscard]] static std::uint16_t free_port(
        const std::function<bool(std::uint16_t)>& is_taken);
    void send(const Packet& packet);
    // Answers a datagram with an ICMP error.
    void refuse(const Packet& datagram, std::uint8_t code, std::size_t mtu = 0);

    // Without power it sends and receives nothing. Its processes must be killed after the cut.
    void set_power(bool is_on);
    void forget_translations();

    Ip gateway = 0;
    bool forwards = false;
    std::uint64_t available_kb = 0;           // of memory; 0: the host does not tell
    std::size_t tcp_window_bytes = 64 << 10;  // of new connections
    Time wall_error = 0;                      // of its wall clock, modulo 2^64
    Time suspended_time = 0;                  // in total; CLOCK_MONOTONIC excludes it
    Time spare_thread_delay = 0;              // of each wake-up, except for main threads and lcores
    Time poll_delay = 0;                      // the time that a main thread spends before each poll
    Time cpu_period = 0;                      // 0: its threads are never throttled
    Time cpu_quota = 0;                       // they run only during this first part of each period
    Disk disk;
    Udp udp{*this};
    Tcp tcp{*this};

  private:
    void receive(Interface& by, const Packet& packet);
    void forward(const Interface& by, const Packet& original, Packet packet);

    std::map<std::string, Interface> interfaces_;
    std::map<Flow, Endpoint> outside_;  // the translated sources, by the flows from inside
    std::map<Flow, Endpoint> inside_;   // the true destinations, by the flows from outside
    bool has_power_ = true;
};

}  // namespace posthaste::sim
