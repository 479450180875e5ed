// SPDX-License-Identifier: BSD-3-Clause
// Interface: the end of a cable in a host, with ARP. The timers are Linux's defaults in arp(7).
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string>

#include "tests/sim/simulator/network/switch.h"

namespace posthaste::sim {

struct CardFaults {
    std::uint64_t receive_errors = 0;
    std::uint64_t transmit_errors = 0;
    std::uint64_t buffer_failures = 0;
    std::uint64_t missed_frames = 0;
    bool cannot_transmit = false;
    bool driver_hangs = false;  // when it transmits
};

// Unlike CardFaults, these can outlast a restart of the device.
struct TransmitStall {
    int hung_queue = -1;  // it fills its ring, and then accepts nothing
    bool survives_reset = false;
    unsigned ring_used = 0;
    bool paused = false;  // by the switch: no queue accepts frames
    bool counts_pauses = true;
    std::uint64_t pause_frames = 0;
};

class Interface {
  public:
    using Receiver = std::function<void(Interface&, const Packet&)>;

    Interface(Switch& network_switch,
              const std::string& network,
              const std::string& port,
              Receiver receiver);

    [[nodiscard]] bool has_carrier() const noexcept { return port_.is_up; }

    [[nodiscard]] bool is_on_link(Ip other) const noexcept {
        return address != 0 && ((other ^ address) & mask) == 0;
    }

    void send(Ip next_hop, const Packet& packet);

    void send_frame(Bytes frame) { switch_.forward(port_, std::move(frame)); }

    void forget_neighbours() { neighbours_.clear(); }

    Mac mac{};
    Ip address = 0;
    Ip mask = 0;
    std::size_t route_mtu = 1'500;      // for packets that the host forwards to this link
    bool is_behind_nat = false;         // the hosts of this link
    std::function<void(Bytes)> driver;  // takes the frames in place of the host
    CardFaults card_faults;
    TransmitStall stall;

  private:
    struct Neighbour {
        explicit Neighbour(std::function<void()> probe) : timer(std::move(probe)) {}

        std::optional<Mac> mac;
        Time stale_at = 0;
        unsigned probes = 0;
        std::deque<Bytes> waiting;
        Timer timer;
    };

    void receive(Bytes frame);
    void take(const Arp& arp);
    void probe(Ip ip);
    void send_to(const Mac& destination, Bytes frame);
    Neighbour& neighbour_of(Ip ip);

    Switch& switch_;
    Switch::Port& port_;
    Receiver receiver_;
    std::map<Ip, Neighbour> neighbours_;
};

}  // namespace posthaste::sim
