// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/rig.h"

#include <rte_cycles.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>

#include <algorithm>

#include "routing/capability/capability_name.h"
#include "routing/memory_estimate.h"
#include "tools/benchmark/instructions.h"
#include "tools/benchmark/matched_names.h"

namespace posthaste::tools {

using dataplane::ForwardingState;
using dataplane::Worker;

namespace {

constexpr unsigned kPorts = 2;
constexpr unsigned kTurnsPerClockRead = 64;
constexpr std::uint32_t kMbufs = 8'191;
constexpr std::uint64_t kOtherMemory = 96U << 20;  // mbufs, rings, rte_malloc's own
constexpr std::uint32_t kConversations = 30'000;   // open at a time
constexpr std::uint32_t kFlowCacheEntries = 131'072;

// All agents have the same key, each in its own slot.
constexpr routing::SessionKey kRigSession{
    .bytes = {1, 2, 3}, .rules_version = routing::SessionKey::kFirstRules, .is_secret = true};

routing::Mac mac(std::uint8_t last) {
    return {{2, 0, 0, 0, 0, last}};
}

routing::IpAddress ipv4(std::uint8_t third, std::uint8_t last) {
    return {{10, 0, third, last}, routing::Family::ipv4};
}

routing::IpAddress ipv6(std::uint8_t third, std::uint8_t last) {
    routing::IpAddress address{{0xfd}, routing::Family::ipv6};
    address.bytes[7] = third;
    address.bytes[15] = last;
    return address;
}

GeneratorOptions generator_options(const RigOptions& rig, Traffic traffic) {
    GeneratorOptions made;
    made.source_mac = mac(9);
    made.destination_mac = mac(1);
    made.source = rig.ipv6 ? ipv6(0, 9) : ipv4(0, 9);
    made.destination = rig.ipv6 ? ipv6(0, 1) : ipv4(0, 1);
    made.sender = agent_id(rig.agents);
    const bool to_agents = traffic == Traffic::agents || traffic >= Traffic::keyed;
    made.many_senders = rig.many_senders && to_agents;
    made.tag_key = traffic == Traffic::tagged ? &kRigSession : nullptr;
    made.agents = rig.agents;
    made.payload = rig.payload;
    made.relayed = !rig.edge;
    if (!to_agents) {
        made.agents = rig.capabilities;
        made.targets = targets_for(rig.agents);
        made.addressing = rig.addressing;
        made.strategy = rig.strategy;
        made.conversations = traffic == Traffic::offered_anew ? 0 : kConversations;
    }
    if (traffic == Traffic::matched) {
        made.offered = routing::OfferKind::glob;
    }
    return made;
}

std::uint64_t cycles_now() noexcept {
    return rte_rdtsc();
}

std::uint16_t fill_frames(std::uint16_t /*port*/,
                          std::uint16_t /*queue*/,
                          rte_mbuf** frames,
                          std::uint16_t count,
                          std::uint16_t /*room*/,
                          void* filling) {
    (*static_cast<Generator**>(filling))->fill(frames, count);
    return count;
}

template <typename Turn>
Rig::Turned turn_for(std::uint64_t cycles, Turn&& turn) noexcept {
    Rig::Turned total;
    const std::uint64_t start = rte_rdtsc();
    while (total.cycles < cycles) {
        for (unsigned i = 0; i < kTurnsPerClockRead; ++i) {
            total.frames += turn();
        }
        total.cycles = rte_rdtsc() - start;
    }
    return total;
}

}  // namespace

std::uint64_t Rig::eal_bytes(const RigOptions& options) {
    const std::uint32_t routes = options.agents + options.capability_entries() + 1;
    return routing::Fib::planned_heap_bytes(routes, 0, true) + kOtherMemory;
}

Rig::Rig(const RigOptions& options) : options_(options), qsbr_(1) {
    const std::size_t kinds = options.matched_names()                            ? 4
                              : options.addressing == routing::Addressing::agent ? 1
                                                                                 : 2;
    for (std::size_t i = 0; i < subjects_.size(); ++i) {
        if (i >= kinds && !(options.identity && static_cast<Traffic>(i) >= Traffic::keyed)) {
            continue;
        }
        subjects_[i].generator =
            std::make_unique<Generator>(generator_options(options, static_cast<Traffic>(i)));
    }
    filling_ = subjects_[0].generator.get();
}

tl::expected<std::unique_ptr<Rig>, std::string> Rig::open(const RigOptions& options) {
    std::unique_ptr<Rig> rig(new Rig(options));
    for (const auto step :
         {&Rig::open_ports, &Rig::fill_table, &Rig::fill_capabilities, &Rig::start}) {
        if (auto done = ((*rig).*step)(); !done.has_value()) {
            return tl::unexpected(done.error());
        }
    }
    return rig;
}

Rig::~Rig() {
    if (subjects_[0].worker != nullptr) {
        qsbr_.offline(0);
    }
}

tl::expected<void, std::string> Rig::open_ports() {
    dataplane::PoolOptions pool;
    pool.name = "bench";
    pool.mbufs = kMbufs;
    auto made = dataplane::create_pool(pool);
    if (!made.has_value()) {
        return tl::unexpected(made.error());
    }
    pool_ = std::move(*made);
    for (unsigned i = 0; i < kPorts; ++i) {
        dataplane::PortOptions port;
        port.name = "bench" + std::to_string(i);
        port.device = "net_null" + std::to_string(i) + ",size=" + std::to_string(frame_bytes());
        port.pool = pool_.get();
        auto opened = dataplane::Port::open(port);
        if (!opened.has_value()) {
            return tl::unexpected(opened.error());
        }
        ports_.push_back(std::move(*opened));
    }
    if (rte_eth_add_rx_callback(ports_[kIngress]->ethdev(), 0, fill_frames, &filling_) == nullptr) {
        return tl::unexpected(std::string("this DPDK has no rx callbacks"));
    }
    return {};
}

routing::FibEntry Rig::route(std::uint32_t number) const noexcept {
    const bool sender = number == options_.agents || (options_.many_senders && is_sender(number));
    routing::FibEntry entry;
    entry.agent = agent_id(number);
    entry.version = number + 1;  // as the control thread gives each its own
    if (!sender && options_.remote) {
        entry.kind = routing::RouteKind::remote;
        entry.endpoint.adjacency = 0;
        entry.router = 0;
        return entry;
    }
    entry.endpoint.port = sender ? kIngress : kEgress;
    const std::uint8_t net = sender ? 0 : 1;
    entry.endpoint.ip = options_.ipv6 ? ipv6(net, 9) : ipv4(net, 9);
    entry.endpoint.mac = mac(9);
    entry.endpoint.udp_port = 5'000;
    return entry;
}

tl::expected<void, std::string> Rig::fill_table() {
    routing::FibOptions table;
    table.name = "bench";
    table.capacity = options_.agents + options_.capability_entries() + 1;  // and the sender
    table.key = routing::KeyHash::random_key();
    auto made = routing::Fib::create(table, qsbr_);
    if (!made.has_value()) {
        return tl::unexpected(made.error());
    }
    fib_ = std::move(*made);
    for (std::uint32_t i = 0; i <= options_.agents; ++i) {
        if (!fib_->set(route(i), 0)) {
            return tl::unexpected("the table refused agent " + std::to_string(i));
        }
        if (options_.identity) {
            fib_->session_keys().set(fib_->find(agent_id(i))->agent_slot, kRigSession);
        }
    }
    return {};
}

// Capability c's providers are the next so many agents after those of c - 1, round and round.
tl::expected<void, std::string> Rig::fill_capabilities() {
    sets_ = std::make_unique<routing::ProviderSets>(qsbr_, options_.capability_entries());
    if (options_.addressing == routing::Addressing::agent) {
        return {};
    }
    std::uint64_t next = 0;
    std::vector<routing::ProviderChange> changes(options_.providers);
    for (std::uint32_t i = 0; i < options_.capabilities; ++i) {
        for (routing::ProviderChange& change : changes) {
            const routing::FibEntry& entry = *fib_->find(agent_id(next++ % options_.agents));
            change.provider.agent = entry.agent;
            change.provider.agent_slot = entry.agent_slot;
        }
        const std::uint32_t number = sets_->take_number();
        sets_->publish(number, routing::ProviderSet::make(nullptr, changes));
        routing::FibEntry entry;
        entry.agent = routing::capability_key(capability_id(i));
        entry.kind = routing::RouteKind::capability;
        entry.set_provider_set(number);
        if (!fib_->set(entry, 0)) {
            return tl::unexpected("the table refused capability " + std::to_string(i));
        }
    }
    if (!options_.matched_names()) {
        return {};
    }
    return put_matched_names({.agents = options_.agents,
                              .names = options_.capabilities,
                              .providers = options_.providers},
                             *sets_,
                             *fib_);
}

std::unique_ptr<const ForwardingState> Rig::state_for(Traffic traffic) const {
    auto forwarding = std::make_unique<ForwardingState>();
    for (std::uint8_t i = 0; i < kPorts; ++i) {
        dataplane::PortView view;
        view.ethdev = ports_[i]->ethdev();
        view.up = true;
        view.wants_keys = traffic >= Traffic::keyed;
        view.source_check = traffic == Traffic::tagged ? dataplane::SourceCheck::tag
                                                       : dataplane::SourceCheck::strict;
        view.rules.mac = mac(1);
        view.rules.edge = i == kEgress ? !options_.remote : options_.edge;
        view.role = view.rules.edge ? dataplane::Role::edge : dataplane::Role::fabric;
        view.rules.ipv4_count = 1;
        view.rules.ipv4[0] = ipv4(i, 1);
        view.rules.ipv6_count = 1;
        view.rules.ipv6[0] = ipv6(i, 1);
        forwarding->ports.push_back(view);
    }
    dataplane::Adjacency router;
    router.used = router.resolved = true;
    router.port = kEgress;
    router.udp_port = routing::kUdpPortDefault;
    router.ip = ipv4(1, 7);
    router.mac = mac(7);
    forwarding->adjacencies.push_back(router);
    forwarding->fan_out_max = dataplane::ForwardingState::kFanOutMax;
    forwarding->prepare();
    return forwarding;
}

tl::expected<void, std::string> Rig::start() {
    dataplane::WorkerOptions worker;
    worker.clock = {rte_rdtsc(), rte_get_tsc_hz() / 1'000};
    worker.rx = {{kIngress, 0}};
    worker.tx = {{0, nullptr, true}, {0, nullptr, true}};
    worker.shed = false;
    worker.burst = static_cast<std::uint16_t>(options_.burst);
    worker.pool = pool_.get();
    worker.conversations = kFlowCacheEntries;
    for (std::size_t i = 0; i < subjects_.size(); ++i) {
        Subject& subject = subjects_[i];
        if (subject.generator == nullptr) {
            continue;
        }
        forwarding_[i] = std::make_unique<routing::Published<ForwardingState>>(
            qsbr_, state_for(static_cast<Traffic>(i)));
        routing::ResolverOptions options;
        options.cycles = cycles_now;
        auto resolver = routing::Resolver::create(*fib_, options);
        if (resolver == nullptr) {
            return tl::unexpected(std::string("no memory for a resolver"));
        }
        subject.worker = std::make_unique<Worker>(
            worker, *forwarding_[i], *fib_, *sets_, qsbr_, std::move(resolver));
    }
    qsbr_.online(0);
    return {};
}

Rig::Turned Rig::forward(std::uint64_t cycles, Traffic traffic) noexcept {
    const Subject& subject = subjects_[static_cast<std::size_t>(traffic)];
    const dataplane::Counter& sent = counters(traffic).port[kIngress].sent;
    const std::uint64_t before = sent.read();
    filling_ = subject.generator.get();
    Turned turned = turn_for(cycles, [&subject] { return subject.worker->run_once(rte_rdtsc()); });
    filling_ = subjects_[0].generator.get();
    turned.frames = sent.read() - before;  // run_once() counts a frame on receive and on send
    return turned;
}

unsigned Rig::pass_burst() noexcept {
    std::array<rte_mbuf*, dataplane::kBurstMax> frames;
    const std::uint16_t got = rte_eth_rx_burst(
        ports_[kIngress]->ethdev(), 0, frames.data(), static_cast<std::uint16_t>(options_.burst));
    const std::uint16_t sent = rte_eth_tx_burst(ports_[kEgress]->ethdev(), 0, frames.data(), got);
    if (sent < got) {
        rte_pktmbuf_free_bulk(frames.data() + sent, static_cast<unsigned>(got - sent));
    }
    return got;
}

Rig::Turned Rig::pass(std::uint64_t cycles) noexcept {
    return turn_for(cycles, [this] { return pass_burst(); });
}

double Rig::own_instructions(Traffic traffic) {
    constexpr unsigned kFrames = 128;  // enough for a mean, and a second or two to count
    const unsigned turns = std::max(1U, kFrames / options_.burst);
    const Subject& subject = subjects_[static_cast<std::size_t>(traffic)];
    filling_ = subject.generator.get();
    // The clock stands still. Stepping is so slow that each burst would else do the work that a
    // worker does once in a millisecond.
    const std::uint64_t now = rte_rdtsc();
    subject.worker->run_once(now);
    const std::uint64_t whole = count_instructions([&subject, turns, now] {
        for (unsigned i = 0; i < turns; ++i) {
            subject.worker->run_once(now);
        }
    });
    const std::uint64_t others = count_instructions([this, turns] {
        for (unsigned i = 0; i < turns; ++i) {
            pass_burst();
        }
    });
    filling_ = subjects_[0].generator.get();
    return static_cast<double>(whole - others) / (turns * options_.burst);
}

Rig::Turned Rig::generate(std::uint64_t cycles) noexcept {
    std::array<rte_mbuf*, dataplane::kBurstMax> frames;
    if (rte_pktmbuf_alloc_bulk(pool_.get(), frames.data(), frames.size()) != 0) {
        return {};
    }
    const Turned turned = turn_for(cycles, [this, &frames] {
        filling_->fill(frames.data(), frames.size());
        return static_cast<unsigned>(frames.size());
    });
    rte_pktmbuf_free_bulk(frames.data(), frames.size());
    return turned;
}

tl::expected<void, std::string> Rig::close() {
    for (const Subject& subject : subjects_) {
        if (subject.worker == nullptr) {
            continue;
        }
        subject.worker->drain(rte_rdtsc());
        const dataplane::PortCounters& in = subject.worker->counters().port[kIngress];
        if (in.received.read() == 0 || in.received.read() + in.copied.read() != in.sent.read()) {
            return tl::unexpected("the router received " + std::to_string(in.received.read()) +
                                  " frames, copied " + std::to_string(in.copied.read()) +
                                  " and sent " + std::to_string(in.sent.read()));
        }
        const dataplane::PortCounters& out = subject.worker->counters().port[kEgress];
        if (out.queued.read() != out.transmitted.read()) {
            return tl::unexpected(std::string("the egress port did not take every frame"));
        }
    }
    ports_.clear();
    if (!dataplane::pool_full(pool_.get())) {
        return tl::unexpected(std::to_string(dataplane::pool_in_use(pool_.get())) +
                              " mbufs did not come back");
    }
    return {};
}

}  // namespace posthaste::tools
