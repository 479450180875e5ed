// SPDX-License-Identifier: BSD-3-Clause
// ModelledNic: replaces the receive function of one device and the transmit function of another
// for one trial. Frames arrive with verified checksums. Latency runs from a frame's arrival in the
// ring to the worker's transmit call.
//
// The model runs on the worker's core, so its clock stops while it generates frames and records
// results.
#pragma once

#include <rte_ethdev.h>

#include <array>
#include <cstdint>
#include <vector>

#include "dataplane/worker.h"
#include "tools/benchmark/forward/generator.h"
#include "tools/benchmark/forward/nic_timing.h"

namespace posthaste::tools {

class ModelledNic {
  public:
    // Frames are generated this many at a time, so they leave the L1 cache before they are read.
    static constexpr unsigned kGeneratedFrames = 256;

    struct Wiring {
        std::uint16_t ingress;  // ethdev numbers; only queue 0 may be used
        std::uint16_t egress;
        unsigned rx_ring;
        rte_mempool* pool;
        Generator* generator;
    };

    ModelledNic(const Wiring& wiring, const NicTrial& trial);
    ~ModelledNic();
    ModelledNic(const ModelledNic&) = delete;
    ModelledNic& operator=(const ModelledNic&) = delete;

    // Runs the worker until all frames have arrived and it is idle. Call it once.
    [[nodiscard]] NicResult run(dataplane::Worker& worker) noexcept;

  private:
    static std::uint16_t receive(void* self, rte_mbuf** frames, std::uint16_t wanted);
    static std::uint16_t transmit(void* self, rte_mbuf** frames, std::uint16_t count);
    static int descriptor_status(void* self, std::uint16_t offset);
    [[nodiscard]] static unsigned priority_of(const rte_mbuf* frame) noexcept;
    [[nodiscard]] std::array<double, 3> delivered_shares() const noexcept;
    void stop_clock() noexcept;
    void start_clock() noexcept;
    void generate() noexcept;

    struct rte_eth_fp_ops ingress_driver_;
    struct rte_eth_fp_ops egress_driver_;
    void* queue_ = this;
    void* no_callback_ = nullptr;
    Wiring wiring_;
    double length_ns_;
    double ns_per_cycle_;
    std::uint64_t started_tsc_ = 0;  // at the last start_clock()
    ModelClock clock_;
    ArrivalRing ring_;
    LatencyHistogram latencies_;
    std::vector<rte_mbuf*> ready_;  // generated frames, the next one last
    std::vector<rte_mbuf*> sent_;   // buffers for generate()
    std::uint64_t bursts_ = 0;
    const dataplane::Counter* shed_ = nullptr;
    std::uint64_t shed_before_ = 0;
    std::uint64_t received_ = 0;
    std::uint64_t backlog_ = 0;  // at the last start_clock(), beyond one burst
    std::array<std::uint64_t, 16> generated_by_priority_{};
    std::array<std::uint64_t, 16> sent_by_priority_{};
};

}  // namespace posthaste::tools
