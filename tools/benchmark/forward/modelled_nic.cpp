// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/modelled_nic.h"

#include <emmintrin.h>
#include <rte_cycles.h>
#include <rte_mbuf.h>

#include <algorithm>
#include <cstring>
#include <span>

#include "routing/base/check.h"

namespace posthaste::tools {

namespace {

// The router uses no dynamic mbuf fields.
std::uint32_t& arrival_stamp(rte_mbuf* frame) noexcept {
    return frame->dynfield1[0];
}

// Wraps around after 4.3 s.
std::uint32_t stamp_at(double ns) noexcept {
    return static_cast<std::uint32_t>(static_cast<std::int64_t>(ns));
}

// The fence keeps earlier instructions on their side of the measurement.
std::uint64_t fenced_tsc() noexcept {
    _mm_lfence();
    return rte_rdtsc();
}

}  // namespace

ModelledNic::ModelledNic(const Wiring& wiring, const NicTrial& trial)
    : ingress_driver_(rte_eth_fp_ops[wiring.ingress]),
      egress_driver_(rte_eth_fp_ops[wiring.egress]),
      wiring_(wiring),
      length_ns_(trial.length_ns),
      ns_per_cycle_(1e9 / static_cast<double>(rte_get_tsc_hz())),
      clock_(trial),
      ring_(wiring.rx_ring, trial) {
    struct rte_eth_fp_ops& ingress = rte_eth_fp_ops[wiring.ingress];
    ingress.rx_pkt_burst = receive;
    if (trial.has_descriptor_status) {  // net_null has none
        ingress.rx_descriptor_status = descriptor_status;
    }
    ingress.rxq.data = &queue_;
    ingress.rxq.clbk = &no_callback_;
    struct rte_eth_fp_ops& egress = rte_eth_fp_ops[wiring.egress];
    egress.tx_pkt_burst = transmit;
    egress.txq.data = &queue_;
}

ModelledNic::~ModelledNic() {
    rte_eth_fp_ops[wiring_.ingress] = ingress_driver_;
    rte_eth_fp_ops[wiring_.egress] = egress_driver_;
    std::ranges::for_each(ready_, rte_pktmbuf_free);
    std::ranges::for_each(sent_, rte_pktmbuf_free);
}

NicResult ModelledNic::run(dataplane::Worker& worker) noexcept {
    shed_ =
        &worker.counters().port[kIngressPort].drops[static_cast<std::size_t>(routing::Drop::shed)];
    shed_before_ = shed_->read();
    const double cycles_per_ns = 1 / ns_per_cycle_;
    start_clock();
    const std::uint64_t origin = started_tsc_;
    for (bool busy = true; busy || !ring_.is_finished();) {
        // The worker sees the model's time. A pause must not put it ahead of the TSC, or the
        // worker's time would run backwards in the next trial.
        const auto cycles = static_cast<std::uint64_t>(clock_.now() * cycles_per_ns);
        busy = worker.run_once(std::min(origin + cycles, started_tsc_)) > 0;
    }
    return {.offered = ring_.offered(),
            .delivered = latencies_.count(),
            .missed = ring_.missed(),
            .shed = shed_->read() - shed_before_,
            .elapsed_ns = std::max(clock_.now(), length_ns_),
            .interrupted_ns = clock_.interrupted_ns(),
            .median_us = latencies_.quantile_ns(0.5) / 1e3,
            .p99_us = latencies_.quantile_ns(0.99) / 1e3,
            .mean_burst = static_cast<double>(latencies_.count()) /
                          static_cast<double>(std::max<std::uint64_t>(bursts_, 1)),
            .delivered_shares = delivered_shares()};
}

// The outer headers of a frame may differ between ingress and egress.
unsigned ModelledNic::priority_of(const rte_mbuf* frame) noexcept {
    const auto* const bytes = rte_pktmbuf_mtod(frame, const std::uint8_t*);
    const bool vlan = bytes[12] == 0x81;
    const bool ipv6 = bytes[vlan ? 16 : 12] == 0x86;
    const Link link{.family = ipv6 ? routing::Family::ipv6 : routing::Family::ipv4, .vlan = vlan};
    return bytes[link.message_at() + offsetof(routing::WireHeader, priority)] >> 4;
}

// Missed frames are never generated. A full ring drops all priorities alike.
std::array<double, 3> ModelledNic::delivered_shares() const noexcept {
    const auto share = [](std::uint64_t part, std::uint64_t whole) {
        return static_cast<double>(part) / static_cast<double>(std::max<std::uint64_t>(whole, 1));
    };
    std::array received = generated_by_priority_;
    for (const rte_mbuf* const unused : ready_) {
        --received[priority_of(unused)];
    }
    std::array<double, 3> shares{};
    std::ranges::transform(kPriorityParts, shares.begin(), [&](const PriorityPart& part) {
        return share(sent_by_priority_[part.priority], received[part.priority]) *
               share(received_, ring_.offered());
    });
    return shares;
}

int ModelledNic::descriptor_status(void* self, std::uint16_t offset) {
    ModelledNic& nic = *static_cast<ModelledNic*>(self);
    nic.stop_clock();
    const unsigned waiting = nic.ring_.advance(nic.clock_.now());
    nic.start_clock();
    return offset < waiting ? RTE_ETH_RX_DESC_DONE : RTE_ETH_RX_DESC_AVAIL;
}

std::uint16_t ModelledNic::receive(void* self, rte_mbuf** frames, std::uint16_t wanted) {
    ModelledNic& nic = *static_cast<ModelledNic*>(self);
    nic.stop_clock();
    const unsigned count = std::min<unsigned>(nic.ring_.advance(nic.clock_.now()), wanted);
    for (rte_mbuf*& frame : std::span(frames, count)) {
        if (nic.ready_.empty()) {
            nic.generate();
        }
        frame = nic.ready_.back();
        nic.ready_.pop_back();
        frame->ol_flags = RTE_MBUF_F_RX_IP_CKSUM_GOOD | RTE_MBUF_F_RX_L4_CKSUM_GOOD;
        arrival_stamp(frame) = stamp_at(nic.ring_.take());
    }
    nic.received_ += count;
    nic.start_clock();
    return static_cast<std::uint16_t>(count);
}

std::uint16_t ModelledNic::transmit(void* self, rte_mbuf** frames, std::uint16_t count) {
    ModelledNic& nic = *static_cast<ModelledNic*>(self);
    nic.stop_clock();
    const std::uint32_t now = stamp_at(nic.clock_.now());
    for (rte_mbuf* const frame : std::span(frames, count)) {
        nic.latencies_.add(now - arrival_stamp(frame));
        nic.sent_.push_back(frame);
        ++nic.sent_by_priority_[priority_of(frame)];
    }
    ++nic.bursts_;
    nic.start_clock();
    return count;
}

void ModelledNic::stop_clock() noexcept {
    clock_.advance(static_cast<double>(fenced_tsc() - started_tsc_) * ns_per_cycle_, backlog_);
}

void ModelledNic::start_clock() noexcept {
    const std::uint64_t held = received_ - latencies_.count() - (shed_->read() - shed_before_);
    backlog_ = held - std::min<std::uint64_t>(held, dataplane::kBurstMax);
    started_tsc_ = fenced_tsc();
}

// Reuses the buffers that were sent last, so that results do not depend on the size of the pool.
void ModelledNic::generate() noexcept {
    while (sent_.size() < kGeneratedFrames) {
        rte_mbuf* const fresh = sent_.emplace_back(rte_pktmbuf_alloc(wiring_.pool));
        CHECK(fresh != nullptr);  // set_rx_ring() has sized the pool
        // It may have held an error frame.
        std::memset(rte_pktmbuf_mtod(fresh, std::uint8_t*), 0, Generator::kWrittenBytesMax);
    }
    const std::span reused = std::span(sent_).last(kGeneratedFrames);
    std::ranges::for_each(reused, rte_pktmbuf_reset);
    wiring_.generator->fill(reused.data(), kGeneratedFrames);
    for (const rte_mbuf* const frame : reused) {
        ++generated_by_priority_[priority_of(frame)];
    }
    ready_.assign(reused.rbegin(), reused.rend());
    sent_.resize(sent_.size() - kGeneratedFrames);
    _mm_mfence();  // the worker must not wait for these stores
}

}  // namespace posthaste::tools
