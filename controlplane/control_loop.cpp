// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/control_loop.h"

#include <rte_mbuf.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>
#include <utility>

#include "controlplane/core/punted_frame.h"
#include "controlplane/forwarding_state_builder.h"
#include "controlplane/process/log.h"
#include "routing/capability/capability_name.h"
#include "routing/frame/frame.h"

namespace posthaste::controlplane {

namespace {

using dataplane::InjectKind;
using dataplane::PuntClass;
using dataplane::Punted;
using routing::Drop;

constexpr unsigned kPuntsPerClassAndCycle = 64;
constexpr std::size_t kLeaseChecksPerCycle = 4'096;
constexpr std::size_t kRevivalChecksPerCycle = 64;

std::string place_text(const routing::Endpoint& endpoint) {
    return endpoint.ip.to_text() + " (" + endpoint.mac.to_text() + ")";
}

}  // namespace

bool ControlLoop::do_work(std::uint64_t now_ms) {
    router_.builder.collect();
    router_.forwarding_stale |= router_.policies.turn();
    router_.forwarding_stale |= router_.tracing.turn();
    const bool more_claims = serve_cluster(now_ms);
    publish(now_ms);  // changes that operators and the builder have made since the last cycle
    note_refusal();
    serve_tried_registrations(now_ms);
    const unsigned served = serve_punts(now_ms);
    router_.neighbours->advance(now_ms);
    expire_leases(now_ms);
    drive_ports(now_ms);
    test_paths(now_ms);
    serve_shared_addresses(now_ms);
    publish(now_ms);
    serve_contests(now_ms);
    serve_store(now_ms);
    router_.patterns->turn(now_ms);
    router_.fib_maintenance->turn(now_ms);
    settle_waits(now_ms);
    router_.fib->reclaim();
    router_.forwarding->reclaim();
    return served > 0 || more_claims;
}

bool ControlLoop::is_work_pending() const {
    return router_.forwarding_stale || router_.fib_writer->is_behind() ||
           router_.tracing.is_active() || !waiting_frames_.empty() ||
           router_.pending_acks.size() > 0 || router_.route_waits.size() > 0 ||
           router_.builder.pending() > 0 || router_.ownership->contests() > 0 ||
           router_.capabilities->index().next_due_ms().has_value() ||
           router_.patterns->directory().next_due_ms().has_value();
}

// Publishes next hops before the routes that use them. A lcore may see a ForwardingState newer
// than its Fib, but never an older one without the slot.
void ControlLoop::publish(std::uint64_t now_ms) {
    serve_neighbour_output(now_ms);
    publish_forwarding_state();
    if (!router_.forwarding_stale) {
        apply_changes(now_ms);
    }
}

unsigned ControlLoop::serve_punts(std::uint64_t now_ms) {
    unsigned served = 0;
    std::array<Punted, kPuntsPerClassAndCycle> batch;
    for (unsigned c = 0; c < dataplane::kPuntClassCount; ++c) {
        for (std::size_t w = 0; w < router_.workers.size(); ++w) {
            const unsigned count = router_.workers[w]->punts(static_cast<PuntClass>(c)).pop(batch);
            for (unsigned i = 0; i < count; ++i) {
                serve(static_cast<unsigned>(w), batch[i], now_ms);
            }
            served += count;
        }
    }
    return served;
}

void ControlLoop::serve(unsigned worker, const Punted& punted, std::uint64_t now_ms) {
    ++router_.counters.port[punted.ingress].punted;
    if (punted.why != PuntClass::hold && rte_pktmbuf_linearize(punted.frame) != 0) {
        drop(punted.frame, punted.ingress, Drop::segmented);
        return;
    }
    switch (punted.why) {
        case PuntClass::path_reply:
            serve_path_reply(punted, now_ms);
            return;
        case PuntClass::neighbour:
            serve_neighbour(punted, now_ms);
            return;
        case PuntClass::registration:
            serve_registration(worker, punted, now_ms);
            return;
        case PuntClass::capability:
            serve_capability(worker, punted, now_ms);
            return;
        default:
            serve_hold(worker, punted, now_ms);
    }
}

void ControlLoop::serve_neighbour(const Punted& punted, std::uint64_t now_ms) {
    const auto frame = first_segment(punted.frame);
    const Drop why = is_vrrp(frame)
                         ? router_.shared_addresses.receive(punted.ingress, frame, now_ms)
                         : router_.neighbours->receive(punted.ingress, frame, now_ms);
    if (why != Drop::none) {
        drop(punted.frame, punted.ingress, why);
        return;
    }
    ++router_.counters.port[punted.ingress].consumed;
    rte_pktmbuf_free(punted.frame);
}

void ControlLoop::serve_registration(unsigned worker, const Punted& punted, std::uint64_t now_ms) {
    const dataplane::PortView& port = router_.forwarding->read().ports[punted.ingress];
    std::vector<std::uint8_t> request;  // for traces and captures: the answer overwrites the frame
    if (!router_.forwarding->read().recordings.empty()) {
        const auto bytes = first_segment(punted.frame);
        request.assign(bytes.begin(), bytes.end());
    }
    const ControlOutcome outcome =
        router_.registrar->receive(punted.ingress, port, first_segment(punted.frame), now_ms);
    note_registered(outcome, now_ms);
    if (outcome.drop == Drop::none) {
        ++router_.counters.port[punted.ingress].consumed;
    } else {
        note_drop({request}, punted.ingress, outcome.drop);
    }
    const auto answer =
        first_segment(punted.frame)
            .first(std::min(outcome.answer_bytes, first_segment(punted.frame).size()));
    const bool held = hold_answer(worker, punted.ingress, answer, outcome, now_ms);
    send_answer(worker, punted.frame, punted.ingress, held ? 0 : outcome.answer_bytes);
}

void ControlLoop::serve_tried_registrations(std::uint64_t now_ms) {
    for (KeptRequest& kept : router_.patterns->take_tried()) {
        const dataplane::PortView& port = router_.forwarding->read().ports[kept.ingress];
        answer_copy(
            kept.ingress, kept.frame, router_.registrar->receive_kept(kept, port, now_ms), now_ms);
    }
}

// For the copy of a request whose frame was consumed on arrival. Its answer is a new frame.
void ControlLoop::answer_copy(std::uint16_t port,
                              std::span<const std::uint8_t> frame,
                              const ControlOutcome& outcome,
                              std::uint64_t now_ms) {
    note_registered(outcome, now_ms);
    const auto answer = frame.first(outcome.answer_bytes);
    if (!answer.empty() && !hold_answer(0, port, answer, outcome, now_ms)) {
        originate(port, answer);
    }
}

void ControlLoop::note_registered(const ControlOutcome& outcome, std::uint64_t now_ms) {
    if (outcome.agent.is_nil()) {
        return;
    }
    if (router_.cluster_routes != nullptr) {
        router_.cluster_routes->registered(outcome.agent);
    }
    if (outcome.registered.has_value()) {
        const routing::Endpoint& endpoint = *outcome.registered;
        router_.neighbours->learn(endpoint.port, endpoint.ip, endpoint.mac, now_ms);
        if (outcome.moved_from.has_value()) {
            log_at(LogLevel::notice,
                   "moved",
                   "agent " + outcome.agent.to_text() + " moved from " +
                       place_text(*outcome.moved_from) + " to " + place_text(endpoint));
        }
    }
    // Apply the changes before the acknowledgement leaves. An agent may send as soon as it is
    // registered, and must receive nothing after it has deregistered.
    apply_changes(now_ms);
    note_load(outcome);
}

// The header of a punted message. Also stores the worker in the mbuf. Null: the header is
// invalid, and the frame was dropped.
const routing::WireHeader* ControlLoop::message_of(unsigned worker,
                                                   const Punted& punted,
                                                   routing::FrameView& view) {
    const dataplane::PortView& port = router_.forwarding->read().ports[punted.ingress];
    const routing::WireHeader* const header = header_of(punted.frame, port.rules, view);
    if (header == nullptr) {
        drop(punted.frame, punted.ingress, Drop::bad_length);
        return nullptr;
    }
    note_worker(punted.frame, worker);
    return header;
}

// Serves the first frame to an unknown capability name. The result of the patterns goes into the
// index, and the frame returns to the lcore for a second lookup. The same happens if an agent
// offers the name by now. A frame is punted for this only once.
void ControlLoop::serve_capability(unsigned worker, const Punted& punted, std::uint64_t now_ms) {
    routing::FrameView view;
    const routing::WireHeader* const header = message_of(worker, punted, view);
    if (header == nullptr) {
        return;
    }
    std::string_view name = capability_name_in(first_segment(punted.frame), view);
    if (name.empty()) {
        name = router_.policies.redirect_name(header->destination);
    }
    if (name.empty()) {
        router_.patterns->note_nameless();
        drop_answered(punted.frame, punted.ingress, Drop::unknown_capability, now_ms);
        return;
    }
    if (!routing::is_capability_name(name) || routing::capability_id(name) != header->destination) {
        drop_answered(punted.frame, punted.ingress, Drop::bad_name, now_ms);
        return;
    }
    const auto version = static_cast<std::uint32_t>(router_.rib.version());
    const auto answer = router_.patterns->answer(header->destination, name, now_ms, version);
    if (answer != Patterns::Answer::matched && answer != Patterns::Answer::offered) {
        drop_answered(punted.frame, punted.ingress, Drop::unknown_capability, now_ms);
        return;
    }
    HeldFrame held;
    held.handle = reinterpret_cast<std::uintptr_t>(punted.frame);
    held.ingress = punted.ingress;
    held.held_at_ms = now_ms;
    resubmit(held, now_ms);
}

// Stores the load that an agent reports when it registers.
void ControlLoop::note_load(const ControlOutcome& outcome) {
    const routing::FibEntry* const entry =
        outcome.load.has_value() ? router_.fib->find(outcome.agent) : nullptr;
    if (entry != nullptr) {
        router_.fib->loads().set(entry->agent_slot, *outcome.load);
    }
}

void ControlLoop::set_unreachable(const routing::Endpoint& endpoint, std::uint64_t now_ms) {
    if (router_.draining) {
        return;  // agents leave for other routers, and some close their sockets here
    }
    const std::size_t agents = router_.rib.set_unreachable(endpoint, now_ms, router_.last_heard());
    if (agents > 0) {
        log_at(LogLevel::info,
               "unreachable",
               std::to_string(agents) + " agents at " + endpoint.ip.to_text() + " port " +
                   std::to_string(endpoint.udp_port) +
                   " are disabled until they send again: ICMP port unreachable");
    }
}

void ControlLoop::expire_leases(std::uint64_t now_ms) {
    if (router_.rib.revive(now_ms, router_.last_heard(), kRevivalChecksPerCycle) > 0) {
        log_at(LogLevel::info, "unreachable", "unreachable agents send again");
    }
    const auto deadline = router_.rib.next_deadline_ms();
    if (!deadline.has_value() || *deadline > now_ms) {
        return;
    }
    const std::size_t gone = router_.rib.expire(now_ms, router_.last_heard(), kLeaseChecksPerCycle);
    if (gone > 0) {
        log_at(LogLevel::info, "lease", std::to_string(gone) + " agents removed: lease expired");
    }
    const std::size_t ended = router_.rib.expire_routes(now_ms, kLeaseChecksPerCycle);
    if (ended > 0) {
        log_at(LogLevel::info, "route", std::to_string(ended) + " routes removed: expired");
    }
}

void ControlLoop::serve_neighbour_output(std::uint64_t now_ms) {
    NeighbourOutput output = router_.neighbours->take_output();
    for (const NeighbourOutput::Frame& frame : output.frames) {
        originate(frame.port, frame.bytes);
    }
    for (const DroppedFrame& dropped : output.dropped) {
        held_.remove(dropped.frame.ingress);
        drop_answered(mbuf_of(dropped.frame), dropped.frame.ingress, dropped.why, now_ms);
    }
    for (const NeighbourOutput::Conflict& conflict : output.conflicts) {
        log_at(LogLevel::warning,
               "conflict",
               "port " + router_.config.ports[conflict.port].name + ": another host (" +
                   conflict.other.to_text() + ") also has the address " + conflict.ip.to_text() +
                   "; change one of them");
    }
    for (const routing::Endpoint& endpoint : output.unreachable) {
        set_unreachable(endpoint, now_ms);
    }
    for (const auto& [port, ip] : output.answered) {
        router_.ownership->note_host(port, ip);
    }
    router_.forwarding_stale |= output.adjacencies_changed;
    for (const HeldFrame& held : output.resubmit) {
        held_.remove(held.ingress);
    }
    waiting_frames_.insert(waiting_frames_.end(), output.resubmit.begin(), output.resubmit.end());
    if (waiting_frames_.empty()) {
        return;
    }
    publish_forwarding_state();
    if (!router_.forwarding_stale) {
        for (const HeldFrame& held : std::exchange(waiting_frames_, {})) {
            resubmit(held, now_ms);
        }
    }
}

void ControlLoop::publish_forwarding_state() {
    if (!router_.forwarding_stale) {
        return;
    }
    std::unique_ptr<const dataplane::ForwardingState> next = build_forwarding_state(router_);
    if (router_.forwarding->publish(next)) {
        ++router_.forwarding_version;
        router_.forwarding_stale = false;
        router_.tracing.note_published();
    }
}

}  // namespace posthaste::controlplane
