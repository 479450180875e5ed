// SPDX-License-Identifier: BSD-3-Clause
// Lets the unchanged l3fwd of DPDK run between net_null ports. rival_builds.py links this file to
// it, with --wrap for the functions at the end.
//
// A receive callback of port 0 writes the headers of a random flow into each frame. It also speaks
// slice_protocol.h, so l3fwd stands still in it between slices. Before a slice, the command
// "flows COUNT STEP FRAME_BYTES COLD" chooses its traffic: flow n goes to 16.0.0.0 + n * STEP.
// Between other devices, such as memif, it only loses its offloads.
#include <rte_cycles.h>
#include <rte_ethdev.h>
#include <rte_ip.h>
#include <rte_udp.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <random>
#include <utility>
#include <vector>

#include "tools/benchmark/forward/cold_frames.h"
#include "tools/benchmark/forward/slice_protocol.h"

namespace {

using namespace posthaste::tools;

class FlowSource {
  public:
    void fill(rte_mbuf** frames, std::uint16_t count) noexcept {
        if (frames_ >= next_clock_read_) {
            keep_time();
        }
        // Copies, which a store to a frame does not force the compiler to read again.
        const Headers headers = headers_;
        const std::uint32_t* const tape = tape_;
        const std::uint64_t first = frames_;
        const std::uint16_t bytes = frame_bytes_;
        for (unsigned i = 0; i < count; ++i) {
            rte_mbuf* const frame = frames[i];
            auto* const data = rte_pktmbuf_mtod(frame, std::uint8_t*);
            std::memcpy(data, &headers, sizeof headers);
            std::memcpy(data + kDestinationAt, tape + (first + i) % kTapeFrames, sizeof *tape);
            frame->pkt_len = frame->data_len = bytes;
            frame->packet_type = RTE_PTYPE_L2_ETHER | RTE_PTYPE_L3_IPV4 | RTE_PTYPE_L4_UDP;
        }
        frames_ += count;
        if (is_cold_ != 0) {
            flush_cycles_ += flush_frames(frames, count);
        }
    }

  private:
    using Headers = std::array<std::uint8_t, 48>;

    static constexpr std::size_t kTapeFrames = 1U << 22;
    static constexpr std::size_t kFramesPerClockRead = 4'096;
    static constexpr std::size_t kIpAt = sizeof(rte_ether_hdr);
    static constexpr std::size_t kUdpAt = kIpAt + sizeof(rte_ipv4_hdr);
    static constexpr std::size_t kDestinationAt = kIpAt + offsetof(rte_ipv4_hdr, dst_addr);

