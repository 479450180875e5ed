// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/device_cable.h"

#include <poll.h>
#include <rte_mbuf.h>

#include <algorithm>
#include <chrono>
#include <random>
#include <utility>

#include "controlplane/neighbours/neighbour_frames.h"
#include "controlplane/selftest/load.h"
#include "dataplane/stages/receive.h"
#include "dataplane/stages/segments.h"

namespace posthaste::controlplane::selftest {
namespace {

constexpr std::uint64_t kLostAfterMs = 300;  // without any arrival
// Probes on their way at a time, and the longest wait for them before the next are sent.
constexpr std::size_t kWindowProbes = 16;
constexpr std::uint64_t kWindowMs = 20;

void sleep_a_millisecond() {
    ::poll(nullptr, 0, 1);  // devices have no file descriptor to wait on
}

bool is_unchanged(const SeenProbe& seen, std::span<const std::uint8_t> sent) {
    const std::span<const std::uint8_t> datagram = read_probe(sent)->datagram;
    return seen.datagram.size() >= datagram.size() &&
           std::ranges::equal(seen.datagram.first(datagram.size()), datagram);
}

}  // namespace

DeviceCable::DeviceCable(Device& first,
                         Device& second,
                         std::uint16_t udp_port,
                         std::function<bool()> is_stopped)
    : devices_{&first, &second},
      udp_port_(udp_port),
      is_stopped_(std::move(is_stopped)),
      batch_(std::uint64_t{std::random_device{}()} << 32) {}

std::uint64_t DeviceCable::now_ms() {
    const auto since = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(since / std::chrono::milliseconds(1));
}

DeviceCable::Frames DeviceCable::write(std::span<const Probe> probes) {
    ++batch_;
    Frames frames;
    for (const Probe& probe : probes) {
        frames.push_back(
            write_probe(probe, udp_port_, {batch_, static_cast<std::uint32_t>(frames.size())}));
    }
    return frames;
}

void DeviceCable::idle(Side side) {
    if (is_stopped_()) {
        throw Interrupted{};
    }
    for (Device* const device : devices_) {
        device->run_timers();
        for (unsigned worker = 0; worker < device->workers(); ++worker) {
            device->keep_alive(worker);
        }
    }
    drain(opposite(side));
    sleep_a_millisecond();
}

void DeviceCable::pause(std::uint32_t ms) {
    for (const std::uint64_t until = now_ms() + ms; now_ms() < until; idle(0)) {
        drain(0);
    }
}

unsigned DeviceCable::drain(Side side) {
    unsigned count = 0;
    for (std::uint16_t queue = 0; queue < end(side).rx_queues; ++queue) {
        count += count_frames(*devices_[side], queue, batch_);
    }
    return count;
}

unsigned DeviceCable::note_arrivals(Side side, const Frames& frames, std::vector<Fate>& fates) {
    unsigned first_copies = 0;
    for (std::uint16_t queue = 0; queue < end(side).rx_queues; ++queue) {
        std::array<rte_mbuf*, 64> burst{};
        const unsigned count =
            dataplane::receive_frames(devices_[side]->ethdev(), queue, burst.data(), burst.size());
        for (rte_mbuf* const mbuf : std::span(burst).first(count)) {
            const auto seen = read_probe(dataplane::first_segment(mbuf));
            if (!seen || seen->stamp.batch != batch_ || seen->stamp.index >= fates.size()) {
                continue;
            }
            Fate& fate = fates[seen->stamp.index];
            if (++fate.copies == 1) {
                ++first_copies;
                fate.intact = is_unchanged(*seen, frames[seen->stamp.index]);
                fate.vlan = seen->vlan;
                fate.rx_queue = queue;
                fate.hint = dataplane::hint_of(*mbuf);
            }
        }
        rte_pktmbuf_free_bulk(burst.data(), count);
    }
    return first_copies;
}

std::vector<Fate> DeviceCable::exchange(Side from, std::span<const Probe> probes) {
    const Side to = opposite(from);
    const Frames frames = write(probes);
    std::vector<Fate> fates(probes.size());
    std::size_t sent = 0;
    std::size_t arrived = 0;
    // It reads after it has read the clock, so a pause of this thread is not taken for a loss.
    const auto await = [&](std::size_t wanted, std::uint64_t patience_ms) {
        for (std::uint64_t until = now_ms() + patience_ms; arrived < wanted;) {
            const bool is_late = now_ms() >= until;
            if (const unsigned count = note_arrivals(to, frames, fates); count > 0) {
                arrived += count;
                until = now_ms() + patience_ms;
            } else if (is_late) {
                return;
            } else {
                idle(to);
            }
        }
    };
    for (std::size_t first = 0; first < probes.size(); first += kWindowProbes) {
        const std::size_t sent_before = sent;
        for (std::size_t i = first; i < std::min(first + kWindowProbes, probes.size()); ++i) {
            fates[i].refused = send_frames(*devices_[from], probes[i].tx_queue, frames, i, 1) == 0;
            sent += fates[i].refused ? 0 : 1;
        }
        await(arrived + sent - sent_before, kWindowMs);
    }
    await(sent, kLostAfterMs);
    idle(to);
    note_arrivals(to, frames, fates);  // second copies
    return fates;
}

void DeviceCable::join(Side side, std::uint16_t vlan, const routing::IpAddress& address) {
    const routing::IpAddress unspecified = {{}, routing::Family::ipv6};
    const Frames report = {make_group_report({end(side).mac, vlan}, unspecified, address)};
    static_cast<void>(send_frames(*devices_[side], 0, report, 0, 1));
}

void DeviceCable::collect(Side side, Flood& flood) {
    for (std::uint64_t until = now_ms() + kLostAfterMs; flood.received < flood.sent;) {
        const bool is_late = now_ms() >= until;
        if (const unsigned count = drain(side); count > 0) {
            flood.received += count;
            until = now_ms() + kLostAfterMs;
        } else if (is_late) {
            return;
        } else {
            idle(side);
        }
    }
}

Flood DeviceCable::overflow(Side from, const Probe& probe) {
    // Cards have a buffer of their own before the ring. This many frames are 1.8 MB.
    constexpr std::uint64_t kBeyondRing = 16'384;
    constexpr std::uint64_t kSendingMs = 2'000;
    constexpr std::uint64_t kCountingMs = 3'000;  // some drivers fetch their counters by a timer
    constexpr unsigned kBurstsPerPause = 4;
    const Side to = opposite(from);
    Device& receiver = *devices_[to];
    const Frames frames = write({&probe, 1});
    const std::uint64_t missed_before = receiver.stats().rx_missed;
    Flood flood;
    for (const std::uint64_t until = now_ms() + kSendingMs;
         flood.sent < receiver.port().rx_ring_frames() + kBeyondRing && now_ms() < until;
         idle(to)) {
        for (unsigned burst = 0; burst < kBurstsPerPause; ++burst) {
            flood.sent += send_frames(*devices_[from], probe.tx_queue, frames, 0, 32);
        }
    }
    collect(to, flood);
    for (const std::uint64_t until = now_ms() + kCountingMs;; pause(50)) {
        flood.missed = receiver.stats().rx_missed - missed_before;
        if (flood.missed >= flood.lost() || now_ms() >= until) {
            return flood;
        }
    }
}

Flood DeviceCable::load(Side from,
                        std::span<const Probe> probes,
                        std::uint64_t frames_per_second,
                        std::uint32_t ms) {
    Device& receiver = *devices_[opposite(from)];
    const Frames frames = write(probes);
    const std::uint64_t missed_before = receiver.stats().rx_missed;
    Flood flood = run_load({*devices_[from], receiver, frames, batch_, frames_per_second, ms}, [&] {
        devices_[0]->run_timers();
        devices_[1]->run_timers();
        sleep_a_millisecond();
        return !is_stopped_();
    });
    idle(opposite(from));
    collect(opposite(from), flood);
    flood.missed = receiver.stats().rx_missed - missed_before;
    return flood;
}

}  // namespace posthaste::controlplane::selftest
