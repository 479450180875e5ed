// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/worker.h"

#include <rte_cycles.h>
#include <rte_mbuf.h>
#include <rte_pause.h>

#include <algorithm>

#include "dataplane/stages/account_and_free.h"
#include "dataplane/stages/answer.h"
#include "dataplane/stages/ask_routers.h"
#include "dataplane/stages/capability.h"
#include "dataplane/stages/fast_path.h"
#include "dataplane/stages/heartbeat.h"
#include "dataplane/stages/lookup_timing.h"
#include "dataplane/stages/parse.h"
#include "dataplane/stages/path_tests.h"
#include "dataplane/stages/policy.h"
#include "dataplane/stages/receive.h"
#include "dataplane/stages/resolve.h"
#include "dataplane/stages/rewrite.h"
#include "dataplane/stages/source_check.h"
#include "dataplane/stages/tag_check.h"
#include "dataplane/trace/burst_tracer.h"
#include "routing/base/check.h"

namespace posthaste::dataplane {

namespace {

constexpr unsigned kIdleLoopsMax = 64;  // before a configured sleep
// The fast path costs time even if it takes no frame. After a burst of at least so many frames of
// which it took none, the port's next bursts skip it.
constexpr unsigned kProbeFrames = 8;
constexpr unsigned kDrainTriesMax = 256;  // turns without a frame sent before the rest is discarded

template <typename T, typename Ring>
void free_all(Ring& ring) noexcept {
    T item;
    while (ring.pop(std::span(&item, 1)) == 1) {
        rte_pktmbuf_free(item.frame);
    }
}

}  // namespace

Worker::Worker(const WorkerOptions& options,
               const routing::Published<ForwardingState>& forwarding,
               routing::Fib& fib,
               const routing::ProviderSets& provider_sets,
               routing::QsbrDomain& qsbr,
               std::unique_ptr<routing::Resolver> resolver)
    : options_(options),
      forwarding_(forwarding),
      fib_(fib),
      provider_sets_(provider_sets),
      qsbr_(qsbr),
      resolver_(std::move(resolver)),
      counters_(static_cast<unsigned>(options.tx.size())),
      flows_(options.conversation_seed),
      flow_cache_(options.conversations, options.conversation_seed),
      names_(options.conversation_seed),
      fan_out_(options.pool),
      negatives_(options.negative_ttl_ms),
      idle_(options.sockets),
      poll_time_(options.clock.cycles_per_ms),
      ingress_(options.tx.size()),
      punts_(make_punt_rings(options.punt_ring, options.tx.size())),
      inject_(options.inject_ring),
      discovery_ring_(options.discovery_ring),
      not_here_ring_(options.not_here_ring),
      sample_ring_(options.sample_ring),
      warm_up_ring_(options.warm_up_ring),
      fast_path_(options.fast_path && has_fast_path()) {
    CHECK(resolver_ != nullptr);
    for (const RxQueue& queue : options.rx) {
        overload_.emplace_back(queue.frames);
    }
    tx_.reserve(options.tx.size());
    for (std::size_t port = 0; port < options.tx.size(); ++port) {
        tx_.emplace_back(options.tx_backlog);
    }
}

Worker::~Worker() {
    free_all<Injected>(inject_);
    for (PuntRing& ring : punts_) {
        free_all<Punted>(ring);
    }
    for (std::size_t port = 0; port < tx_.size(); ++port) {
        discard(tx_[port], counters_.port[port]);
    }
}

void Worker::run(const std::atomic<bool>& stop) noexcept {
    qsbr_.online(options_.id);
    unsigned idle_loops = 0;
    while (!stop.load(std::memory_order_relaxed)) {
        const std::uint64_t tsc = rte_rdtsc();
        if (run_once(tsc) > 0) {
            idle_loops = 0;
            woken_by_frames_ = false;
            poll_time_.note_frames(tsc);
            if (options_.control != nullptr && has_reports()) {
                options_.control->wake();
            }
        } else if (options_.idle_sleep_us > 0 && ++idle_loops >= kIdleLoopsMax &&
                   (!idle_.possible() || poll_time_.is_over(tsc))) {
            sleep();
        }
    }
    drain(rte_rdtsc());
    qsbr_.offline(options_.id);
}

void Worker::sleep() noexcept {
    // The worker was woken by frames but did not receive any: they are for a port that is down, or
    // for another worker. poll() would return at once again, so it sleeps for a fixed time.
    if (!idle_.possible() || std::exchange(woken_by_frames_, false)) {
        rte_delay_us_sleep(options_.idle_sleep_us);
        return;
    }
    qsbr_.offline(options_.id);  // so that grace periods do not wait for it
    woken_by_frames_ = idle_.wait([this] {
        return inject_.size() != 0 || warm_up_ring_.size() != 0 ||
               std::ranges::any_of(tx_, [](const TxBacklog& tx) { return tx.size() != 0; });
    });
    qsbr_.online(options_.id);
}

unsigned Worker::run_once(std::uint64_t tsc) noexcept {
    qsbr_.quiescent(options_.id);
    now_ms_ = options_.clock.ms32(tsc);
    resolver_->turn(now_ms_);
    unsigned moved = serve_inject();
    // Read after the injected frames: the control thread publishes that a port is up and then sends
    // the port's first frames.
    const ForwardingState& forwarding = forwarding_.read();
    DCHECK(forwarding.ports.size() >= tx_.size());
    moved += serve_rx(forwarding);
    moved += serve_tx(forwarding);
    if (moved == 0 && warm_up_ring_.size() != 0) {
        warm_cache();
    }
    account_time(tsc, moved > 0);
    return moved;
}

// Adds expected agents to the route cache. Runs in idle turns only, for up to 16 agents each time.
void Worker::warm_cache() noexcept {
    std::array<routing::AgentId, 16> agents;
    const unsigned count = warm_up_ring_.pop(agents);
    resolver_->warm(std::span(agents).first(count), now_ms_);
}

unsigned Worker::serve_rx(const ForwardingState& forwarding) noexcept {
    unsigned total = 0;
    for (std::size_t i = 0; i < options_.rx.size(); ++i) {
        const RxQueue& queue = options_.rx[i];
        const PortView& port = forwarding.ports[queue.port];
        if (!port.up) [[unlikely]] {
            continue;
        }
        StageTimer timer(counters_.stage, bursts_ % kStageSampling == 0);
        begin(burst_, queue.port, now_ms_);
        receive(burst_, port.ethdev, queue.queue, options_.burst);
        const unsigned count = burst_.received.count();
        overload_[i].observe(count == options_.burst);
        if (count > 0) {
            timer.lap(Stage::receive, count);
            if (std::exchange(lookup_timed_ms_, now_ms_) != now_ms_) [[unlikely]] {
                time_lookup(burst_, port, *resolver_, options_.clock);
            }
            pipeline(forwarding, options_.shed ? overload_[i].floor() : 0, false, timer);
            total += count;
        }
    }
    return total;
}

void Worker::pipeline(const ForwardingState& forwarding,
                      std::uint8_t floor,
                      bool resubmitted,
                      StageTimer& timer) noexcept {
    ++bursts_;
    burst_.origin = resubmitted ? Origin::resubmitted : Origin::received;
    if (forwarding.recordings.empty()) [[likely]] {
        forward(forwarding, floor, timer);
    } else {
        forward_recorded(forwarding, floor, timer);
    }
}

// Forwards a burst while a trace or a capture runs.
void Worker::forward_recorded(const ForwardingState& forwarding,
                              std::uint8_t floor,
                              StageTimer& timer) noexcept {
    BurstTracer tracer(burst_, forwarding, options_.id);
    timer.set_observer(tracer.follows_stages() ? &tracer : nullptr);
    forward(forwarding, floor, timer);
    timer.set_observer(nullptr);
    tracer.finish();
}

// Forwards a burst: plain messages by the fast path, all other frames by the stages.
void Worker::forward(const ForwardingState& forwarding,
                     std::uint8_t floor,
                     StageTimer& timer) noexcept {
    const unsigned frames = burst_.received.count();
    const CapabilityTables tables{
        forwarding, fib_, provider_sets_, flow_cache_, names_, counters_.capability};
    IngressState& ingress = ingress_[burst_.ingress];
    if (ingress.skipped_bursts > 0) {
        --ingress.skipped_bursts;
    } else if (fast_path_ && burst_.origin == Origin::received) {
        const LaneMask taken = forward_plain(burst_, tables, flows_, *resolver_, floor, tx_);
        if (!taken.any() && frames - burst_.traced.count() >= kProbeFrames) {
            ingress.skipped_bursts = options_.skipped_bursts;
        }
        sampler_.sample(burst_, taken, forwarding, fib_, sample_ring_);
        timer.lap(Stage::fast_path, frames);
    }
    if ((burst_.live | burst_.routed | burst_.punted | burst_.dropped).any()) {
        run_stages(tables, floor, timer);
    }
    transmit(burst_, tx_);
    timer.lap(Stage::transmit, frames);
    count(burst_, counters_);
    release(burst_);
    timer.lap(Stage::settle, frames);
}

// Runs all stages up to transmit(). README.md has a table of what each one reads, writes and may
// drop.
void Worker::run_stages(const CapabilityTables& tables,
                        std::uint8_t floor,
                        StageTimer& timer) noexcept {
    const ForwardingState& forwarding = tables.forwarding;
    const PortView& port = forwarding.ports[burst_.ingress];
    const unsigned frames = (burst_.live | burst_.routed).count();

    parse(burst_, port);
    answer_path_tests(burst_, tx_);
    shed(burst_, floor);
    prefetch_lookups(burst_, port, lookups_, flows_, *resolver_, tables);
    timer.lap(Stage::parse, frames);
    lookup(burst_, lookups_, flows_, *resolver_, tables);
    timer.lap(Stage::lookup, frames);
    source_check(burst_, forwarding);
    check_tags(burst_, forwarding, fib_.session_keys(), tag_hash_);
    timer.lap(Stage::source_check, frames);
    heartbeat(burst_, forwarding, fib_, tx_);
    timer.lap(Stage::heartbeat, frames);
    const PolicyTables policies{forwarding, options_.id, counters_, tx_};
    if (burst_.origin != Origin::resubmitted) {
        policy_in(burst_, policies, *resolver_);
        timer.lap(Stage::policy_in, frames);
    }
    capability(burst_, flows_, tables);
    burst_.live |= std::exchange(burst_.routed, LaneMask());
    sampler_.sample(burst_, burst_.live - burst_.multicast, forwarding, fib_, sample_ring_);
    timer.lap(Stage::capability, frames);
    fan_out_.run(
        burst_,
        tables,
        {tx_, options_.tx, punts_, counters_, negatives_, resolver_->counters(), policies});
    timer.lap(Stage::fan_out, frames);
    resolve(burst_, forwarding, fib_.routers(), negatives_, resolver_->counters(), tx_);
    report_misrouted(burst_, reports_, not_here_ring_, resolver_->counters());
    ask_routers(burst_, negatives_, discovery_ring_, resolver_->counters());
    timer.lap(Stage::resolve, frames);
    policy_out(burst_, policies);
    timer.lap(Stage::policy_out, frames);
    rewrite(burst_, forwarding);
    timer.lap(Stage::rewrite, frames);
    punt(burst_, punts_);
    timer.lap(Stage::punt, frames);
    routing::TokenBucket& errors = ingress_[burst_.ingress].errors;
    errors.set_rate(port.error_rate);
    answer(burst_, forwarding, errors, tx_[burst_.ingress]);
    timer.lap(Stage::answer, frames);
}

unsigned Worker::serve_inject() noexcept {
    if (inject_.size() == 0) [[likely]] {
        return 0;
    }
    std::array<Injected, kBurstMax> items;
    const std::span came = std::span(items).first(inject_.pop(items));
    const ForwardingState& forwarding = forwarding_.read();
    for (const Injected& item : came) {
        if (item.kind != InjectKind::transmit) {
            continue;
        }
        PortCounters& port = counters_.port[item.port];
        counters_.injected.add(1);
        port.queued.add(1);
        if (!enqueue(item.frame, tx_[item.port])) {
            rte_pktmbuf_free(item.frame);
            port.tx_discarded.add(1);
        } else if (!forwarding.recordings.empty()) [[unlikely]] {
            const FrameRecord sent{.port = item.port, .verdict = FrameVerdict::sent};
            record_frame(forwarding, options_.id, FrameSegments::of(*item.frame), sent, now_ms_);
        }
    }
    resubmit(forwarding, came);
    return static_cast<unsigned>(came.size());
}

// Frames that waited at the control thread run through the pipeline again, one burst for each
// ingress port, in their order.
void Worker::resubmit(const ForwardingState& forwarding, std::span<const Injected> held) noexcept {
    LaneMask left;
    for (unsigned i = 0; i < held.size(); ++i) {
        if (held[i].kind == InjectKind::resubmit) {
            left.set(i);
        }
    }
    while (left.any()) {
        const std::uint16_t port = held[*left.begin()].port;
        std::array<rte_mbuf*, kBurstMax> frames;
        unsigned frame_count = 0;
        for (const unsigned i : left) {
            if (held[i].port == port) {
                frames[frame_count++] = held[i].frame;
                left.clear(i);
            }
        }
        StageTimer timer(counters_.stage, false);
        begin(burst_, port, now_ms_);
        take(burst_, std::span(frames).first(frame_count));
        pipeline(forwarding, 0, true, timer);
    }
}

unsigned Worker::serve_tx(const ForwardingState& forwarding) noexcept {
    unsigned moved = 0;
    for (std::size_t port = 0; port < tx_.size(); ++port) {
        moved += flush(tx_[port], options_.tx[port], forwarding.ports[port], counters_.port[port]);
    }
    return moved;
}

void Worker::drain(std::uint64_t tsc) noexcept {
    now_ms_ = options_.clock.ms32(tsc);
    const ForwardingState& forwarding = forwarding_.read();
    for (unsigned turns = inject_.capacity(); turns > 0 && serve_inject() > 0; --turns) {
        serve_tx(forwarding);
    }
    for (unsigned tries = 0; tries < kDrainTriesMax; ++tries) {
        if (serve_tx(forwarding) > 0) {
            tries = 0;
        }
        const bool empty =
            std::ranges::all_of(tx_, [](const TxBacklog& backlog) { return backlog.size() == 0; });
        if (empty) {
            return;
        }
        rte_pause();
    }
    for (std::size_t port = 0; port < tx_.size(); ++port) {
        discard(tx_[port], counters_.port[port]);
    }
}

void Worker::account_time(std::uint64_t tsc, bool busy) noexcept {
    if (last_tsc_ != 0) [[likely]] {
        counters_.total_cycles.add(tsc - last_tsc_);
        if (busy_) {
            counters_.busy_cycles.add(tsc - last_tsc_);
        }
    }
    counters_.loops.add(1);
    last_tsc_ = tsc;
    busy_ = busy;
}

bool Worker::has_reports() const noexcept {
    return discovery_ring_.size() != 0 || not_here_ring_.size() != 0 ||
           std::ranges::any_of(punts_, [](const auto& ring) { return ring.size() != 0; });
}

PuntRing& Worker::punts(PuntClass of) noexcept {
    return punts_[static_cast<std::size_t>(of)];
}

}  // namespace posthaste::dataplane
