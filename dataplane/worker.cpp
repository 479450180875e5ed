// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/worker.h"

#include <rte_cycles.h>
#include <rte_mbuf.h>
#include <rte_pause.h>
#include <sched.h>

#include <algorithm>

#include "dataplane/burst/tsc.h"
#include "dataplane/overload/shed.h"
#include "dataplane/stages/access.h"
#include "dataplane/stages/account_and_free.h"
#include "dataplane/stages/answer.h"
#include "dataplane/stages/ask_routers.h"
#include "dataplane/stages/capability.h"
#include "dataplane/stages/detours.h"
#include "dataplane/stages/heartbeat.h"
#include "dataplane/stages/inject.h"
#include "dataplane/stages/lookup_timing.h"
#include "dataplane/stages/parse.h"
#include "dataplane/stages/path_tests.h"
#include "dataplane/stages/policy.h"
#include "dataplane/stages/priority_cap.h"
#include "dataplane/stages/rate_limit.h"
#include "dataplane/stages/receive.h"
#include "dataplane/stages/resolve.h"
#include "dataplane/stages/rewrite.h"
#include "dataplane/stages/source_check.h"
#include "dataplane/stages/subscriber_polls.h"
#include "dataplane/stages/tag_check.h"
#include "dataplane/trace/burst_tracer.h"
#include "dataplane/trains/queue_room.h"
#include "routing/base/check.h"
#include "routing/frame/client_flags.h"

