// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/stray_module.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>

#include "controlplane/agents/sender_endpoint.h"
#include "controlplane/core/punted_frame.h"
#include "dataplane/stages/rewrite.h"
#include "routing/frame/answer_flags.h"
#include "routing/frame/own_frame.h"

namespace posthaste::controlplane {

using routing::ErrorCode;

namespace {

// Released clients end at the first two texts, and at the code superseded.
std::pair<ErrorCode, std::string_view> error_for(StrayVerdict verdict) {
    switch (verdict) {
        case StrayVerdict::taken_here:
            return {ErrorCode::unauthorised,
                    "another host has registered this id, or another process"};
        case StrayVerdict::taken_elsewhere:
            return {ErrorCode::superseded, "registered at another router by another process"};
        case StrayVerdict::not_known_yet:
            return {ErrorCode::rate_limited, "the holder of this id is being probed: try again"};
        default:
            return {ErrorCode::unauthorised, "unregistered on this path: register again"};
    }
}

}  // namespace

StrayModule::StrayModule(const Parts& parts)
    : parts_(parts),
      strays_(parts.config,
              parts.ownership,
              {parts.tables.last_heard(),
               [this](const routing::Endpoint& agent) { return is_served(agent); }}) {
    parts.neighbours.on_answer(
        [this](std::uint16_t port, const routing::IpAddress& ip) { strays_.note_host(port, ip); });
    parts.io.receive(dataplane::PuntClass::registration,
                     [this](unsigned, const dataplane::Punted& punted, std::uint64_t now_ms) {
                         return serve(punted, now_ms);
                     });
}

bool StrayModule::poll(Phase /*phase*/, std::uint64_t now_ms) {
    StrayOutput output = strays_.turn(now_ms);
    for (const routing::Endpoint& holder : output.probes) {
        send_probe(holder);
    }
    for (auto& [heartbeat, verdict] : output.decided) {
        answer(heartbeat, verdict, now_ms);
    }
    return false;
}

// The frame counts as dropped on arrival. Its answer is a new frame.
bool StrayModule::serve(const dataplane::Punted& punted, std::uint64_t now_ms) {
    const dataplane::PortView& port = parts_.publisher.state().ports[punted.ingress];
    routing::FrameView view;
    const routing::WireHeader* const header = header_of(punted.frame, port.rules, view);
    if (header == nullptr || view.kind != routing::FrameKind::heartbeat) {
        return false;
    }
    const auto frame = first_segment(punted.frame);
    const auto from = sender_endpoint(punted.ingress, port, frame, view);
    if (!from || routing::frame_end(view) > frame.size()) {
        parts_.io.finish(punted, routing::Drop::source_spoofed);
        return true;
    }
    StrayHeartbeat heartbeat{
        header->source, *from, header->conversation, {frame.begin(), frame.end()}};
    parts_.io.finish(punted, drop_reason(heartbeat));
    if (const auto verdict = strays_.judge(heartbeat, now_ms)) {
        answer(heartbeat, *verdict, now_ms);
    }
    return true;
}

routing::Drop StrayModule::drop_reason(const StrayHeartbeat& heartbeat) const {
    const routing::AgentRecord* const here = parts_.ownership.holders_of(heartbeat.agent).here;
    if (here == nullptr) {
        return routing::Drop::source_moved;
    }
    return routing::same_host(here->registration.endpoint, heartbeat.from)
               ? routing::Drop::bad_tag
               : routing::Drop::source_spoofed;
}

void StrayModule::answer(StrayHeartbeat& heartbeat, StrayVerdict verdict, std::uint64_t now_ms) {
    const std::uint16_t ingress = heartbeat.from.port;
    const std::span frame(heartbeat.frame);
    routing::FrameView view;
    // This fails if the shared address has gone to another router meanwhile.
    const auto parsed = routing::parse_frame(frame,
                                             static_cast<std::uint32_t>(frame.size()),
                                             parts_.publisher.state().ports[ingress].rules,
                                             routing::ChecksumHint::good,
                                             view);
    if (parsed.drop != routing::Drop::none ||
        !parts_.registrar.may_send_error(ingress, frame, view, now_ms)) {
        return;
    }
    const auto [code, text] = error_for(verdict);
    const bool is_taken =
        verdict == StrayVerdict::taken_here || verdict == StrayVerdict::taken_elsewhere;
    const auto age_ms = is_taken && heartbeat.holder_age_ms != 0
                            ? std::optional(heartbeat.holder_age_ms)
                            : std::nullopt;
    const std::size_t bytes = routing::answer_in_place(
        frame,
        view,
        routing::Type::error,
        code,
        error_with_time(code, text, routing::Tlv::age_ms, age_ms, answer_room(view)),
        is_taken ? routing::answer_flag::taken : 0);
    parts_.io.originate(ingress, frame.first(bytes));
}

void StrayModule::send_probe(const routing::Endpoint& holder) {
    const dataplane::PortView& port = parts_.publisher.state().ports[holder.port];
    parts_.neighbours.neighbours().ask_host(holder.port, holder.ip, &holder.mac);
    if (const auto hop = dataplane::hop_to_agent(port, holder); hop && port.up) {
        parts_.io.originate(holder.port, routing::write_empty_datagram(*hop));
    }
}

bool StrayModule::is_served(const routing::Endpoint& agent) const {
    const routing::PortRules& rules = parts_.publisher.state().ports[agent.port].rules;
    const routing::IpAddress* const used = rules.source_address(agent.ip.family, agent.source);
    return used == nullptr || *used != rules.shared_address(agent.ip.family) ||
           !rules.virtual_mac(agent.ip.family).is_zero();
}

}  // namespace posthaste::controlplane
