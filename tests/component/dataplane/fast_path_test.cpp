// SPDX-License-Identifier: BSD-3-Clause
// Goal: the fast path changes nothing but the speed. Method: two routers, one without it, get the
// same random bursts in the same random worlds. Both must send the same bytes in the same order,
// hand the same frames to the control thread, and count alike.
#include "dataplane/stages/fast_path.h"

#include <gtest/gtest.h>
#include <rte_mbuf.h>

#include <random>

#include "dataplane/trace/recording.h"
#include "routing/policy/policy_set.h"
#include "tests/support/capability_router.h"
#include "tests/support/fake_mbuf.h"

using namespace posthaste;
using namespace posthaste::dataplane;
using namespace posthaste::test;

namespace {

constexpr std::uint32_t kRounds = 3'000;
constexpr std::uint32_t kNeighbours = 30;  // agents 30 .. 59 on kEdge, besides those of small_world

class Draw {
  public:
    explicit Draw(std::uint64_t seed) : random_(seed) {}

    std::uint32_t below(std::uint32_t count) {
        return std::uniform_int_distribution<std::uint32_t>(0, count - 1)(random_);
    }

    bool one_in(std::uint32_t count) { return below(count) == 0; }

    // For what is rare in a calm round, of which there are many.
    bool odd(std::uint32_t count) { return one_in(calm_ ? 40 * count : count); }

    template <typename T>
    T of(std::initializer_list<T> values) {
        return values.begin()[below(static_cast<std::uint32_t>(values.size()))];
    }

