// SPDX-License-Identifier: BSD-3-Clause
// PortCommands: the commands, metrics and health checks about ports and frame counters. Control
// thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "controlplane/core/control_clock.h"
#include "controlplane/core/frame_io.h"
#include "controlplane/core/module.h"
#include "controlplane/core/workers.h"
#include "controlplane/ports/counter_base.h"
#include "controlplane/ports/ports.h"
#include "controlplane/ports/rate_history.h"
#include "controlplane/ports/rates.h"
#include "controlplane/workers/fast_path_totals.h"

namespace posthaste::controlplane {

class PortCommands final : public Module {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        const Ports& ports;
        const Workers& workers;
        const FrameIo& io;
        const routing::Rib& rib;
        const std::vector<unsigned>& cpus;  // first the control thread's, then the workers'
    };

    static const ModuleInterface kInterface;
    static constexpr std::array kPhases{Phase::upkeep};

    explicit PortCommands(const Parts& parts)
        : parts_(parts), last_busy_(parts.config.dataplane.workers), cleared_(parts.ports.size()) {}

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;
    void report(Json& snapshot) override;

    [[nodiscard]] const Rates& rates() const noexcept { return rates_; }

    // [{name, index, device: or the members of a bond, parent: string|null, driver, role:
    // "edge"|"fabric", addresses: ["10.0.0.1/24"], gateways: ["10.0.0.254"], mac, vlan:
    // number|null, mtu, up: lcores use the port, link: state of the device, link_mbps: number|null,
    // rx_queues, tx_queues, received, received_bytes, resubmitted, copied, sent, punted, dropped,
    // answered, answers_suppressed, transmitted, transmitted_bytes, tx_discarded, tx_backlog:
    // frames now, control_consumed, control_resubmitted, control_dropped, control_originated,
    // missed: frames the device lost because its receive queue was full, rx_errors, no_mbuf,
    // tx_errors, tx_stuck: those for vanished or slow hosts of a socket port, stuck_host: the last
    // such host|null, reconnects}]
    //
    // rx_burst_mode and tx_burst_mode name the driver's receive and transmit functions, or are
    // null.
    //
    // tx_refused and tx_flushed are parts of tx_discarded. peer_queues is the number of queues on
    // which a vhost or memif peer sends, and otherwise null.
    //
    // received to answers_suppressed count by ingress port. Between bursts, received +
    // resubmitted + copied == sent + punted + dropped. copied counts the copies for further
    // recipients.
    //
    // Of the punted frames the control thread has answered or learnt from control_consumed,
    // returned control_resubmitted to the workers and dropped control_dropped. It still holds
    // the others.
    //
    // control_originated and the keys that begin with t count by egress port. The others come
    // from the device.
    [[nodiscard]] Outcome show_ports();

    // [{lcore, cpu, role: "control"|"worker", worker: number|null, queues: ["edge0/0"],
    // busy_percent: share of cycles in loops that moved a frame, since the last call or the
    // start, number|null, loops: number|null, received, resubmitted, copied, injected, sent,
    // punted, dropped, transmitted}]
    //
    // In the row of the control thread, received counts frames punted to it, injected those it
    // sent to workers, and dropped its own drops. sent, resubmitted, copied, punted and
    // transmitted are 0, queues is []. busy_percent and loops are null, because it sleeps when
    // it is idle.
    [[nodiscard]] Outcome show_lcores();

    // [{stage, calls, frames, frames_per_call: number|null, cycles_per_frame: number|null}], in
    // the order of the pipeline, summed over all workers.
    [[nodiscard]] Outcome show_stages();

    // {ports: [{port, messages: valid ones and heartbeats, taken: of these, by the fast path,
    // share_percent: number|null}], left: [{port, reason, frames}]: what the stages handled}
    [[nodiscard]] Outcome show_fast_path();

    // {drops: [{port, reason, error: error code name|null, frames, lcores: [{lcore, frames}]}],
    // frames: sum}
    //
    // Sorted by port in the order of the ini file, then by reason in the order of routing::Drop.
    // `lcores` has the lcores with frames > 0, the control thread included. Rows with 0 frames
    // appear only with `all`.
    [[nodiscard]] Outcome show_drops(bool all);

    // {interval_ms, ports: [{port, received_per_second, transmitted_per_second,
    // dropped_per_second, missed_per_second, rx_bits_per_second, tx_bits_per_second}], drops:
    // [{port, reason, dropped_per_second}], workers: [{worker, busy_percent, received_per_second,
    // transmitted_per_second, dropped_per_second}]}
    [[nodiscard]] Outcome show_rates(unsigned seconds);

    // [{ago_ms: end of the interval, interval_ms, received_per_second, transmitted_per_second,
    // dropped_per_second}], the oldest first
    [[nodiscard]] Outcome show_rate_history() { return history_.rows(parts_.clock.now_ms()); }

    // {outcome: "cleared"}. The frame counters of show_ports(), show_drops(), show_lcores() and
    // show_stages() begin at 0 again.
    [[nodiscard]] Outcome clear_counters();

  private:
    struct BusySample {
        std::uint64_t busy = 0;
        std::uint64_t total = 0;
    };

    [[nodiscard]] Json port_row(std::size_t index, const CounterBase& base) const;
    [[nodiscard]] RateSample port_totals() const;
    [[nodiscard]] FastPathTotals fast_path_totals(std::size_t port, const CounterBase& base) const;
    [[nodiscard]] Json worker_row(std::size_t index);
    [[nodiscard]] Json control_row() const;

    Parts parts_;
    std::vector<BusySample> last_busy_;  // by worker
    CounterBase cleared_;
    Rates rates_;
    RateHistory history_;
};

}  // namespace posthaste::controlplane
