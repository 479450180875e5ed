// SPDX-License-Identifier: BSD-3-Clause
// ControlLoop: probes the holders of contested ids, and serves the requests that waited for that.
#include "controlplane/control_loop.h"
#include "controlplane/process/log.h"
#include "dataplane/stages/rewrite.h"
#include "routing/frame/own_frame.h"

namespace posthaste::controlplane {

void ControlLoop::serve_contests(std::uint64_t now_ms) {
    if (router_.cluster != nullptr) {
        for (const auto& message : router_.cluster->routes().take_holder_messages()) {
            router_.ownership->take(message, now_ms);
        }
    }
    OwnershipOutput output = router_.ownership->turn(now_ms);
    for (const OwnershipOutput::Probe& probe : output.probes) {
        send_probe(probe);
    }
    for (OwnershipOutput::Request& request : output.decided) {
        const dataplane::PortView& port = router_.forwarding->read().ports[request.port];
        answer_copy(request.port,
                    request.frame,
                    router_.registrar->receive(request.port, port, request.frame, now_ms),
                    now_ms);
    }
    for (const IdConflict& conflict : output.conflicts) {
        log_at(LogLevel::warning,
               "id conflict",
               "agent " + conflict.agent.to_text() + ": " + conflict.text +
                   ", which was refused; give a copied agent its own id, or use agent release" +
                   (conflict.keyless ? kKeylessMovesHint : ""));
        router_.events.note({.kind = NotedKind::id_conflict,
                             .at_ms = router_.wall_ms(),
                             .agent = conflict.agent,
                             .detail = conflict.text});
    }
}

// The frame has the source address of a message. A connected socket would refuse any other one.
void ControlLoop::send_probe(const OwnershipOutput::Probe& probe) {
    const routing::Endpoint& holder = probe.holder;
    const dataplane::PortView& port = router_.forwarding->read().ports[holder.port];
    router_.neighbours->ask_host(holder.port, holder.ip, holder.mac);
    if (const auto hop = dataplane::hop_to_agent(port, holder);
        hop && port.up && !probe.text.empty()) {
        originate(
            holder.port,
            routing::write_notice(*hop, probe.agent, routing::ErrorCode::conflict, probe.text));
    }
}

}  // namespace posthaste::controlplane
