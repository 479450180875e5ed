// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/reports.h"

#include <ranges>

namespace posthaste::gate {

namespace {

using Samples = std::vector<std::pair<std::string, std::uint64_t>>;  // labels and value

std::string family(const std::string& name, const char* help, const Samples& samples) {
    const std::string whole = "posthaste_gate_" + name;
    std::string text = "# HELP " + whole + ' ' + help + "\n# TYPE " + whole +
                       (name.ends_with("_total") ? " counter\n" : " gauge\n");
    for (const auto& [labels, value] : samples) {
        text += whole + (labels.empty() ? "" : '{' + labels + '}') + ' ' + std::to_string(value);
        text += '\n';
    }
    return text;
}

std::string single(const std::string& name, const char* help, std::uint64_t value) {
    return family(name, help, {{"", value}});
}

std::string frame_metrics(const Counters& all) {
    const auto both = [&](std::uint64_t Counters::Direction::*count) {
        return Samples{{R"(to="router")", all.to_router.*count},
                       {R"(to="client")", all.to_client.*count}};
    };
    return family("received_frames_total",
                  "Frames received by the gate.",
                  both(&Counters::Direction::received)) +
           family("received_bytes_total",
                  "Bytes in frames received by the gate.",
                  both(&Counters::Direction::bytes)) +
           family("sent_frames_total",
                  "Frames forwarded by the gate.",
                  both(&Counters::Direction::sent)) +
           family("dropped_frames_total",
                  "Frames dropped by the gate.",
                  {{R"(to="router",reason="source")", all.dropped_source},
                   {R"(to="router",reason="socket")", all.dropped_socket},
                   {R"(to="client",reason="queue")", all.dropped_queue},
                   {R"(to="client",reason="no_agent")", all.dropped_stray},
                   {R"(to="client",reason="malformed")", all.dropped_malformed}});
}

std::string registration_metrics(const Common& common) {
    return single("registrations",
                  "Registrations that count towards --max-agents-per-address.",
                  common.registrations.size()) +
           single("registrations_max",
                  "Capacity of the registration table.",
                  Registrations::kCapacity) +
           single("refused_registrations_total",
                  "Register frames rejected by --max-agents-per-address.",
                  common.counters.refused_registers) +
           single("evicted_registrations_total",
                  "Registrations no longer counted because the table was full.",
                  common.registrations.evictions());
}

// Its characters are printable ASCII.
std::string quoted(const std::string& text) {
    std::string json = "\"";
    for (const char each : text) {
        json += each == '"' || each == '\\' ? std::string{'\\', each} : std::string{each};
    }
    return json + '"';
}

std::string validity_metrics(const Validities& validities) {
    constexpr std::array kKindNames = {"server", "server_chain", "client_ca", "client_crl"};
    if (validities.empty()) {
        return "";
    }
    Samples server;
    Samples starts;
    Samples expiries;
    for (const Validity& each : validities) {
        const std::string kind = kKindNames[static_cast<std::size_t>(each.kind)];
        const std::string labels = "kind=" + quoted(kind) + ",name=" + quoted(each.name);
        starts.emplace_back(labels, each.starts_at);
        if (each.expires_at != Validity::kNever) {
            expiries.emplace_back(labels, each.expires_at);
        }
        if (each.kind == Validity::Kind::server) {
            server.emplace_back("", each.expires_at);
        }
    }
    return family("certificate_expiry_timestamp_seconds", "Certificate expiry time.", server) +
           family("tls_start_timestamp_seconds",
                  "Start of the validity period of each certificate and CRL.",
                  starts) +
           family("tls_expiry_timestamp_seconds",
                  "Expiry time of each certificate and CRL.",
                  expiries);
}

}  // namespace

std::string metrics_text(const Common& common, bool is_ready, const Validities& validities) {
    Samples refused;
    for (std::size_t i = 0; i < kRefusalNames.size(); ++i) {
        refused.emplace_back("reason=\"" + std::string(kRefusalNames[i]) + '"',
                             common.counters.refused[i]);
    }
    return single("ready",
                  "1 if the router responds, the gate is not draining, and its certificates and "
                  "CRLs let clients connect.",
                  is_ready) +
           single("router_cut_off",
                  "1 if the router in use is cut off from its cluster.",
                  common.router.is_cut_off()) +
           single("failovers_total", "Moves to another router.", common.router.failovers()) +
           single("connections", "Open connections.", common.open.taken()) +
           single("connections_max", "Connection limit.", common.open.places()) +
           single("handshakes",
                  "Connections in an opening or closing handshake.",
                  common.handshakes.taken()) +
           single("handshakes_max", "Handshake limit.", common.handshakes.places()) +
           single("agents", "Agent ids registered on open connections.", common.owners.size()) +
           single("queued_bytes", "Bytes queued for clients.", common.queues.bytes()) +
           single("queued_bytes_max", "Limit on bytes queued for clients.", Queues::kAllBytes) +
           single("opened_total", "Connections opened.", common.counters.opened) +
           single("expired_total",
                  "Connections closed by --max-connection-age.",
                  common.counters.expired) +
           single("replaced_sockets_total",
                  "UDP sockets replaced because the router had another agent at their address.",
                  common.counters.replaced_sockets) +
           family("refused_total", "Connections rejected or closed by the gate.", refused) +
           single("failed_reloads_total",
                  "Failed reloads; the previous certificates remained in use.",
                  common.counters.failed_reloads) +
           validity_metrics(validities) + registration_metrics(common) +
           frame_metrics(common.counters);
}

std::string connection_json(const Connection& connection) {
    const auto agents =
        connection.agents() |
        std::views::transform([](const routing::AgentId& id) { return quoted(id.to_text()); }) |
        std::views::join_with(std::string_view(", ")) | std::ranges::to<std::string>();
    return "{\"client\": " + quoted(connection.client()) + ", \"certificate\": " +
           (connection.subject().empty() ? "null" : quoted(connection.subject())) +
           ", \"source\": " + quoted(connection.source()) + ", \"agents\": [" + agents + "]}";
}

}  // namespace posthaste::gate