namespace posthaste::dataplane {

namespace {

constexpr unsigned kIdleLoopsMax = 64;    // before a configured sleep
constexpr unsigned kDrainTriesMax = 256;  // turns without a frame sent before the rest is discarded
constexpr unsigned kShedBurstsMax = 16;   // for each burst that is forwarded

constexpr std::uint64_t kWorkerStallMs = 500;  // agents and routers fail over later than that
constexpr std::uint64_t kStaleQueueMs = 100;   // to read the old frames of a queue that stays busy

// During a stall, the sender may have delivered such a message through another router. A provider
// that has registered since, or a new process of the receiver, would start it again. A relayed
// message goes to an agent of this router, which the sender's search includes.
LaneMask acknowledged_from_agents(const Burst& burst) noexcept {
    LaneMask lanes;
    for (const unsigned lane : burst.live) {
        const routing::WireHeader* const header = apparent_message(*burst.frame[lane]);
        if (header != nullptr && routing::sender_can_resend(header->flags) &&
            (header->flags & routing::flag::relayed) == 0) {
            lanes.set(lane);
        }
    }
    return lanes;
}

template <typename T, typename Ring>
void free_all(Ring& ring) noexcept {
    T item;
    while (ring.pop(std::span(&item, 1)) == 1) {
        rte_pktmbuf_free(item.frame);
    }
}

unsigned vector_lanes_of(const WorkerOptions& options) noexcept {
    if (!options.fast_path || !has_fast_path()) {
        return 0;
    }
    return options.vector_lanes != 0 ? options.vector_lanes : widest_vector_lanes();
}

std::vector<TxBacklog> make_backlogs(const WorkerOptions& options) {
    std::vector<TxBacklog> backlogs;
    backlogs.reserve(options.tx.size());
    for (std::size_t port = 0; port < options.tx.size(); ++port) {
        backlogs.emplace_back(options.tx_backlog);
    }
    return backlogs;
}

}  // namespace

std::shared_ptr<IngressStates> make_ingress_states(std::size_t ports, std::uint64_t seed) {
    auto states = std::make_shared<IngressStates>(ports);
    for (IngressState& state : *states) {
        state.errors = routing::FairRate(0, seed);
    }
    return states;
}

Worker::Worker(const WorkerOptions& options,
               const routing::Published<ForwardingState>& forwarding,
               routing::Fib& fib,
               const routing::ProviderSets& provider_sets,
               routing::QsbrDomain& qsbr)
    : options_(options),
      forwarding_(forwarding),
      fib_(fib),
      provider_sets_(provider_sets),
      qsbr_(qsbr),
      resolver_(std::make_unique<routing::Resolver>(fib)),
      counters_(static_cast<unsigned>(options.tx.size())),
      flows_(options.conversation_seed),
      flow_cache_(options.conversations, options.conversation_seed),
      names_(options.conversation_seed),
      fan_out_(options.pool),
      negatives_(options.negative_ttl_ms, options.negative_entries),
      idle_(options.sockets),
      policy_inbox_([](void* idle) { static_cast<IdleWait*>(idle)->wake(); }, &idle_),
      poll_time_(options.clock.cycles_per_ms, options.shares_core),
      shed_budget_(rte_get_tsc_hz() / 1'000, options.shed_saved_ms),
      ingress_owner_(options.ingress != nullptr
                         ? options.ingress
                         : make_ingress_states(options.tx.size(), options.conversation_seed)),
      ingress_(*ingress_owner_),
      tx_(make_backlogs(options)),
      punts_(make_punt_rings(options.punt_ring, options.tx.size(), options.resolution_ring_max)),
      inject_(options.inject_ring),
      discovery_ring_(options.discovery_ring),
      not_here_ring_(options.not_here_ring),
      sample_ring_(options.sample_ring),
      cache_sampler_(fib.index().caches_some() ? options.cache_sample_ms : 0, sample_ring_),
      fast_path_(vector_lanes_of(options),
                 options.only_avx2,
                 fib,
                 *resolver_,
                 flows_,
                 options.selections,
                 tx_) {
    for (const RxQueue& queue : options.rx) {
        rx_.emplace_back(options.shed ? queue.frames : 0,
                         (queue.vlans.empty() ? 1 : kVlanPollsMax) * kBurstMax,
                         queue.has_descriptor_status);
        sorters_.push_back(queue.vlans.empty() ? nullptr : std::make_unique<Sorters>(queue));
    }
    burst_.worker = options.id;
    now_begins_tsc_ = options.clock.origin_tsc;
    if (options.policy_inboxes != nullptr) {
        options.policy_inboxes->at(options.id) = &policy_inbox_;
    }
}

Worker::~Worker() {
    free_all<Injected>(inject_);
    for (RxBacklog& backlog : rx_) {
        std::ranges::for_each(backlog.take_oldest(backlog.size()), rte_pktmbuf_free);
    }
    for (PuntRing& ring : punts_) {
        free_all<Punted>(ring);
    }
    for (std::size_t port = 0; port < tx_.size(); ++port) {
        discard(tx_[port], counters_.port[port]);
    }
}

void Worker::run(const std::atomic<bool>& stop) noexcept {
    qsbr_.online(options_.id);
    const unsigned loops_min = options_.shares_core && idle_.possible() ? 1 : kIdleLoopsMax;
    unsigned idle_loops = 0;
    while (!stop.load(std::memory_order_relaxed)) {
        const std::uint64_t tsc = read_tsc();
        if (run_once(tsc) > 0) {
            idle_loops = 0;
            woken_by_frames_ = false;
            // An agent that these frames have woken may have taken a shared core meanwhile.
            poll_time_.note_frames(options_.shares_core ? read_tsc() : tsc);
            if (options_.control != nullptr && has_reports()) {
                options_.control->wake();
            }
        } else if (options_.idle_sleep_us > 0 && ++idle_loops >= loops_min &&
                   (!idle_.possible() || poll_time_.is_over(tsc))) {
            sleep();
        } else if (poll_time_.may_yield(tsc)) {
            sched_yield();
            poll_time_.note_yield(tsc, read_tsc());
        }
    }
    drain(read_tsc());
    qsbr_.offline(options_.id);
}

void Worker::sleep() noexcept {
    // The worker was woken by frames but did not receive any: they are for a port that is down, or
    // for another worker. poll() would return at once again, so it sleeps for a fixed time.
    if (!idle_.possible() || std::exchange(woken_by_frames_, false) ||
        has_policy_work(policy_tables(forwarding_.read()))) {
        rte_delay_us_sleep(options_.idle_sleep_us);
        return;
    }
    qsbr_.offline(options_.id);  // so that grace periods do not wait for it
    woken_by_frames_ = idle_.wait([this] {
        return inject_.size() != 0 || !policy_inbox_.empty() ||
               std::ranges::any_of(tx_, [](const TxBacklog& tx) { return tx.size() != 0; });
    });
    qsbr_.online(options_.id);
}

unsigned Worker::run_once(std::uint64_t tsc) noexcept {
    qsbr_.quiescent(options_.id);
    set_time(tsc);
    unsigned moved = serve_inject();
    // Read after the injected frames: the control thread publishes that a port is up and then sends
    // the port's first frames.
    const ForwardingState& forwarding = forwarding_.read();
    DCHECK(forwarding.ports.size() >= tx_.size());
    const bool may_be_stale = options_.detects_stalls && follows_stall(tsc);
    const unsigned received = serve_rx(forwarding);
    if (may_be_stale && received == 0) [[unlikely]] {
        stale_until_tsc_ = 0;
    }
    moved += received;
    if (forwarding.policies != nullptr || !policy_inbox_.empty()) [[unlikely]] {
        moved += serve_policies(forwarding);
    }
    moved += serve_tx(forwarding);
    account_time(tsc, moved > 0);
    return moved;
}

bool Worker::follows_stall(std::uint64_t tsc) noexcept {
    const std::uint64_t ms = options_.clock.cycles_per_ms;
    if (running_tsc_ != 0 && tsc > running_tsc_ + kWorkerStallMs * ms) [[unlikely]] {
        stale_until_tsc_ = tsc + kStaleQueueMs * ms;
    }
    running_tsc_ = tsc;
    return tsc < stale_until_tsc_;
}

// Divides once in a millisecond only: a division takes older CPUs as long as a frame.
void Worker::set_time(std::uint64_t tsc) noexcept {
    const CoarseClock& clock = options_.clock;
    if (tsc - now_begins_tsc_ >= clock.cycles_per_ms) [[unlikely]] {
        now_begins_tsc_ = clock.origin_tsc + clock.ms(tsc) * clock.cycles_per_ms;
        now_ms_ = clock.ms32(tsc);
        cache_sampler_.turn(*resolver_, now_ms_);
        send_lacp(forwarding_.read(), options_.tx);
        watch_tx(forwarding_.read());
        if (options_.pool != nullptr && std::ranges::any_of(rx_, &RxBacklog::size)) {
            pool_is_short_ = rte_mempool_avail_count(options_.pool) < options_.pool->size / 8;
        }
    }
}

unsigned Worker::serve_rx(const ForwardingState& forwarding) noexcept {
    unsigned total = 0;
    for (std::size_t i = 0; i < options_.rx.size(); ++i) {
        const RxQueue& queue = options_.rx[i];
        const PortView& port = forwarding.ports[queue.port];
        if (rx_[i].is_in_use()) {
            total += serve_backlog(forwarding, i);
        } else if (!port.is_polled() || queue.queue >= port.rx_queue_limit) [[unlikely]] {
            continue;
        } else if (sorters_[i] != nullptr) {
            total += serve_vlans(forwarding, i);
        } else {
            StageTimer timer(counters_.stage, bursts_ % kStageSampling == 0);
            begin(burst_, queue.port, now_ms_);
            receive(burst_, port.ethdev, queue.queue, options_.burst);
            const unsigned count = burst_.received.count();
            // A socket tells whether it has room, so the worker need not read ahead to find out.
            const bool has_room = port.rules.on_socket && count > 0 &&
                                  (burst_.frame[count - 1]->ol_flags & kQueueHasRoom) != 0;
            rx_[i].note_poll(has_room ? 0 : count, port.ethdev, queue.queue);
            if (count > 0) {
                run_burst(forwarding, &Worker::forward, timer);
                total += count;
            }
        }
    }
    return total;
}

// Serves a queue that has not been empty for a while: sheds its surplus, and forwards a burst.
unsigned Worker::serve_backlog(const ForwardingState& forwarding, std::size_t queue) noexcept {
    const std::uint16_t port = options_.rx[queue].port;
    const PortView& view = forwarding.ports[port];
    if (!view.up || options_.rx[queue].queue >= view.rx_queue_limit) [[unlikely]] {
        return empty_backlog(forwarding, queue);
    }
    if (sorters_[queue] != nullptr) {
        return serve_vlans(forwarding, queue);
    }
    shed_surplus(forwarding, queue);
    const std::span oldest = rx_[queue].take_oldest(options_.burst);
    take_burst(forwarding, port, oldest, &Worker::forward);
    return static_cast<unsigned>(oldest.size());
}

// Reads ahead and sheds until the queue is empty. The bound leaves time for forwarding in any
// flood.
void Worker::shed_surplus(const ForwardingState& forwarding, std::size_t queue) noexcept {
    const RxQueue& rx = options_.rx[queue];
    const SenderCaps caps{forwarding.priority_caps, fib_};
    for (unsigned total = 0; total < kShedBurstsMax * options_.burst; total += kBurstMax) {
        const bool with_highest = shed_budget_.allows(read_tsc());
        rx_[queue].read_ahead(forwarding.ports[rx.port].ethdev, rx.queue, pool_is_short_);
        std::array<rte_mbuf*, kBurstMax> frames;
        const RxBacklog::Surplus surplus =
            rx_[queue].take_surplus(frames, with_highest, caps, now_ms_);
        if (sorters_[queue] != nullptr) {
            VlanSorter& sorter = sorters_[queue]->to_shed;
            sorter.add(std::span(frames).first(surplus.count));
            for (VlanSorter::Batch batch; !(batch = sorter.take(1, kBurstMax)).frames.empty();) {
                shed_frames(forwarding, batch.port, batch.frames);
            }
        } else if (surplus.count > 0) {
            shed_frames(forwarding, rx.port, std::span(frames).first(surplus.count));
        }
        if (surplus.has_highest) {
            shed_budget_.spend(read_tsc());
        }
        if (surplus.count < kBurstMax) {
            break;
        }
    }
}

// The frames become a burst only for a trace, a capture or an error frame.
void Worker::shed_frames(const ForwardingState& forwarding,
                         std::uint16_t port,
                         std::span<rte_mbuf* const> frames) noexcept {
    ingress_[port].errors.set_rate(forwarding.ports[port].error_rate);
    const bool may_answer = shed_budget_.allows_errors(now_ms_) &&
                            ingress_[port].errors.left_for(routing::kShedFrames, now_ms_) > 0;
    if (!forwarding.recordings.empty() || !shed_in_bulk(frames, port, may_answer, counters_)) {
        take_burst(forwarding, port, frames, &Worker::drop_surplus);
        shed_budget_.spend_errors(now_ms_, burst_.answered.count());
        serve_tx(forwarding);  // so that error frames leave room for the next burst
    }
}

// Forwards all frames that were read ahead, since their port is about to stop.
unsigned Worker::empty_backlog(const ForwardingState& forwarding, std::size_t queue) noexcept {
    const unsigned frames = rx_[queue].size();
    do {
        const std::span oldest = rx_[queue].take_oldest(kBurstMax);
        if (sorters_[queue] != nullptr) {
            sorters_[queue]->to_forward.add(oldest);
            while (forward_sorted(forwarding, queue, 1)) {
            }
        } else {
            take_burst(forwarding, options_.rx[queue].port, oldest, &Worker::forward);
        }
        serve_tx(forwarding);
    } while (rx_[queue].size() > 0);
    return frames;
}

// For frames that were read ahead.
void Worker::take_burst(const ForwardingState& forwarding,
                        std::uint16_t port,
                        std::span<rte_mbuf* const> frames,
                        Pipeline pipeline) noexcept {
    if (!frames.empty()) {
        StageTimer timer(counters_.stage, bursts_ % kStageSampling == 0);
        begin(burst_, port, now_ms_);
        take(burst_, frames);
        run_burst(forwarding, pipeline, timer);
    }
}

inline void Worker::run_burst(const ForwardingState& forwarding,
                              Pipeline pipeline,
                              StageTimer& timer) noexcept {
    ++bursts_;
    timer.lap(Stage::receive, burst_.received.count());
    if (lookup_timed_ms_ != now_ms_) [[unlikely]] {
        const PortView& port = forwarding.ports[burst_.ingress];
        if (time_lookup(burst_, port, fib_, negatives_, resolver_->counters(), options_.clock)) {
            lookup_timed_ms_ = now_ms_;
        }
    }
    if (forwarding.recordings.empty()) [[likely]] {
        (this->*pipeline)(forwarding, timer);
    } else {
        run_recorded(forwarding, pipeline, timer);
    }
}

// Runs a burst while a trace or a capture runs.
void Worker::run_recorded(const ForwardingState& forwarding,
                          Pipeline pipeline,
                          StageTimer& timer) noexcept {
    BurstTracer tracer(burst_, forwarding, options_.id);
    timer.set_observer(tracer.follows_stages() ? &tracer : nullptr);
    (this->*pipeline)(forwarding, timer);
    timer.set_observer(nullptr);
    tracer.finish();
}

// Forwards a burst: by the fast path, and what that leaves by the stages.
void Worker::forward(const ForwardingState& forwarding, StageTimer& timer) noexcept {
    const CapabilityTables tables{
        forwarding, fib_, provider_sets_, flow_cache_, names_, counters_.capability};
    stale_ = LaneMask();
    if (burst_.origin == Origin::received) [[likely]] {
        if (options_.detects_stalls && follows_stall(read_tsc())) [[unlikely]] {
            stale_ = acknowledged_from_agents(burst_);
            burst_.live = burst_.live - stale_;  // they bypass the fast path
        }
        fast_path_.run(burst_, tables);
        for (const unsigned lane : stale_) {
            burst_.live.set(lane);
            burst_.slow_reason[lane] = SlowReason::shed;
        }
        sampler_.sample(burst_, burst_.messages, fib_, sample_ring_);
        cache_sampler_.sample(burst_, burst_.messages, forwarding);
        report_polled_subscribers(
            burst_, burst_.messages & burst_.subscriber_polls, tables, sample_ring_);
        timer.lap(Stage::fast_path, burst_.received.count());
    }
    if (burst_.fast != burst_.received) {
        run_stages(tables, timer);
    }
    end_burst(timer);
}

void Worker::drop_surplus(const ForwardingState& forwarding, StageTimer& timer) noexcept {
    const PortView& port = forwarding.ports[burst_.ingress];
    routing::FairRate& errors = ingress_[burst_.ingress].errors;
    shed(burst_, port, errors);
    timer.lap(Stage::parse, burst_.received.count());
    answer(burst_, forwarding, nullptr, errors, tx_[burst_.ingress]);
    timer.lap(Stage::answer, burst_.received.count());
    end_burst(timer);
}

inline void Worker::end_burst(StageTimer& timer) noexcept {
    transmit(burst_, tx_);
    timer.lap(Stage::transmit, burst_.received.count());
    count(burst_, counters_);
    release(burst_);
    timer.lap(Stage::settle, burst_.received.count());
}

// Runs all stages up to transmit(). README.md has a table of what each one reads, writes and may
// drop.
void Worker::run_stages(const CapabilityTables& tables, StageTimer& timer) noexcept {
    const ForwardingState& forwarding = tables.forwarding;
    const PortView& port = forwarding.ports[burst_.ingress];
    const unsigned frames = (burst_.live | burst_.routed).count();
    const LaneMask unserved = burst_.dropped & burst_.anycast;  // by the fast path

    parse(burst_, port);
    check_routers(burst_, forwarding, tag_hash_, tx_);
    answer_path_tests(burst_, tx_);
    note_path_replies(burst_, forwarding);
    pass_detours(burst_, forwarding, fib_.routers(), tx_);
    prefetch_lookups(burst_, port, lookups_, flows_, *resolver_, tables);
    timer.lap(Stage::parse, frames);
    lookup(burst_, lookups_, flows_, *resolver_, tables);
    timer.lap(Stage::lookup, frames);
    source_check(burst_, forwarding);
    check_tags(burst_, forwarding, fib_.session_keys(), tag_hash_);
    if (caps_priorities(forwarding, burst_.ingress)) [[unlikely]] {
        cap_priorities(burst_, {forwarding.priority_caps, fib_});
    }
    const LaneMask stale = stale_ & burst_.live;
    for (const unsigned lane : stale) {
        burst_.drop(lane, routing::Drop::lifetime);
    }
    limit_rates(burst_, forwarding, fib_);
    check_access(burst_, tables, negatives_);
    timer.lap(Stage::source_check, frames);
    heartbeat(burst_, forwarding, fib_, tx_);
    timer.lap(Stage::heartbeat, frames);
    const LaneMask checked = burst_.live | unserved;
    const PolicyTables policies = policy_tables(forwarding);
    if (burst_.is_first_pass()) {
        policy_in(burst_, policies, *resolver_);
        timer.lap(Stage::policy_in, frames);
    }
    capability(burst_, flows_, tables);
    burst_.live |= std::exchange(burst_.routed, LaneMask());
    guide_access(burst_, tables);
    sampler_.sample(burst_, burst_.live | (checked & burst_.dropped), fib_, sample_ring_);
    cache_sampler_.sample(burst_, burst_.live, forwarding);
    report_polled_subscribers(burst_, burst_.live, tables, sample_ring_);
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
    allow_reports(burst_, forwarding);
    rewrite(burst_, forwarding);
    timer.lap(Stage::rewrite, frames);
    turn_away_newcomers(burst_, punts(PuntClass::registration));
    punt(burst_, punts_);
    timer.lap(Stage::punt, frames);
    answer_herd(burst_,
                forwarding,
                fib_.session_keys(),
                ingress_[burst_.ingress].herd,
                tx_[burst_.ingress]);
    routing::FairRate& errors = ingress_[burst_.ingress].errors;
    errors.set_rate(port.error_rate);
    answer(burst_, forwarding, &tables, errors, tx_[burst_.ingress]);
    timer.lap(Stage::answer, frames);
}

unsigned Worker::serve_inject() noexcept {
    if (inject_.size() == 0) [[likely]] {
        return 0;
    }
    std::array<Injected, kBurstMax> items;
    const std::span came = std::span(items).first(inject_.pop(items));
    const ForwardingState& forwarding = forwarding_.read();
    LaneMask held;
    for (unsigned i = 0; i < came.size(); ++i) {
        if (came[i].kind == InjectKind::resubmit) {
            held.set(i);
        } else if (transmit_injected(came[i], tx_, counters_) && !forwarding.recordings.empty()) {
            const FrameRecord sent{.port = came[i].port, .verdict = FrameVerdict::sent};
            record_frame(forwarding, options_.id, FrameSegments::of(*came[i].frame), sent, now_ms_);
        }
    }
    // Frames that waited at the control thread run through the pipeline again.
    while (held.any()) {
        StageTimer timer(counters_.stage, false);
        take_resubmitted(burst_, came, held, now_ms_);
        run_burst(forwarding, &Worker::forward, timer);
    }
    return static_cast<unsigned>(came.size());
}

// Forwards the frames that policies have kept, or have handed over from other workers.
unsigned Worker::serve_policies(const ForwardingState& forwarding) noexcept {
    const unsigned mirrored = send_kept_frames(policy_tables(forwarding), now_ms_);
    if (!policy_inbox_.fill(burst_, options_.pool, now_ms_)) {
        return mirrored;
    }
    StageTimer timer(counters_.stage, false);
    run_burst(forwarding, &Worker::forward, timer);
    return mirrored + burst_.received.count();
}

unsigned Worker::serve_tx(const ForwardingState& forwarding) noexcept {
    unsigned moved = 0;
    for (std::size_t port = 0; port < tx_.size(); ++port) {
        moved += flush(tx_[port], options_.tx[port], forwarding.ports[port], counters_.port[port]);
    }
    return moved;
}

void Worker::watch_tx(const ForwardingState& forwarding) noexcept {
    for (std::size_t i = 0; i < tx_.size(); ++i) {
        tx_watchdogs_[i].tick(
            tx_[i], options_.tx[i], forwarding.ports[i], counters_.port[i], now_ms_);
    }
}

void Worker::drain(std::uint64_t tsc) noexcept {
    set_time(tsc);
    const ForwardingState& forwarding = forwarding_.read();
    for (std::size_t queue = 0; queue < rx_.size(); ++queue) {
        empty_backlog(forwarding, queue);
    }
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