    void read_flows() {
        unsigned flows = 0;
        unsigned step = 0;
        if (std::scanf("%u %u %hu %u", &flows, &step, &frame_bytes_, &is_cold_) != 4) {
            std::_Exit(0);
        }
        std::mt19937 random;
        std::vector<std::uint32_t>& tape = tapes_[{flows, step}];
        tape.reserve(kTapeFrames);
        while (tape.size() < kTapeFrames) {
            tape.push_back(
                std::byteswap((16U << 24) + static_cast<unsigned>(random() % flows) * step));
        }
        tape_ = tape.data();
        rte_ether_hdr ethernet{};
        ethernet.ether_type = std::byteswap<std::uint16_t>(RTE_ETHER_TYPE_IPV4);
        rte_ipv4_hdr ip{};
        ip.version_ihl = RTE_IPV4_VHL_DEF;
        ip.total_length = std::byteswap<std::uint16_t>(frame_bytes_ - kIpAt);
        ip.time_to_live = 64;
        ip.next_proto_id = IPPROTO_UDP;
        ip.src_addr = std::byteswap(10U << 24 | 9);
        const rte_udp_hdr udp{std::byteswap<std::uint16_t>(5'000),
                              std::byteswap<std::uint16_t>(4'747),
                              std::byteswap<std::uint16_t>(frame_bytes_ - kUdpAt),
                              0};
        std::memcpy(headers_.data(), &ethernet, sizeof ethernet);
        std::memcpy(headers_.data() + kIpAt, &ip, sizeof ip);
        std::memcpy(headers_.data() + kUdpAt, &udp, sizeof udp);
    }

    void await_slice() {
        std::fputs(kSlicePrompt, stderr);
        std::array<char, 8> command{};
        while (std::scanf("%7s", command.data()) == 1 &&
               std::strcmp(command.data(), "flows") == 0) {
            read_flows();
            std::fputs(kSlicePrompt, stderr);
        }
        if (tape_ == nullptr || std::scanf("%lf", &slice_seconds_) != 1) {
            std::_Exit(0);
        }
    }

    // l3fwd sends a frame without a route back by port 0. It may hold a few bursts for port 1.
    void check_forwarded() const {
        rte_eth_stats back{};
        rte_eth_stats out{};
        rte_eth_stats_get(0, &back);
        rte_eth_stats_get(1, &out);
        if (back.opackets != 0 || out.opackets + kFramesPerClockRead < frames_) {
            std::fprintf(stderr, "only %lu of %lu frames were routed\n", out.opackets, frames_);
            std::_Exit(1);
        }
    }

    // Ends the warm-up or the slice when its time is over.
    void keep_time() {
        next_clock_read_ = frames_ + kFramesPerClockRead;
        const double seconds =
            static_cast<double>(rte_rdtsc() - began_) / static_cast<double>(rte_get_tsc_hz());
        const bool is_over = seconds >= slice_seconds_ * (is_warming_ ? kWarmUpShare : 1);
        if (is_over || seconds - seconds_before_ >= kSlicePartSeconds) {
            const double flushing = static_cast<double>(std::exchange(flush_cycles_, 0)) /
                                    static_cast<double>(rte_get_tsc_hz());
            parts_.add(seconds - seconds_before_ - flushing, frames_ - frames_before_);
            seconds_before_ = seconds;
            frames_before_ = frames_;
        }
        if (!is_over) {
            return;
        }
        if (tape_ == nullptr) {
            await_slice();
        } else if (!is_warming_) {
            check_forwarded();
            std::fprintf(stderr, "%s %f\n", kSliceAnswer, parts_.ns_per_frame());
            await_slice();
        }
        is_warming_ = !is_warming_;
        parts_ = {};
        seconds_before_ = 0;
        began_ = rte_rdtsc();
    }

    Headers headers_{};
    std::map<std::array<unsigned, 2>, std::vector<std::uint32_t>> tapes_;  // by count and step
    const std::uint32_t* tape_ = nullptr;                                  // destinations
    std::uint16_t frame_bytes_ = 0;
    unsigned is_cold_ = 0;
    std::uint64_t flush_cycles_ = 0;  // of the current part
    std::uint64_t frames_ = 0;
    std::uint64_t next_clock_read_ = 0;
    double slice_seconds_ = 0;
    bool is_warming_ = false;
    std::uint64_t began_ = 0;
    std::uint64_t frames_before_ = 0;  // the current part
    double seconds_before_ = 0;
    SliceParts parts_;
};

std::uint16_t write_flows(std::uint16_t /*port*/,
                          std::uint16_t /*queue*/,
                          rte_mbuf** frames,
                          std::uint16_t count,
                          std::uint16_t /*room*/,
                          void* source) {
    static_cast<FlowSource*>(source)->fill(frames, count);
    return count;
}

// l3fwd prints each of its routes. Its errors go to stderr.
[[gnu::constructor]] void discard_standard_output() {
    if (std::freopen("/dev/null", "w", stdout) == nullptr) {
        std::_Exit(1);
    }
}

}  // namespace

extern "C" {

decltype(rte_eth_dev_configure) __real_rte_eth_dev_configure;
decltype(rte_eth_rx_queue_setup) __real_rte_eth_rx_queue_setup;
decltype(rte_eth_dev_start) __real_rte_eth_dev_start;

// net_null lacks the offloads that l3fwd asks for.
int __wrap_rte_eth_dev_configure(std::uint16_t port,
                                 std::uint16_t rx_queues,
                                 std::uint16_t tx_queues,
                                 const rte_eth_conf* /*wanted*/) {
    const rte_eth_conf plain{};
    return __real_rte_eth_dev_configure(port, rx_queues, tx_queues, &plain);
}

int __wrap_rte_eth_rx_queue_setup(std::uint16_t port,
                                  std::uint16_t queue,
                                  std::uint16_t descriptors,
                                  unsigned socket,
                                  const rte_eth_rxconf* /*wanted*/,
                                  rte_mempool* pool) {
    return __real_rte_eth_rx_queue_setup(port, queue, descriptors, socket, nullptr, pool);
}

// FlowSource sets the packet type, as a card does. So l3fwd need not parse it.
int __wrap_rte_eth_dev_get_supported_ptypes(std::uint16_t /*port*/,
                                            std::uint32_t /*mask*/,
                                            std::uint32_t* types,
                                            int room) {
    constexpr std::array<std::uint32_t, 6> kTypes = {RTE_PTYPE_L3_IPV4,
                                                     RTE_PTYPE_L3_IPV4_EXT,
                                                     RTE_PTYPE_L3_IPV6,
                                                     RTE_PTYPE_L3_IPV6_EXT,
                                                     RTE_PTYPE_L4_TCP,
                                                     RTE_PTYPE_L4_UDP};
    std::copy_n(kTypes.begin(), std::min<int>(room, kTypes.size()), types);
    return kTypes.size();
}

int __wrap_rte_eth_dev_start(std::uint16_t port) {
    static FlowSource source;
    rte_eth_dev_info info{};
    const bool is_null =
        rte_eth_dev_info_get(port, &info) == 0 && std::strcmp(info.driver_name, "net_null") == 0;
    if (port == 0 && is_null && rte_eth_add_rx_callback(port, 0, write_flows, &source) == nullptr) {
        return -ENOTSUP;
    }
    return __real_rte_eth_dev_start(port);
}

}  // extern "C"
