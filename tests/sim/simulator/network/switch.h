// SPDX-License-Identifier: BSD-3-Clause
// Switch: a learning bridge for each network, with filters that lose, copy and delay frames.
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>

#include "tests/sim/simulator/network/packet.h"

namespace posthaste::sim {

// It acts on the frames that fit all of its conditions.
struct Filter {
    std::string name;
    // Each has a name, or its beginning and a star.
    std::string bridges = "*";
    std::string from = "*";       // the port
    std::string to = "*";         // a filter for all acts before the bridge learns the source
    std::size_t longer_than = 0;  // as an IP packet
    int protocol = 0;
    int code = 0;  // of an ICMP error
    int port = 0;  // of the destination

    double loss = 0;
    double copies = 0;
    Time delay = 0;
    Time jitter = 0;  // each frame is up to so much later, so frames overtake each other
};

// The link from a host to its switch port, with a tail-drop queue.
struct Uplink {
    static constexpr std::size_t kQueueFrames = 100;

    std::uint64_t bits_per_second = 0;  // 0: unlimited
    std::uint64_t offered_bytes = 0;
    std::deque<Time> departures;

    // Returns the frame's delay, or nullopt if the queue is full.
    [[nodiscard]] std::optional<Time> enqueue(std::size_t bytes);
};

class Switch {
  public:
    struct Bridge;

    struct Port {
        std::string name;
        Bridge* bridge;
        std::function<void(Bytes)> receiver;
        bool is_up = true;
        std::size_t mtu = 1'500;
        Time free_at = 0;
        Uplink uplink{};
        std::multimap<Time, Bytes> on_cable{};
        Timer arrival{[this] { deliver(); }};

        // Towards the receiver.
        void carry(Bytes frame, Time delay);
        void deliver();
    };

    struct Bridge {
        std::string name;
        std::vector<Port*> ports;
        std::unordered_map<std::uint64_t, Port*> learned;  // by MAC address
    };

    Port& add_port(const std::string& name,
                   const std::string& network,
                   std::function<void(Bytes)> receiver);

    [[nodiscard]] Port& port(const std::string& name) { return *ports_.at(name); }

    void move(Port& port, const std::string& network);
    static void set_carrier(Port& port, bool is_up);
    void forward(Port& from, Bytes frame);
    // Writes all further frames to a pcap file.
    void capture(const std::string& path);

    // Of all frames so far, with their times.
    [[nodiscard]] std::uint64_t digest() const noexcept { return digest_; }

    std::list<Filter> filters;
    Time latency = 50 * kMicrosecond;

  private:
    void note(ByteView frame);
    void pass(const Port& from, Port& to, Bytes frame, Time delay) const;

    std::map<std::string, Bridge> bridges_;
    std::map<std::string, std::unique_ptr<Port>> ports_;
    std::uint64_t digest_ = 0;
    int capture_ = -1;
};

}  // namespace posthaste::sim
