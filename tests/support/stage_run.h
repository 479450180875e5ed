// SPDX-License-Identifier: BSD-3-Clause
// Runs the stages over fake frames, without EAL: a std::map stands in for the Fib.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "dataplane/overload/shed.h"
#include "dataplane/stages/account_and_free.h"
#include "dataplane/stages/answer.h"
#include "dataplane/stages/ask_routers.h"
#include "dataplane/stages/detours.h"
#include "dataplane/stages/misrouted.h"
#include "dataplane/stages/parse.h"
#include "dataplane/stages/path_tests.h"
#include "dataplane/stages/punt.h"
#include "dataplane/stages/receive.h"
#include "dataplane/stages/resolve.h"
#include "dataplane/stages/rewrite.h"
#include "dataplane/stages/source_check.h"
#include "dataplane/stages/transmit.h"
#include "tests/support/fake_mbuf.h"
#include "tests/support/small_world.h"

namespace posthaste::test {

inline std::string punted_as(dataplane::PuntClass of) {
    return "punted as " + std::to_string(static_cast<unsigned>(of));
}

inline dataplane::PuntRing& ring_of(dataplane::PuntRings& rings, dataplane::PuntClass of) {
    return rings[static_cast<unsigned>(of)];
}

class StageRun {
  public:
    dataplane::ForwardingState forwarding = small_world();
    bool overloaded = false;  // all that may be shed is surplus
    bool with_hops = true;    // false: all is asked of the Fib's entries
    routing::FairRate errors{1000};
    std::vector<dataplane::TxBacklog> tx;
    dataplane::PuntRings punts;
    dataplane::Burst burst{};
    std::map<routing::AgentId, routing::FibEntry> routes;

    explicit StageRun(unsigned punt_ring = 64) : punts(dataplane::make_punt_rings(punt_ring)) {
        for (const routing::FibEntry& entry : small_world_routes()) {
            routes[entry.agent] = entry;
        }
        for (unsigned port = 0; port < kPortCount; ++port) {
            tx.emplace_back(64);
        }
    }

    routing::RouterMask routers;
    routing::LookupCounters lookups;
    dataplane::MisroutedReports reports;
    dataplane::SpscRing<dataplane::Misrouted> misrouted{63};
    routing::NegativeCache negatives{2'000};
    dataplane::SpscRing<routing::AgentId> wanted{63};
    std::uint32_t now_ms = 1;
    dataplane::Origin origin = dataplane::Origin::received;

    // All stages but the two that need a Fib; gives whether lanes were conserved after each.
    bool run(std::vector<FakeFrame>& frames, std::uint16_t ingress) {
        std::vector<rte_mbuf*> mbufs;
        for (FakeFrame& frame : frames) {
            mbufs.push_back(frame.mbuf());
        }
        forwarding.prepare();  // tests change its ports
        const dataplane::PortView& port = forwarding.ports[ingress];
        bool sound = true;
        begin(burst, ingress, now_ms);
        burst.origin = origin;
        take(burst, mbufs);
        sound &= conserved(burst);
        if (overloaded) {
            shed_all(port);
        }
        sound &= conserved(burst);
        dataplane::parse(burst, port);
        sound &= conserved(burst);
        answer_path_tests(burst, tx);
        pass_detours(burst, forwarding, routers, tx);
        sound &= conserved(burst);
        look_up();
        source_check(burst, forwarding);
        sound &= conserved(burst);
        resolve(burst, forwarding, routers, negatives, lookups, tx);
        report_misrouted(burst, reports, misrouted, lookups);
        ask_routers(burst, negatives, wanted, lookups);
        sound &= conserved(burst);
        rewrite(burst, forwarding);
        sound &= conserved(burst) && !burst.live.any();
        punt(burst, punts);
        sound &= conserved(burst);
        answer(burst, forwarding, nullptr, errors, tx[ingress]);
        sound &= conserved(burst);
        transmit(burst, tx);
        return sound && conserved(burst) && !burst.finished.any();
    }

    bool run(FakeFrame frame, std::uint16_t ingress) {
        kept_.clear();
        kept_.push_back(std::move(frame));
        return run(kept_, ingress);
    }

    // What became of lane 0: "sent to 2", "dropped", "punted", ...
    [[nodiscard]] std::string outcome() const {
        if (burst.sent.has(0)) {
            return "sent to " + std::to_string(burst.egress[0]);
        }
        if (burst.punted.has(0)) {
            return punted_as(burst.punt_class[0]);
        }
        return std::string(name_of(burst.reason[0])) + (burst.answered.has(0) ? ", answered" : "");
    }

    // The only frame in the backlogs.
    [[nodiscard]] FrameBytes only_frame() {
        FrameBytes bytes;
        for (dataplane::TxBacklog& backlog : tx) {
            for (const rte_mbuf* frame : backlog.front()) {
                if (!bytes.empty()) {
                    return {};
                }
                bytes = bytes_of_chain(frame);
            }
        }
        return bytes;
    }

  private:
    void shed_all(const dataplane::PortView& port) {
        dataplane::LaneMask kept;
        for (const unsigned lane : burst.live) {
            if (dataplane::shed_class_of(*burst.frame[lane]) == dataplane::ShedClass::kept) {
                kept.set(lane);
            }
        }
        burst.live = burst.live - kept;
        shed(burst, port, errors);
        burst.live = kept;
    }

    const routing::FibEntry* find(const routing::AgentId& id) const {
        const auto found = routes.find(id);
        return found == routes.end() ? nullptr : &found->second;
    }

    routing::NextHop hop_to(const routing::FibEntry* entry) const {
        return entry == nullptr || !with_hops ? routing::NextHop::not_inlined()
                                              : routing::NextHop::of(*entry);
    }

    void look_up() {
        for (const unsigned lane : burst.live) {
            const auto* const bytes = rte_pktmbuf_mtod(burst.frame[lane], const std::uint8_t*);
            const routing::WireHeader& header = header_of(bytes, burst.view[lane]);
            burst.src_route[lane] = find(header.source);
            burst.src_nexthop[lane] = hop_to(burst.src_route[lane]);
            burst.aim(lane, find(header.destination));
            burst.dst_nexthop[lane] = hop_to(burst.dst_route[lane]);
        }
    }

    std::vector<FakeFrame> kept_;
};

}  // namespace posthaste::test
