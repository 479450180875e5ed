// SPDX-License-Identifier: BSD-3-Clause
// ControlLoop: frames that wait for a route, return to the lcores or are dropped.
#include <rte_mbuf.h>

#include <array>
#include <cstring>
#include <utility>

#include "controlplane/control_loop.h"
#include "controlplane/core/punted_frame.h"
#include "dataplane/trace/burst_tracer.h"
#include "routing/frame/frame.h"

namespace posthaste::controlplane {

using dataplane::InjectKind;
using dataplane::PuntClass;
using dataplane::Punted;
using routing::Drop;

bool ControlLoop::inject(unsigned worker,
                         rte_mbuf* frame,
                         std::uint16_t port,
                         dataplane::InjectKind kind) {
    dataplane::Injected injected;
    injected.frame = frame;
    injected.port = port;
    injected.kind = kind;
    dataplane::Worker& to = *router_.workers[worker];
    const bool taken = to.inject().push(injected);
    to.wake();
    return taken;
}

bool ControlLoop::try_originate(unsigned worker,
                                std::uint16_t port,
                                std::span<const std::uint8_t> bytes) {
    rte_mbuf* frame = rte_pktmbuf_alloc(router_.control_pool.get());
    char* room = frame == nullptr
                     ? nullptr
                     : rte_pktmbuf_append(frame, static_cast<std::uint16_t>(bytes.size()));
    if (room != nullptr) {
        std::memcpy(room, bytes.data(), bytes.size());
        if (inject(worker, frame, port, InjectKind::transmit)) {
            ++router_.counters.port[port].originated;
            return true;
        }
    }
    rte_pktmbuf_free(frame);
    return false;
}

void ControlLoop::originate(std::uint16_t port, std::span<const std::uint8_t> bytes) {
    if (!try_originate(0, port, bytes)) {
        ++router_.counters.port[port].originate_failed;
    }
}

void ControlLoop::send_answer(unsigned worker,
                              rte_mbuf* frame,
                              std::uint16_t port,
                              std::size_t bytes) {
    if (bytes > 0) {
        keep_first_segment(frame, bytes);
        if (inject(worker, frame, port, InjectKind::transmit)) {
            ++router_.counters.port[port].originated;
            return;
        }
        ++router_.counters.port[port].originate_failed;
    }
    rte_pktmbuf_free(frame);
}

void ControlLoop::note_drop(const dataplane::FrameSegments& frame,
                            std::uint16_t ingress,
                            Drop why) {
    ControlPortCounters& counters = router_.counters.port[ingress];
    ++counters.dropped;
    ++counters.drops[static_cast<std::size_t>(why)];
    dataplane::record_frame(router_.forwarding->read(),
                            router_.config.dataplane.workers,
                            frame,
                            {.port = ingress, .reason = why},
                            static_cast<std::uint32_t>(router_.now_ms()));
}

void ControlLoop::drop(rte_mbuf* frame, std::uint16_t ingress, Drop why) {
    note_drop(dataplane::FrameSegments::of(*frame), ingress, why);
    rte_pktmbuf_free(frame);
}

void ControlLoop::drop_answered(rte_mbuf* frame,
                                std::uint16_t ingress,
                                Drop why,
                                std::uint64_t now_ms) {
    note_drop(dataplane::FrameSegments::of(*frame), ingress, why);
    const dataplane::PortView& port = router_.forwarding->read().ports[ingress];
    const std::size_t bytes = router_.registrar->answer_dropped(
        ingress, port, first_segment(frame), rte_pktmbuf_pkt_len(frame), why, now_ms);
    send_answer(worker_of(frame), frame, ingress, bytes);
}

void ControlLoop::resubmit(const HeldFrame& held, std::uint64_t now_ms) {
    rte_mbuf* frame = mbuf_of(held);
    const dataplane::PortView& port = router_.forwarding->read().ports[held.ingress];
    routing::FrameView view;
    routing::WireHeader* header = header_of(frame, port.rules, view);
    if (header == nullptr || !shorten_lifetime(frame, view, *header, now_ms - held.held_at_ms)) {
        drop_answered(frame, held.ingress, Drop::lifetime, now_ms);
        return;
    }
    if (!inject(worker_of(frame), frame, held.ingress, InjectKind::resubmit)) {
        drop_answered(frame, held.ingress, Drop::hold_full, now_ms);
        return;
    }
    ++router_.counters.port[held.ingress].resubmitted;
}

void ControlLoop::drop_everything() {
    std::array<Punted, 64> batch;
    for (const auto& worker : router_.workers) {
        for (unsigned c = 0; c < dataplane::kPuntClassCount; ++c) {
            while (const unsigned count = worker->punts(static_cast<PuntClass>(c)).pop(batch)) {
                for (unsigned i = 0; i < count; ++i) {
                    ++router_.counters.port[batch[i].ingress].punted;
                    drop(batch[i].frame, batch[i].ingress, Drop::draining);
                }
            }
        }
    }
    router_.pending_acks.give_up_all();
    router_.neighbours->drop_held(Drop::draining);
    const NeighbourOutput output = router_.neighbours->take_output();
    for (const DroppedFrame& dropped : output.dropped) {
        drop(mbuf_of(dropped.frame), dropped.frame.ingress, dropped.why);
    }
    for (const HeldFrame& held : std::exchange(waiting_frames_, {})) {
        drop(mbuf_of(held), held.ingress, Drop::draining);
    }
    for (const HeldFrame& held : output.resubmit) {
        drop(mbuf_of(held), held.ingress, Drop::draining);
    }
    for (const HeldFrame& held : router_.route_waits.take_all()) {
        drop(mbuf_of(held), held.ingress, Drop::draining);
    }
}

// Holds a frame whose next hop has no MAC address yet, or whose agent is unknown here.
void ControlLoop::serve_hold(unsigned worker, const Punted& punted, std::uint64_t now_ms) {
    routing::FrameView view;
    const routing::WireHeader* const header = message_of(worker, punted, view);
    if (header == nullptr) {
        return;
    }
    HeldFrame held;
    held.handle = reinterpret_cast<std::uintptr_t>(punted.frame);
    held.ingress = punted.ingress;
    held.adjacency = punted.adjacency;
    held.lifetime_ms = header->lifetime_ms;
    held.held_at_ms = now_ms;
    Drop why = Drop::hold_full;
    if (punted.adjacency == routing::kNoAdjacency) {
        why = hold_for_route(header->destination, held, now_ms);
    } else if (has_room_to_hold(held.ingress)) {
        why = router_.neighbours->hold(held, now_ms);
        held_.add(held.ingress, why == Drop::none ? 1 : 0);
    }
    if (why != Drop::none) {
        drop_answered(punted.frame, punted.ingress, why, now_ms);
    }
}

bool ControlLoop::has_room_to_hold(std::uint16_t ingress) {
    const Config& config = router_.config;
    held_.set_limits({.places = config.neighbours.held_max,
                      .users = static_cast<unsigned>(config.ports.size()),
                      .reserve_percent = config.agents.reserve_percent});
    return held_.may_add(ingress, 1, router_.neighbours->held_count() + router_.route_waits.size());
}

Drop ControlLoop::hold_for_route(const routing::AgentId& agent,
                                 const HeldFrame& frame,
                                 std::uint64_t now_ms) {
    const RouteWaits::Answer answer = router_.fib_maintenance->find(agent, frame.ingress, now_ms);
    // Without one, the worker drops the frame and remembers that no router has the agent.
    if (answer == RouteWaits::Answer::known ||
        router_.fib_maintenance->discovery().is_nowhere(agent)) {
        resubmit(frame, now_ms);
        return Drop::none;
    }
    const bool held = answer == RouteWaits::Answer::awaited && has_room_to_hold(frame.ingress) &&
                      router_.route_waits.hold(agent, frame);
    held_.add(frame.ingress, held ? 1 : 0);
    return held ? Drop::none : Drop::unknown_agent;
}

void ControlLoop::settle_waits(std::uint64_t now_ms) {
    if (router_.route_waits.size() == 0) {
        return;
    }
    const auto answer = [&](const routing::AgentId& agent) {
        return router_.fib_maintenance->answer(agent, now_ms);
    };
    const RouteWaits::Settled settled = router_.route_waits.take_settled(answer, now_ms);
    for (const HeldFrame& held : settled.answered) {
        held_.remove(held.ingress);
        resubmit(held, now_ms);
    }
    for (const HeldFrame& held : settled.late) {
        held_.remove(held.ingress);
        drop_answered(mbuf_of(held), held.ingress, Drop::unknown_agent, now_ms);
    }
}

}  // namespace posthaste::controlplane
