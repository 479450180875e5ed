// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/world.h"

#include <cmath>
#include <csignal>

#include "tests/sim/simulator/programs/gate.h"
#include "tests/sim/simulator/programs/router.h"

namespace posthaste::sim {

namespace {

constexpr int kFirstPid = 100;

Time span_of(double seconds) {
    return static_cast<Time>(std::llround(seconds * static_cast<double>(kSecond)));
}

// These two leave the value as it is if the command lacks the key.
template <typename Value>
void take(const Json& command, const char* key, Value& value) {
    value = command.value(key, value);
}

void take_span(const Json& command, const char* key, Time& span) {
    span = command.contains(key) ? span_of(command[key]) : span;
}

}  // namespace

Json World::execute(const Json& command) {
    static const std::map<std::string, Json (World::*)(const Json&)> kCommands{
        {"run", &World::run},
        {"set_switch", &World::set_switch},
        {"plug", &World::plug},
        {"set_port", &World::set_port},
        {"set_interface", &World::set_interface},
        {"set_host", &World::set_host},
        {"add_filter", &World::add_filter},
        {"remove_filter", &World::remove_filter},
        {"start_router", &World::start_router},
        {"start_gate", &World::start_gate},
        {"start_agent", &World::start_agent},
        {"add_traffic", &World::add_traffic},
        {"signal", &World::signal},
        {"ask", &World::ask},
        {"open_socket", &World::open_socket},
        {"close_socket", &World::close_socket}};
    return (this->*kCommands.at(command.at("do")))(command);
}

// Returns the digest of all frames.
Json World::run(const Json& command) {
    run_clock(now() + span_of(command.at("seconds")));
    return switch_.digest();
}

Json World::set_switch(const Json& command) {
    take_span(command, "latency", switch_.latency);
    if (command.contains("capture")) {
        switch_.capture(command["capture"]);
    }
    return {};
}

Json World::plug(const Json& command) {
    host_of(command).plug(
        switch_, command.at("interface"), command.at("network"), command.at("port"));
    return {};
}

// Returns the bytes that the port's host has sent, including dropped frames.
Json World::set_port(const Json& command) {
    Switch::Port& port = switch_.port(command.at("port"));
    take(command, "mtu", port.mtu);
    take(command, "uplink_bits_per_second", port.uplink.bits_per_second);
    if (command.contains("network")) {
        switch_.move(port, command["network"]);
    }
    if (command.contains("up")) {
        Switch::set_carrier(port, command["up"]);
    }
    return port.uplink.offered_bytes;
}

Json World::set_interface(const Json& command) {
    Interface& interface = host_of(command).interface(command.at("interface"));
    take(command, "address", interface.address);
    take(command, "mask", interface.mask);
    take(command, "route_mtu", interface.route_mtu);
    take(command, "nat", interface.is_behind_nat);
    take(command, "receive_errors", interface.card_faults.receive_errors);
    take(command, "transmit_errors", interface.card_faults.transmit_errors);
    take(command, "buffer_failures", interface.card_faults.buffer_failures);
    take(command, "cannot_transmit", interface.card_faults.cannot_transmit);
    take(command, "driver_hangs", interface.card_faults.driver_hangs);
    take(command, "hung_queue", interface.stall.hung_queue);
    take(command, "survives_reset", interface.stall.survives_reset);
    take(command, "paused", interface.stall.paused);
    take(command, "counts_pauses", interface.stall.counts_pauses);
    if (command.contains("mac")) {
        interface.mac = command["mac"];
    }
    if (command.contains("mac") || command.contains("flush_neighbours")) {
        interface.forget_neighbours();
    }
    return {};
}

// Returns whether a process waits for the host's disk.
Json World::set_host(const Json& command) {
    Host& host = host_of(command);
    take(command, "gateway", host.gateway);
    take(command, "forwards", host.forwards);
    take(command, "available_kb", host.available_kb);
    take(command, "tcp_window_bytes", host.tcp_window_bytes);
    if (command.contains("wall_error")) {
        host.wall_error = static_cast<Time>(command["wall_error"].get<std::int64_t>()) * kSecond;
    }
    take(command, "disk_full", host.disk.is_full);
    take_span(command, "spare_thread_delay", host.spare_thread_delay);
    host.suspended_time += span_of(command.value("was_suspended_for", 0.0));
    take_span(command, "poll_delay", host.poll_delay);
    take_span(command, "cpu_period", host.cpu_period);
    take_span(command, "cpu_quota", host.cpu_quota);
    take_span(command, "sync_time", host.disk.sync_time);
    if (command.contains("forget_translations")) {
        host.forget_translations();
    }
    if (command.contains("power")) {
        host.set_power(command["power"]);
        for (Process& process : processes_) {
            if (&process.host() == &host) {
                process.signal(SIGKILL);
            }
        }
    }
    return host.disk.is_syncing();
}

Json World::add_filter(const Json& command) {
    Filter& filter = switch_.filters.emplace_back();
    take(command, "name", filter.name);
    take(command, "bridges", filter.bridges);
    take(command, "source", filter.from);
    take(command, "to", filter.to);
    take(command, "longer_than", filter.longer_than);
    take(command, "protocol", filter.protocol);
    take(command, "code", filter.code);
    take(command, "port", filter.port);
    take(command, "loss", filter.loss);
    take(command, "copies", filter.copies);
    take_span(command, "delay", filter.delay);
    take_span(command, "jitter", filter.jitter);
    return {};
}

Json World::remove_filter(const Json& command) {
    const std::string name = command.at("name");
    return switch_.filters.remove_if([&name](const Filter& each) { return each.name == name; });
}

Process& World::process_of(const Json& command) {
    return processes_.at(command.at("pid").get<std::size_t>() - kFirstPid);
}

Process& World::start(const Json& command, std::function<int()> main) {
    const int pid = kFirstPid + static_cast<int>(processes_.size());
    return processes_.emplace_back(host_of(command), command.at("name"), pid, std::move(main));
}

// These three return the pid.
Json World::start_router(const Json& command) {
    return start(command,
                 [command] {
                     return run_router(command.at("arguments"), span_of(command.at("tick")));
                 })
        .pid();
}

Json World::start_gate(const Json& command) {
    return start(command,
                 [command] { return run_gate(command.at("listen"), command.at("router")); })
        .pid();
}

Json World::start_agent(const Json& command) {
    const Handlers handlers{.forges = command.value("forges", false),
                            .slots = command.value("slots", 0U),
                            .duration = span_of(command.value("duration", 0.0)),
                            .failures = command.value("failures", 0.0),
                            .failure_code = command.value("failure_code", ""),
                            .load = command.value("load", 0U)};
    const auto agent = std::make_shared<Agent>(AgentSettings{command.at("id"),
                                                             command.at("routers"),
                                                             command.at("key_file"),
                                                             command.at("secret_file"),
                                                             command.at("offer"),
                                                             span_of(command.value("lease", 0.0)),
                                                             handlers,
                                                             command.value("hands_over", false),
                                                             command.value("mtu", std::uint16_t{0}),
                                                             command.at("has_new_id")});
    const int pid = start(command, [agent] { return agent->run(); }).pid();
    agents_[pid] = agent;
    return pid;
}

Json World::add_traffic(const Json& command) {
    agents_.at(command.at("pid"))
        ->caller.add({.kind = command.at("kind"),
                      .to = command.at("to"),
                      .sizes = command.at("sizes"),
                      .conversations = command.at("conversations"),
                      .every = span_of(command.at("every")),
                      .timeout = span_of(command.at("timeout")),
                      .turns = command.at("turns"),
                      .burst = command.at("burst"),
                      .open_max = command.at("open_max"),
                      .delay = span_of(command.value("delay", 0.0)),
                      .then = command.value("then", ""),
                      .strategy = command.value("strategy", PH_STICKY),
                      .repeat = command.at("repeat"),
                      .retries = command.at("retries").is_null()
                                     ? std::nullopt
                                     : std::optional<unsigned>(command.at("retries")),
                      .priority = command.value("priority", PH_MESSAGE_NORMAL),
                      .round_robin = command.value("round_robin", false),
                      .waits = command.at("waits"),
                      .capability = command.at("capability"),
                      .traceparent = command.at("traceparent"),
                      .header_bytes = command.at("header_bytes"),
                      .cancels = command.at("cancels")});
    process_of(command).main_thread().wake();
    return {};
}

Json World::signal(const Json& command) {
    process_of(command).signal(command.at("number"));
    process_of(command).main_thread().wake();
    return {};
}

// Returns the router's answer, or an errno value.
Json World::ask(const Json& command) {
    std::string answer;
    Process& process = start(
        command, [&] { return ask_router(command.at("socket"), command.at("request"), answer); });
    process.stops_clock = true;
    run_clock(now() + span_of(command.at("seconds")));
    process.exit(ETIMEDOUT);
    return process.status() == 0 ? Json(answer) : Json(*process.status());
}

// Returns its number and its port.
Json World::open_socket(const Json& command) {
    Endpoint own{command.at("ip"), command.at("port")};
    return {outside.open(host_of(command), own), own.port};
}

Json World::close_socket(const Json& command) {
    outside.close(command.at("socket"));
    return {};
}

}  // namespace posthaste::sim
