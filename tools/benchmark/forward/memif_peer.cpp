// SPDX-License-Identifier: BSD-3-Clause
// memif-peer EAL_OPTIONS CAPTURE FLOWS: sends a capture on port 0, and takes it back on port 1.
// memif_bench.py runs it with zero-copy memif ports, so that it is faster than what it measures.
//
// If FLOWS is not 0, frames get the addresses of so many flows of l3fwd instead. For each line
// with a number of seconds, it prints the frames sent and lost, and the nanoseconds per frame.
#include <rte_cycles.h>
#include <rte_ethdev.h>

#include <array>
#include <bit>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <iostream>
#include <random>
#include <stdexcept>
#include <string>
#include <vector>

#include "tools/benchmark/forward/slice_protocol.h"

namespace posthaste::tools {
namespace {

constexpr std::uint16_t kOut = 0;
constexpr std::uint16_t kBack = 1;
constexpr std::uint16_t kBurst = 32;
constexpr std::uint16_t kRingFrames = 1'024;
constexpr std::uint64_t kFramesInFlight = 512;  // fewer than a ring holds, so that none is shed

void require(bool holds, const std::string& what) {
    if (!holds) {
        throw std::runtime_error("cannot " + what);
    }
}

// In the classic format of libpcap.
std::vector<std::string> read_capture(const char* path) {
    std::ifstream file(path, std::ios::binary);
    file.ignore(24);
    std::vector<std::string> frames;
    for (std::array<std::uint32_t, 4> head; file.read(reinterpret_cast<char*>(&head), 16);) {
        file.read(frames.emplace_back(head[2], 0).data(), head[2]);
    }
    require(frames.size() > 2 * kFramesInFlight, std::string("read enough frames from ") + path);
    return frames;
}

// As in l3fwd.cpp: from port 5000 to port 4747 of 16.0.0.0 plus the flow's number.
void address_flow(std::string& frame, std::uint32_t flow) {
    constexpr std::size_t kDestinationAt = 30;
    const std::array<std::uint32_t, 2> words = {std::byteswap(16U << 24 | flow),
                                                std::byteswap(5'000U << 16 | 4'747)};
    std::memcpy(&frame[kDestinationAt], words.data(), sizeof words);
}

class Peer {
  public:
    Peer(std::vector<std::string> frames, std::uint32_t flows) {
        const std::size_t longest = std::ranges::max(frames, {}, &std::string::size).size();
        rte_mempool* const tape =
            rte_pktmbuf_pool_create("tape",
                                    static_cast<unsigned>(frames.size()),
                                    0,
                                    0,
                                    static_cast<std::uint16_t>(RTE_PKTMBUF_HEADROOM + longest),
                                    0);
        rte_mempool* const pool =
            rte_pktmbuf_pool_create("back", 8'191, 512, 0, RTE_MBUF_DEFAULT_BUF_SIZE, 0);
        require(tape != nullptr && pool != nullptr, "find enough free hugepages");
        std::mt19937 random;
        for (std::string& frame : frames) {
            if (flows != 0) {
                address_flow(frame, static_cast<std::uint32_t>(random() % flows));
            }
            rte_mbuf* const buffer = tape_.emplace_back(rte_pktmbuf_alloc(tape));
            std::memcpy(rte_pktmbuf_append(buffer, static_cast<std::uint16_t>(frame.size())),
                        frame.data(),
                        frame.size());
        }
        const rte_eth_conf plain{};
        for (const std::uint16_t port : {kOut, kBack}) {
            require(rte_eth_dev_configure(port, 1, 1, &plain) == 0 &&
                        rte_eth_rx_queue_setup(port, 0, kRingFrames, 0, nullptr, pool) == 0 &&
                        rte_eth_tx_queue_setup(port, 0, kRingFrames, 0, nullptr) == 0 &&
                        rte_eth_dev_start(port) == 0,
                    "start port " + std::to_string(port));
        }
    }

    // Frames that do not return within 0.1 s are lost.
    void run(double seconds) {
        const auto hz = static_cast<double>(rte_get_tsc_hz());
        const auto now = [hz] { return static_cast<double>(rte_rdtsc()) / hz; };
        sent_ = returned_ = 0;
        SliceParts parts;
        const double timed_from = now() + seconds * kWarmUpShare;
        // An interruption may outlast the whole slice, which still needs one timed part.
        while (now() < timed_from + seconds || parts.ns_per_frame() == 0) {
            const double began = now();
            const std::uint64_t before = returned_;
            while (now() < began + kSlicePartSeconds) {
                send();
                receive();
            }
            if (began >= timed_from) {
                parts.add(now() - began, returned_ - before);
            }
        }
        for (const double end = now() + 0.1; returned_ < sent_ && now() < end;) {
            receive();
        }
        std::cout << sent_ << ' ' << sent_ - std::min(sent_, returned_) << ' '
                  << parts.ns_per_frame() << std::endl;
    }

  private:
    void send() noexcept {
        if (sent_ + kBurst > returned_ + kFramesInFlight) {
            return;
        }
        next_ = next_ + std::size_t{2} * kBurst > tape_.size() ? 0 : next_;
        for (std::size_t i = next_; i < next_ + kBurst; ++i) {
            rte_prefetch0(tape_[i + kBurst]);
            rte_mbuf_refcnt_set(tape_[i], 2);  // the driver frees what it has sent
        }
        const std::uint16_t count = rte_eth_tx_burst(kOut, 0, &tape_[next_], kBurst);
        sent_ += count;
        next_ += count;
    }

    void receive() noexcept {
        std::array<rte_mbuf*, kBurst> frames;
        const std::uint16_t count = rte_eth_rx_burst(kBack, 0, frames.data(), kBurst);
        rte_pktmbuf_free_bulk(frames.data(), count);
        returned_ += count;
    }

    std::vector<rte_mbuf*> tape_;
    std::size_t next_ = 0;
    std::uint64_t sent_ = 0;
    std::uint64_t returned_ = 0;
};

}  // namespace
}  // namespace posthaste::tools

int main(int argc, char** argv) {
    using namespace posthaste::tools;
    try {
        require(argc > 2, "start without a capture and a number of flows");
        const char* const capture = argv[argc - 2];
        const auto flows = static_cast<std::uint32_t>(std::stoul(argv[argc - 1]));
        require(rte_eal_init(argc - 2, argv) >= 0, "start DPDK");
        Peer peer(read_capture(capture), flows);
        for (double seconds = 0; std::cin >> seconds;) {
            peer.run(seconds);
        }
    } catch (const std::exception& error) {
        std::cerr << "memif-peer: " << error.what() << '\n';
        return 1;
    }
    return 0;
}
