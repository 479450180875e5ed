// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/network/switch.h"

#include <fcntl.h>
#include <xxhash.h>

#include <algorithm>
#include <cstring>

#include "routing/base/check.h"
#include "tests/sim/simulator/kernel/real_call.h"

namespace posthaste::sim {

namespace {

constexpr Time kTimeOfByte = 1;  // 8 Gbit/s

bool covers(std::string_view pattern, std::string_view port) {
    return pattern.ends_with('*') ? port.starts_with(pattern.substr(0, pattern.size() - 1))
                                  : port == pattern;
}

bool fits(const Filter& filter, const Switch::Port& from, ByteView frame) {
    if (!covers(filter.bridges, from.bridge->name) || !covers(filter.from, from.name) ||
        frame.size() - kEthernetBytes <= filter.longer_than) {
        return false;
    }
    if (filter.protocol == 0) {
        return true;
    }
    const std::optional<Packet> packet = Packet::of(frame);
    return packet && packet->protocol == filter.protocol &&
           (filter.code == 0 || packet->code == filter.code) &&
           (filter.port == 0 || packet->flow.to.port == filter.port);
}

std::uint64_t number_of(const Mac& mac) {
    std::uint64_t number = 0;
    std::memcpy(&number, mac.data(), mac.size());
    return number;
}

}  // namespace

std::optional<Time> Uplink::enqueue(std::size_t bytes) {
    offered_bytes += bytes;
    if (bits_per_second == 0) {
        return 0;
    }
    departures.erase(departures.begin(), std::ranges::upper_bound(departures, now()));
    if (departures.size() == kQueueFrames) {
        return std::nullopt;
    }
    const Time start = departures.empty() ? now() : departures.back();
    return departures.emplace_back(start + 8 * bytes * kSecond / bits_per_second) - now();
}

void Switch::Port::carry(Bytes frame, Time delay) {
    free_at = std::max(free_at, now()) + frame.size() * kTimeOfByte;
    on_cable.emplace(free_at + delay, std::move(frame));
    arrival.set_at_latest(free_at + delay);
}

void Switch::Port::deliver() {
    Bytes frame = std::move(on_cable.extract(on_cable.begin()).mapped());
    arrival.set(on_cable.empty() ? kNever : on_cable.begin()->first);
    if (is_up) {
        receiver(std::move(frame));
    }
}

Switch::Port& Switch::add_port(const std::string& name,
                               const std::string& network,
                               std::function<void(Bytes)> receiver) {
    std::unique_ptr<Port>& added = ports_[name];
    CHECK(added == nullptr);
    added.reset(new Port{name, &bridges_[network], std::move(receiver)});
    move(*added, network);
    return *added;
}

void Switch::move(Port& port, const std::string& network) {
    set_carrier(port, port.is_up);
    std::erase(port.bridge->ports, &port);
    port.bridge = &bridges_[network];
    port.bridge->name = network;
    port.bridge->ports.push_back(&port);
}

// The bridge also forgets the addresses at the port.
void Switch::set_carrier(Port& port, bool is_up) {
    port.is_up = is_up;
    std::erase_if(port.bridge->learned, [&port](const auto& each) { return each.second == &port; });
}

void Switch::forward(Port& from, Bytes frame) {
    note(frame);
    const auto loses = [&](const Filter& filter) {
        return filter.to == "*" && fits(filter, from, frame) && dice().chance(filter.loss);
    };
    const std::optional<Time> queued = from.uplink.enqueue(frame.size());
    if (!queued || !from.is_up || std::ranges::any_of(filters, loses)) {
        return;
    }
    Bridge& bridge = *from.bridge;
    bridge.learned[number_of(source_of(frame))] = &from;
    const auto known = bridge.learned.find(number_of(destination_of(frame)));
    if (known != bridge.learned.end()) {
        pass(from, *known->second, std::move(frame), latency + *queued);
        return;
    }
    for (Port* const to : bridge.ports) {
        pass(from, *to, frame, latency + *queued);
    }
}

void Switch::pass(const Port& from, Port& to, Bytes frame, Time delay) const {
    if (&from == &to || frame.size() - kEthernetBytes > std::min(from.mtu, to.mtu)) {
        return;
    }
    Time jitter = 0;
    bool is_copied = false;
    for (const Filter& filter : filters) {
        if (!covers(filter.to, to.name) || !fits(filter, from, frame)) {
            continue;
        }
        if (filter.to != "*" && dice().chance(filter.loss)) {
            return;
        }
        is_copied = is_copied || dice().chance(filter.copies);
        delay += filter.delay;
        jitter += filter.jitter;
    }
    if (is_copied) {
        to.carry(frame, dice().between(delay, delay + jitter));
    }
    to.carry(std::move(frame), jitter == 0 ? delay : dice().between(delay, delay + jitter));
}

// pcap-savefile(5), with nanoseconds.
void Switch::capture(const std::string& path) {
    constexpr std::array<std::uint32_t, 6> kHeader{0xa1b23c4d, 0x00040002, 0, 0, 65'535, 1};
    capture_ = real_call(SYS_open, path.c_str(), O_WRONLY | O_CREAT | O_TRUNC, 0644);
    CHECK(real_call(SYS_write, capture_, &kHeader, sizeof kHeader) > 0);
}

void Switch::note(ByteView frame) {
    digest_ = XXH3_64bits(frame.data(), frame.size()) + 31 * digest_ + now();
    if (capture_ >= 0) {
        const auto bytes = static_cast<std::uint32_t>(frame.size());
        const std::array header{static_cast<std::uint32_t>(now() / kSecond),
                                static_cast<std::uint32_t>(now() % kSecond),
                                bytes,
                                bytes};
        real_call(SYS_write, capture_, &header, sizeof header);
        real_call(SYS_write, capture_, frame.data(), frame.size());
    }
}

}  // namespace posthaste::sim