  private:
    std::mt19937_64 random_;
    bool calm_ = !one_in(3);
};

// A frame, and what the device says of it.
struct Arrival {
    FrameBytes bytes;
    std::vector<std::size_t> cuts;
    std::uint64_t flags = 0;
};

std::uint32_t any_agent(Draw& draw) {
    return draw.odd(3)      ? 1 + draw.below(18)
           : draw.one_in(6) ? kRemote
                            : kNeighbours + draw.below(32);
}

// `sender`: null if nobody is registered under its number. `conversation`: of its own in a burst,
// since the fast path looks up all plain messages before the others.
FrameSpec any_spec(Draw& draw,
                   std::uint16_t ingress,
                   const routing::FibEntry* sender,
                   std::size_t conversation) {
    FrameSpec spec;
    spec.conversation = conversation;
    spec.source = sender == nullptr ? agent(kUnknown) : sender->agent;
    if (sender != nullptr && sender->endpoint.ip.family == routing::Family::ipv4 && !draw.odd(8)) {
        spec.source_ip = sender->endpoint.ip;
        spec.source_mac = sender->endpoint.mac;
    }
    if (ingress == kFabric) {
        from_fabric(spec);
        spec.flags |= draw.odd(8) ? routing::flag::redirected : 0;
    } else if (ingress == kEdge && draw.odd(12)) {
        over_ipv6(spec);
    }
    if (ingress == kIpv4Only) {
        spec.destination_mac = mac(4);
        spec.destination_ip = ip("10.3.0.1");
    }
    if (ingress == kTagged) {
        spec.tag = static_cast<std::uint16_t>((draw.odd(8) ? 101 : 100) | draw.below(8) << 13);
        spec.destination_mac = mac(draw.odd(8) ? 3 : 2);
        spec.destination_ip = ip("10.1.0.1");
    }
    spec.destination = agent(any_agent(draw));
    spec.performative = static_cast<std::uint8_t>(draw.below(3));
    spec.message = draw.below(1'000'000);
    spec.flags |= draw.odd(8) ? 0x10 : 0;
    spec.hop_limit = static_cast<std::uint8_t>(draw.odd(20) ? draw.below(2) : 30);
    spec.payload.assign(draw.one_in(2) ? 0 : draw.below(1'500), 'x');
    spec.udp_checksum = !draw.odd(6);
    if (draw.one_in(10)) {
        spec.destination = routing::capability_id(draw.of({"a", "a", "a", "b", "nobody's"}));
        spec.destination.bytes[8] ^= draw.odd(4) ? 0x40 : 0;  // then it is no capability's id
        spec.addressing_strategy = draw.of<std::uint8_t>({1, 2, 0x11, 0x21});
    }
    if (draw.odd(25)) {
        spec.source = spec.destination;
    }
    if (draw.odd(25)) {
        spec.tlvs = {200, 2, 1, 1};
    }
    spec.ethernet_padding = draw.odd(25) ? 3 : 0;
    return spec;
}

Arrival any_arrival(Draw& draw,
                    std::uint16_t ingress,
                    const routing::FibEntry* sender,
                    std::size_t conversation) {
    Arrival made{build(any_spec(draw, ingress, sender, conversation)), {}, 0};
    if (draw.odd(10)) {  // damaged, mostly in the headers
        const std::size_t message = message_offset(made.bytes);
        const std::size_t end = draw.one_in(3) ? made.bytes.size() : message + 64;
        const std::size_t at = draw.below(static_cast<std::uint32_t>(end));
        made.bytes[at] ^= static_cast<std::uint8_t>(1U << draw.below(8));
        if (at >= message && draw.one_in(2)) {
            seal(made.bytes);
        }
    }
    if (draw.odd(20)) {
        made.cuts = {1 + draw.below(100)};
    }
    if (draw.one_in(3)) {
        made.flags =
            draw.of({RTE_MBUF_F_RX_L4_CKSUM_GOOD,
                     RTE_MBUF_F_RX_L4_CKSUM_NONE,
                     draw.odd(2) ? RTE_MBUF_F_RX_L4_CKSUM_BAD : RTE_MBUF_F_RX_L4_CKSUM_GOOD});
    }
    return made;
}

std::shared_ptr<const routing::PolicySet> policies() {
    static const std::shared_ptr<const routing::PolicySet> only = [] {
        routing::Policy policy;
        policy.name = "x";
        policy.rules.push_back({{"xx", {}}, {}});
        policy.ports = {kEdge};
        policy.action = routing::PolicyAction::drop;
        auto set = routing::PolicySet::compile(
            {policy}, {.workers = 1, .ports = kPortCount, .database_bytes_max = 1U << 20});
        CHECK(set.has_value());
        return std::move(*set);
    }();
    return only;
}

// While the router serves the shared address, frames for it are those of the port in other tests.
void share_address(routing::PortRules& rules, bool served) {
    rules.shared_ip = ip("10.9.0.2");
    if (served) {
        rules.shared_ip = rules.ipv4[0];
        rules.shared_mac = rules.mac;
        rules.mac.bytes[5] ^= 0x80;
    }
}

ForwardingState any_state(Draw& draw) {
    ForwardingState made = small_world();
    made.draining = draw.odd(12);
    made.asks_routers = draw.odd(2);
    made.patterns = draw.odd(2);
    for (PortView& port : made.ports) {
        port.up = port.up && !draw.odd(12);
        port.rules.verify_checksum = !draw.odd(4);
        port.rules.partial_checksums = draw.odd(4);
        port.mtu = draw.odd(4) ? 600 : port.mtu;
        port.source_check = draw.of({SourceCheck::strict, SourceCheck::port, SourceCheck::off});
        if (draw.odd(8)) {
            port.rules.ipv4[port.rules.ipv4_count++] = ip("10.9.0.1");
        }
        if (draw.odd(6)) {
            share_address(port.rules, draw.one_in(2));
        }
    }
    for (Adjacency& adjacency : made.adjacencies) {
        adjacency.resolved = adjacency.resolved && !draw.odd(6);
    }
    if (draw.odd(12)) {
        made.policies = policies();
    }
    return made;
}

// Everything that a port, or the worker, counts; but for how it was looked up.
std::vector<std::uint64_t> counts(const Worker& worker) {
    std::vector<std::uint64_t> all;
    const auto add = [&all](const Counter& counter) { all.push_back(counter.read()); };
    for (const PortCounters& port : worker.counters().port) {
        for (const Counter* at = &port.received; at <= &port.backlog; ++at) {
            add(*at);
        }
    }
    for (const Counter& performative : worker.counters().performatives) {
        add(performative);
    }
    const CapabilityCounters& capability = worker.counters().capability;
    for (const Counter* at = capability.chosen.data(); at <= &capability.names_hashed; ++at) {
        add(*at);
    }
    const routing::LookupCounters& lookups = worker.lookups();
    for (const Counter* counter : {&lookups.local,
                                   &lookups.remote,
                                   &lookups.stale,
                                   &lookups.discovery_wanted,
                                   &lookups.misrouted,
                                   &lookups.hit_negative}) {
        add(*counter);
    }
    return all;
}

std::vector<FrameBytes> punted(Worker& worker) {
    std::vector<FrameBytes> frames;
    for (unsigned of = 0; of < kPuntClassCount; ++of) {
        std::array<Punted, kBurstMax> items;
        while (const unsigned count = worker.punts(static_cast<PuntClass>(of)).pop(items)) {
            for (const Punted& item : std::span(items).first(count)) {
                frames.push_back(bytes_of_chain(item.frame));
                frames.back().push_back(static_cast<std::uint8_t>(of));
                rte_pktmbuf_free(item.frame);
            }
        }
    }
    return frames;
}

// What the worker tells the control thread besides punted frames.
std::vector<routing::AgentId> reported(Worker& worker) {
    std::vector<routing::AgentId> all(kBurstMax);
    all.resize(worker.discovery_ring().pop(all));
    std::array<Misrouted, kBurstMax> misrouted;
    const unsigned count = worker.not_here_ring().pop(misrouted);
    for (const Misrouted& report : std::span(misrouted).first(count)) {
        all.push_back(report.destination);
    }
    return all;
}

RingRouterOptions options(bool fast_path) {
    RingRouterOptions made;
    made.tx_ring = 16;  // so that it fills up when nobody empties it
    made.worker.tx_backlog = 128;
    made.worker.fast_path = fast_path;
    made.worker.skipped_bursts = 0;
    return made;
}

class TwoRouters {
  public:
    TwoRouters() {
        for (CapabilityRouter* router : both()) {
            for (std::uint32_t i = 0; i < 30; ++i) {
                EXPECT_TRUE(router->fib().set(edge_agent(kNeighbours + i), 0));
            }
            router->provide("a", {kReceiver, kRemote, kNeighbours});
            expiring_set_ = router->provide("b", {kReceiver, kNeighbours + 1});
        }
    }

    std::array<CapabilityRouter*, 2> both() { return {&fast, &staged}; }

    void receive(std::uint16_t ingress, const std::vector<Arrival>& burst) {
        for (CapabilityRouter* router : both()) {
            for (const Arrival& arrival : burst) {
                rte_mbuf* const frame = router->make(arrival.bytes, arrival.cuts);
                ASSERT_NE(frame, nullptr);
                frame->ol_flags |= arrival.flags;
                ASSERT_TRUE(router->arrive(ingress, frame));
            }
            router->turn();
        }
    }

    // An agent moves to another host, comes, goes or stops.
    void change_agent(Draw& draw) {
        const std::uint32_t number = kNeighbours + draw.below(30);
        routing::FibEntry entry = edge_agent(number);
        entry.endpoint.mac = mac(static_cast<std::uint8_t>(100 + draw.below(3)));
        entry.endpoint.port = draw.of({kEdge, kEdge, kEdge, kEdge, kIpv4Only, kTagged, kFabric});
        entry.state = draw.one_in(8) ? routing::AgentState::stopped : routing::AgentState::running;
        entry.endpoint.at_own_address = draw.odd(8);
        const bool gone = draw.one_in(6);
        for (CapabilityRouter* router : both()) {
            if (!gone) {
                EXPECT_TRUE(router->fib().set(entry, 0));
            } else if (router->fib().find(entry.agent) != nullptr) {
                router->fib().remove(entry.agent);
            }
            router->fib().reclaim();
        }
    }

    // Other routers no longer confirm that "b" has providers.
    void let_expire(std::uint32_t fresh_until_ms) {
        for (CapabilityRouter* router : both()) {
            router->lead("b", expiring_set_, fresh_until_ms);
        }
    }

    void expect_alike(bool empty_wires) {
        for (std::uint16_t port = 0; port < kPortCount && empty_wires; ++port) {
            EXPECT_EQ(fast.leave(port), staged.leave(port)) << "port " << port;
        }
        EXPECT_EQ(punted(fast.worker()), punted(staged.worker()));
        EXPECT_EQ(reported(fast.worker()), reported(staged.worker()));
        const std::vector<std::uint64_t> of_fast = counts(fast.worker());
        const std::vector<std::uint64_t> of_staged = counts(staged.worker());
        for (std::size_t i = 0; i < of_fast.size(); ++i) {
            EXPECT_EQ(of_fast[i], of_staged[i]) << "counter " << i << " of " << of_fast.size();
        }
        EXPECT_EQ(fast.broken_law(), "");
    }

    CapabilityRouter fast{options(true)};
    CapabilityRouter staged{options(false)};

  private:
    std::uint32_t expiring_set_ = 0;
};

}  // namespace

TEST(fast_path, gives_what_the_stages_give) {
    if (!has_fast_path()) {
        GTEST_SKIP() << "this CPU has no AVX2 or no AES instructions";
    }
    TwoRouters routers;
    for (std::uint32_t round = 0; round < kRounds && !HasFailure(); ++round) {
        SCOPED_TRACE("round " + std::to_string(round));
        Draw draw(round);
        ForwardingState state = any_state(draw);
        if (round % 4 == 0) {  // a trace takes the first frames from the fast path
            state.recordings.push_back(std::make_shared<Recording>(
                RecordingOptions{.count = 1 + round % 7, .slots = 8, .through_stages = true}));
        }
        const bool router_out = draw.odd(4);
        const std::uint32_t now_ms = 1 + round * 7;
        for (CapabilityRouter* router : routers.both()) {
            router->set_ms(now_ms);
            router->publish(state);
            state.recordings.clear();  // only the first router has the trace
            router->fib().routers().set_out(kRouterNumber, router_out);
        }
        if (draw.one_in(3)) {
            routers.change_agent(draw);
        }
        if (draw.one_in(8)) {
            routers.let_expire(draw.one_in(3) ? 0 : now_ms + draw.below(100));
        }
        const std::uint16_t ingress = draw.of({kEdge, kEdge, kEdge, kFabric, kIpv4Only, kTagged});
        std::vector<Arrival> burst(1 + draw.below(draw.one_in(3) ? 4 : kBurstMax));
        std::uint32_t sender = kSender;
        for (Arrival& arrival : burst) {
            sender = draw.one_in(4) ? kNeighbours + draw.below(30) : sender;
            sender = draw.odd(4) ? any_agent(draw) : sender;
            arrival = any_arrival(draw,
                                  ingress,
                                  routers.fast.fib().find(agent(sender)),
                                  static_cast<std::size_t>(&arrival - burst.data()));
        }
        routers.receive(ingress, burst);
        routers.expect_alike(round / 16 % 3 != 0);  // else nobody takes what was sent
    }
    // One burst in 16 is timed; these count its frames.
    const auto staged_frames = [](CapabilityRouter& router) {
        const auto parse = static_cast<std::size_t>(Stage::parse);
        return router.worker().counters().stage[parse].frames.read();
    };
    EXPECT_LT(staged_frames(routers.fast), staged_frames(routers.staged) * 8 / 10);
    for (CapabilityRouter* router : routers.both()) {
        for (std::uint16_t port = 0; port < kPortCount; ++port) {
            do {
                router->discard(port);
            } while (router->turn() != 0);
        }
        EXPECT_EQ(router->in_use(), 0U);
    }
}
